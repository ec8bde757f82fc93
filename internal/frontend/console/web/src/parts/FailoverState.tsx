import type { Application } from "../api/types";
import type { Tone } from "../ui/tone";
import { ToneIcon } from "../ui/ToneIcon";

const verdicts: Record<string, [string, Tone]> = {
  yes: ["Yes", "good"],
  no: ["No", "warn"],
  unknown: ["Unknown", "idle"],
};

/** Whether an application would serve again if its node were lost now, and why not. */
export function FailoverState({ of: { failover } }: { of: Application }) {
  const verdict = verdicts[failover.verdict];
  if (!verdict) return <span class="muted">Not running</span>;
  const [label, tone] = verdict;
  return (
    <>
      <span class={`status ${tone}`} title={failover.why}>
        <ToneIcon tone={tone} />
        {label}
      </span>
      {failover.why && <small class="sentence reason">{failover.why}</small>}
    </>
  );
}
