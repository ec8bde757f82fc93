import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { Prediction } from "../parts/Prediction";
import type { Supposed } from "../parts/useForecast";
import { go, route } from "../state/route";
import { FormDialog } from "../ui/FormDialog";
import { TextField } from "../ui/TextField";

interface Props {
  name: string;
  request: () => Promise<unknown>;
  /** The page to show afterwards. */
  then: string;
  /** The request whose forecast is shown. If it is set, the user must type a word to confirm. */
  disruptive?: Supposed;
  /** What the deletion means for other objects. */
  effects?: ComponentChildren;
  children: ComponentChildren;
}

/**
 * Confirms a deletion. It never sends dryRun: during an upgrade the page can reach an older node, which
 * ignores that parameter and deletes the object.
 */
export function DeleteDialog({
  name,
  request,
  then,
  disruptive,

  effects,
  children,
}: Props) {
  const typed = useSignal("");
  async function remove() {
    await request();
    if (route.value.id) go(then);
  }
  return (
    <FormDialog
      title={`Delete ${name}`}
      confirm="Delete"
      danger
      disabled={disruptive && typed.value.trim().toLowerCase() !== "delete"}
      onSubmit={remove}
    >
      <p>{children} You cannot undo this.</p>
      {effects}
      {disruptive && <Prediction event={disruptive} />}
      {disruptive && <TextField label='Type "delete" to confirm' value={typed} autofocus />}
    </FormDialog>
  );
}
