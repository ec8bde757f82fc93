import type { Check } from "../api/types";
import { Status } from "../ui/Status";
import { toneOf } from "../ui/tone";
import { ToneIcon } from "../ui/ToneIcon";
import { Advice } from "./Advice";

/** One check of a validation. Its findings are open if it did not pass. */
export function CheckResult({ check }: { check: Check }) {
  return (
    <details class="check" open={check.status === "warning" || check.status === "error"}>
      <summary>
        <Status state={check.status} />
        <strong>{check.title}</strong>
        <span class="muted">{check.summary}</span>
      </summary>
      <ul>
        {check.findings.map((f, i) => (
          <li key={i}>
            <ToneIcon tone={toneOf(f.status)} />
            <div>
              {f.node && <strong>{f.node}: </strong>}
              {f.message}
              {f.advice && <Advice text={f.advice} />}
            </div>
          </li>
        ))}
        {check.findings.length === 0 && <li class="muted">No findings.</li>}
      </ul>
    </details>
  );
}
