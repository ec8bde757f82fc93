import type { Group } from "../api/types";
import { stateLabel } from "../ui/Status";
import { toneOf, urgency } from "../ui/tone";

/** Returns pairs of a state and the number of objects that have it, starting with Online. */
export function tally(objects: { state: string }[]) {
  const counts = new Map<string, number>();
  for (const { state } of objects) counts.set(state, (counts.get(state) ?? 0) + 1);
  return [...counts].sort(([a], [b]) => urgency(b) - urgency(a));
}

/** Returns a text such as "8 online, 1 failed". */
export const describeStates = (groups: Group[]) =>
  tally(groups)
    .map(([state, n]) => `${n.toLocaleString("en")} ${stateLabel(state).toLowerCase()}`)
    .join(", ") || "No groups";

/** The share of the groups in each state, as a bar and as text. */
export function StateBar({ groups }: { groups: Group[] }) {
  return (
    <div>
      <div class="bar">
        {tally(groups).map(([state, n]) => (
          <span key={state} class={toneOf(state)} style={{ flexGrow: String(n) }} />
        ))}
      </div>
      <small>{describeStates(groups)}</small>
    </div>
  );
}
