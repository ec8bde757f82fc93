import type { Schemas } from "../api/types";
import { Notice } from "../ui/Notice";

/** The results of the nodes' tests of a witness's store. */
export function WitnessFindings({ of }: { of: Pick<Schemas["Witness"], "nodes" | "flaws"> }) {
  const times = of.nodes
    .filter((p) => !p.error)
    .map((p) => `${p.node} in ${(p.latencySeconds * 1000).toFixed(1)} ms`);
  return (
    <>
      {times.length > 0 && <p class="muted">The store answers {times.join(", ")}.</p>}
      {of.nodes.map(
        (p) =>
          p.error && (
            <Notice key={p.node} tone="bad">
              {p.node}: {p.error}
            </Notice>
          ),
      )}
      {of.flaws.map((f) => (
        <Notice key={f.text} tone={f.serious ? "bad" : "warn"}>
          {f.text}
        </Notice>
      ))}
    </>
  );
}
