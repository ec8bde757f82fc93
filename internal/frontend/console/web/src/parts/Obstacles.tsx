import type { Explanation, Member } from "../api/types";
import { Age } from "../ui/Age";
import { Notice } from "../ui/Notice";
import { capitalize } from "../ui/text";
import { duration } from "../ui/time";
import { Excerpt } from "./Excerpt";

const maxFailures = 5;

function failure({ id, name, state, lastFailure: f }: Member) {
  return (
    f && (
      <Notice key={id} tone={state === "Failed" ? "bad" : "idle"}>
        <strong>
          {state === "Failed" ? "Failure" : "Earlier failure"} of {name}
          {f.node && ` on ${f.node}`}
        </strong>
        {f.time && (
          <span class="muted">
            {" · "}
            <Age time={f.time} />
          </span>
        )}
        <p>{capitalize(f.cause)}</p>
        {f.recovery && <p>{capitalize(f.recovery)}</p>}
        {!!f.retryWithinSeconds && (
          <p>The next attempt follows within {duration(f.retryWithinSeconds)}.</p>
        )}
        <Excerpt lines={f.output} />
      </Notice>
    )
  );
}

/** What keeps a group from running. With the ID of a resource, its earlier failure is shown too. */
export function Obstacles({ why, resource }: { why: Explanation; resource?: string }) {
  const members = why.members.filter((m) => !resource || m.id === resource);
  const failed = members.filter((m) => resource || m.state === "Failed");
  return (
    <>
      {why.waits && <Notice tone="warn">The group has not started: {why.waits}</Notice>}
      {why.brokenRules?.map((rule) => (
        <Notice key={rule} tone="warn">
          The group violates an affinity rule: {rule}
        </Notice>
      ))}
      {members.map(
        (m) =>
          m.cannotStop && (
            <Notice key={`stop ${m.id}`} tone="bad">
              Resource {m.name} cannot be stopped: {m.cannotStop}
            </Notice>
          ),
      )}
      {failed.slice(0, maxFailures).map(failure)}
    </>
  );
}
