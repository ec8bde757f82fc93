import { openDialog } from "../state/dialog";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";

/** Warns that the cluster may still need a node or witness that has been removed. */
export function warnStillVotes(name: string) {
  openDialog(
    <FormDialog title={`${name} may still have a vote`}>
      <Notice tone="warn">
        It is removed, but keep it running while the Quorum page of a remaining node lists it.
      </Notice>
    </FormDialog>,
  );
}
