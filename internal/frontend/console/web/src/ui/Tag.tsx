import type { ComponentChildren } from "preact";
import type { Tone } from "./tone";

export function Tag({ tone = "idle", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`tag ${tone}`}>{children}</span>;
}
