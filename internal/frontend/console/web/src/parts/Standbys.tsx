import { Fragment } from "preact";
import type { Application } from "../api/types";
import { Age } from "../ui/Age";

/** Returns the standbys of an application. Those that have never served come first. */
export const oldestFirst = (a: Application) =>
  [...a.standbys].sort((x, y) => (x.lastServed ?? "").localeCompare(y.lastServed ?? ""));

/** When an application has last served on its standbys. Of many, it shows the oldest proofs. */
export function Standbys({ of, max = Infinity }: { of: Application; max?: number }) {
  const rest = of.standbys.length - max;
  const shown = rest > 0 ? oldestFirst(of).slice(0, max) : of.standbys;
  return (
    <>
      {shown.map(({ node, lastServed }, i) => (
        <Fragment key={node}>
          {i > 0 && ", "}
          {node} {lastServed ? <Age time={lastServed} /> : <span class="muted">never</span>}
        </Fragment>
      ))}
      {rest > 0 && ` and ${rest} more`}
    </>
  );
}
