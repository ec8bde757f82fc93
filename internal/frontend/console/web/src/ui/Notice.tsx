import type { ComponentChildren } from "preact";
import type { Tone } from "./tone";
import { ToneIcon } from "./ToneIcon";

/** A message in a coloured box. Screen readers announce errors at once. */
export function Notice({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : undefined}>
      <ToneIcon tone={tone} />
      <div class="sentence">{children}</div>
    </div>
  );
}
