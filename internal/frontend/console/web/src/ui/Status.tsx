import { words } from "./text";
import { toneOf } from "./tone";
import { ToneIcon } from "./ToneIcon";

const labels: Record<string, string> = {
  OnlinePending: "Starting",
  OfflinePending: "Stopping",
  PartialOnline: "Partly online",
  pass: "Passed",
};

export const stateLabel = (state: string) => labels[state] ?? words(state);

/** The state of an object, as an icon and a word. */
export function Status({ state }: { state: string }) {
  const tone = toneOf(state);
  return (
    <span class={`status ${tone}`}>
      <ToneIcon tone={tone} />
      {stateLabel(state)}
    </span>
  );
}
