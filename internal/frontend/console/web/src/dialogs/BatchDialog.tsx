import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Group } from "../api/types";
import { Dependents } from "../parts/Dependents";
import { DestinationField } from "../parts/DestinationField";
import { ForecastView } from "../parts/ForecastView";
import { verbLabels, type Job, type Verb } from "../state/batch";
import { useLoad } from "../state/useLoad";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { count, listNames } from "../ui/text";

const maxRefusals = 5;

interface Props {
  verb: Verb;
  groups: Group[];
  /** Sends the requests. The dialog does not wait for them. */
  run: (title: string, verb: Verb, jobs: Job[]) => Promise<void>;
}

/** Shows what an action on several groups would cause, and then carries it out. */
export function BatchDialog({ verb, groups, run }: Props) {
  const [target, setTarget] = useState("");
  const some = count(groups.length, "group");
  const title = {
    online: `Bring ${some} online`,
    move: `Move ${some}`,
    offline: `Take ${some} offline`,
  }[verb];
  const body = { action: verb, groups: groups.map((g) => g.id), node: target || undefined };
  const loaded = useLoad(target, () => call(api.POST("/whatif/groups", { body })));
  const effects = new Map(loaded.data?.forecast.groups.map((e) => [e.id, e]));
  // A group that follows another one gets there without a request of its own.
  const refusals = loaded.data?.refusals.filter((r) => !effects.has(r.id)) ?? [];

  // A move names the predicted node, so that the user gets what the dialog showed.
  function start() {
    const jobs = groups.map((group) => {
      const to = effects.get(group.id)?.to;
      return { group, node: target || (to === group.owner ? undefined : to) };
    });
    void run(title, verb, jobs);
  }

  return (
    <FormDialog
      title={title}
      confirm={verbLabels[verb]}
      danger={verb === "offline"}
      disabled={!loaded.error && (!loaded.data || refusals.length === groups.length)}
      onSubmit={start}
    >
      <p>Selected: {listNames(groups.map((g) => g.name))}.</p>
      {verb === "move" && <DestinationField value={target} onChange={setTarget} />}
      {verb === "offline" && groups.some((g) => g.core) && (
        <Notice tone="warn">
          A core group is selected. This console may become unreachable at the cluster's address.
        </Notice>
      )}
      {verb === "offline" && <Dependents of={groups} />}
      {refusals.length > 0 && (
        <Notice tone="warn">
          The cluster would refuse this for {count(refusals.length, "group")}:
          {refusals.slice(0, maxRefusals).map((r) => (
            <p key={r.id}>
              <strong>{r.group}</strong>: {r.message}
            </p>
          ))}
          {refusals.length > maxRefusals && <p>and {refusals.length - maxRefusals} more.</p>}
        </Notice>
      )}
      <ForecastView loaded={{ ...loaded, data: loaded.data?.forecast }} />
    </FormDialog>
  );
}
