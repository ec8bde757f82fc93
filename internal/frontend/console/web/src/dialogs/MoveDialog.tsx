import { useState } from "preact/hooks";
import type { Forecast, Group } from "../api/types";
import { DestinationField } from "../parts/DestinationField";
import { ForecastDialog } from "./ForecastDialog";

interface Props {
  group: Group;
  /** Without a node the cluster chooses one. */
  onMove: (node?: string) => Promise<unknown>;
}

export function MoveDialog({ group, onMove }: Props) {
  const { id, name, owner } = group;
  const [target, setTarget] = useState("");

  // The request names the predicted node, so that the user gets what the dialog showed.
  const move = (forecast?: Forecast) =>
    onMove(target || forecast?.groups.find((g) => g.id === id)?.to);

  return (
    <ForecastDialog
      title={`Move ${name}`}
      confirm="Move"
      event={{ event: "move", group: id, node: target || undefined }}
      onConfirm={move}
    >
      <DestinationField value={target} except={owner} onChange={setTarget} />
    </ForecastDialog>
  );
}
