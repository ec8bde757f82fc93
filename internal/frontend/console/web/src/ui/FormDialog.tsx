import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { closeDialog, dialog } from "../state/dialog";
import { live } from "../state/stream";
import { useUnsaved } from "../state/unsaved";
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
  const [input, setInput] = useState<"none" | "edited" | "asked">("none");
  const { submit, busy, error } = useSubmit(async () => {
    const mine = dialog.value;
    await onSubmit?.();
    setInput("none");
    if (dialog.value === mine) closeDialog();
  });
  useUnsaved(input !== "none" && !busy);

  // The word that confirms a dangerous action is not worth a question, and neither is a filter.
  function onInput({ target }: Event) {
    const filter = target instanceof HTMLInputElement && target.type === "search";
    if (confirm && !danger && !filter) setInput("edited");
  }

  function onEscape(event: Event) {
    if (input !== "edited") return;
    event.preventDefault();
    setInput("asked");
  }

  return (
    <Modal label={title} onEscape={onEscape}>
      <form onSubmit={submit} onInput={onInput}>
        <h2>{title}</h2>
        <div class="dialog-body stack" tabIndex={confirm && !danger ? undefined : 0}>
          {children}
        </div>
        {error && <Notice tone="bad">{error}</Notice>}
        {input === "asked" && (
          <Notice tone="bad">Discard your input? Press Escape again to do so.</Notice>
        )}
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
