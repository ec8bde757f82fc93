import { useState } from "preact/hooks";
import { NamePicker } from "../parts/NamePicker";
import { nodes } from "../state/cluster";
import { FormDialog } from "../ui/FormDialog";

interface Props {
  title: string;
  help: string;
  owners: string[];
  ordered?: boolean;
  save: (owners: string[]) => Promise<unknown>;
}

export function OwnersDialog({ title, help, owners, ordered, save }: Props) {
  const [chosen, setChosen] = useState(owners);
  return (
    <FormDialog title={title} confirm="Save" onSubmit={() => save(chosen)}>
      <p>{help}</p>
      <NamePicker
        label="Nodes"
        names={nodes.all.map((n) => n.name)}
        ordered={ordered}
        chosen={chosen}
        onChange={setChosen}
      />
    </FormDialog>
  );
}
