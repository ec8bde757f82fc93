import { closeDialog, dialog, openDialog } from "../state/dialog";
import { leaving } from "../state/route";
import { Modal } from "../ui/Modal";

/** It is no FormDialog, because it must also work while the cluster does not answer. */
function LeaveDialog({ leave }: { leave: () => void }) {
  function discard(event: Event) {
    event.preventDefault();
    closeDialog();
    leave();
  }
  return (
    <Modal label="Unsaved changes">
      <form onSubmit={discard}>
        <h2>Unsaved changes</h2>
        <p class="dialog-body">If you leave this page, your changes are lost.</p>
        <footer class="row">
          <button type="button" onClick={closeDialog}>
            Keep editing
          </button>
          <button class="danger">Discard and leave</button>
        </footer>
      </form>
    </Modal>
  );
}

/** Asks before a link discards unsaved edits, until the returned function is called. */
export const askBeforeLeaving = () =>
  leaving.subscribe((leave) => {
    if (!leave) return;
    leaving.value = undefined;
    // An open dialog may hold the edits, so it stays.
    if (!dialog.peek()) openDialog(<LeaveDialog leave={leave} />);
  });
