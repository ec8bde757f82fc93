import type { ComponentChildren } from "preact";
import type { Tone } from "../ui/tone";
import { ToneIcon } from "../ui/ToneIcon";

interface Props {
  tone: Tone;
  title: string;
  detail?: ComponentChildren;
  children?: ComponentChildren;
}

/** The conclusion at the top of a page. */
export function Verdict({ tone, title, detail, children }: Props) {
  return (
    <section class="card">
      <div class={`verdict ${tone}`} role="status">
        <ToneIcon tone={tone} />
        <div>
          <h2>{title}</h2>
          <p class="muted">{detail}</p>
        </div>
      </div>
      {children}
    </section>
  );
}
