import { problemTone } from "../actions/problems";
import { overview } from "../state/cluster";
import { live } from "../state/stream";
import { count } from "../ui/text";
import { ProblemList } from "./ProblemList";
import { Verdict } from "./Verdict";

/** The health of the cluster, with its problems. */
export function ClusterVerdict() {
  const o = overview.value;
  if (!live.value)
    return (
      <Verdict
        tone="idle"
        title="The cluster's health is unknown"
        detail="The console is not connected."
      />
    );
  if (!o) return <Verdict tone="busy" title="Checking the cluster" detail="This takes a moment." />;
  const urgent = o.problems.some((p) => problemTone(p) === "bad");
  const n = o.problems.length;
  return (
    <Verdict
      tone={o.well ? "good" : urgent ? "bad" : "warn"}
      title={
        o.well ? "All is well" : `${count(n, "problem")} ${n === 1 ? "needs" : "need"} attention`
      }
      detail={`The cluster ${o.nextFailure}.`}
    >
      {!o.well && <ProblemList problems={o.problems} />}
    </Verdict>
  );
}
