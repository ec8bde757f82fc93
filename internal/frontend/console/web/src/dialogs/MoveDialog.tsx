import { useState } from "preact/hooks";
import { moveGroup } from "../actions/groups";
import type { Forecast, Group } from "../api/types";
import { groupsOn, nodes } from "../state/cluster";
import { Field } from "../ui/Field";
import { Select } from "../ui/Select";
import { count } from "../ui/text";
import { ForecastDialog } from "./ForecastDialog";

export function MoveDialog({ group }: { group: Group }) {
  const { id, name, owner } = group;
  const [target, setTarget] = useState("");
  const options = nodes.all
    .filter((n) => n.state === "Up" && n.name !== owner)
    .map((n) => [n.name, `${n.name} (${count(groupsOn(n.name).length, "group")})`] as const);

  // The request names the predicted node, so that the user gets what the dialog showed.
  const move = (forecast?: Forecast) =>
    moveGroup(group, target || forecast?.groups.find((g) => g.id === id)?.to);

  return (
    <ForecastDialog
      title={`Move ${name}`}
      confirm="Move"
      event={{ event: "move", group: id, node: target || undefined }}
      onConfirm={move}
    >
      <Field label="Destination" help="The group is stopped first, so its clients are interrupted.">
        {(control) => (
          <Select
            {...control}
            value={target}
            options={[["", "Best available node"], ...options]}
            onChange={setTarget}
          />
        )}
      </Field>
    </ForecastDialog>
  );
}
