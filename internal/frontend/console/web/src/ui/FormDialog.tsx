import type { ComponentChildren } from "preact";
import { closeDialog, dialog } from "../state/dialog";
import { live } from "../state/stream";
import { Modal } from "./Modal";
import { Notice } from "./Notice";
import { useSubmit } from "./useSubmit";

interface Props {
  title: string;
  /** The text of the button that submits. Without it the dialog only informs. */
  confirm?: string;
  danger?: boolean;
  disabled?: boolean;
  /** If it throws, the dialog shows the error and keeps the user's input. */
  onSubmit?: () => unknown;
  children: ComponentChildren;
}

export function FormDialog({ title, confirm, danger, disabled, onSubmit, children }: Props) {
  const { submit, busy, error } = useSubmit(async () => {
    const mine = dialog.value;
    await onSubmit?.();
    if (dialog.value === mine) closeDialog();
  });
  return (
    <Modal label={title}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        <div class="dialog-body stack">{children}</div>
        {error && <Notice tone="bad">{error}</Notice>}
        <footer class="row">
          <button type="button" onClick={closeDialog}>
            {confirm ? "Cancel" : "Close"}
          </button>
          {confirm && (
            <button
              class={danger ? "danger" : "primary"}
              disabled={busy || disabled || !live.value}
            >
              {confirm}
            </button>
          )}
        </footer>
      </form>
    </Modal>
  );
}
