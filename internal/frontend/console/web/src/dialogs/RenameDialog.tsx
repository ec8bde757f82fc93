import { useSignal } from "@preact/signals";
import { FormDialog } from "../ui/FormDialog";
import { TextField } from "../ui/TextField";

interface Props {
  name: string;
  save: (name: string) => Promise<unknown>;
}

export function RenameDialog({ name, save }: Props) {
  const next = useSignal(name);
  return (
    <FormDialog title={`Rename ${name}`} confirm="Rename" onSubmit={() => save(next.value.trim())}>
      <TextField label="Name" value={next} required />
    </FormDialog>
  );
}
