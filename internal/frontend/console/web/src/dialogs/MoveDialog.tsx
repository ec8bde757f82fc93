import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { Forecast, Group, MigrationKind } from "../api/types";
import { DestinationField } from "../parts/DestinationField";
import { runsGuest } from "../parts/guests";
import { SelectField } from "../ui/SelectField";
import { ForecastDialog } from "./ForecastDialog";

const kinds = {
  best: "Best possible",
  live: "Live: it keeps running",
  quick: "Quick: it is saved and restored",
  none: "None: it shuts down and boots",
};

interface Props {
  group: Group;
  /** Without a node or a kind of migration, the cluster chooses one. */
  onMove: (node?: string, kind?: MigrationKind) => Promise<unknown>;
}

export function MoveDialog({ group, onMove }: Props) {
  const { id, name, owner } = group;
  const [target, setTarget] = useState("");
  const kind = useSignal<keyof typeof kinds>("best");
  const migration = kind.value === "best" ? undefined : kind.value;

  // The request names the predicted node and migration, so that the user gets what the dialog
  // showed. A predicted reboot is not requested, because it may concern only one of several guests.
  function move(forecast?: Forecast) {
    const effect = forecast?.groups.find((g) => g.id === id);
    const predicted = effect?.migration === "none" ? undefined : effect?.migration;
    return onMove(target || effect?.to, migration ?? predicted);
  }

  return (
    <ForecastDialog
      title={`Move ${name}`}
      confirm="Move"
      event={{ event: "move", group: id, node: target || undefined, migration }}
      onConfirm={move}
    >
      <DestinationField value={target} except={owner} onChange={setTarget} />
      {runsGuest(group) && (
        <SelectField
          label="Migration"
          help="If a migration fails, the virtual machine keeps running on its node."
          value={kind}
          options={kinds}
        />
      )}
    </ForecastDialog>
  );
}
