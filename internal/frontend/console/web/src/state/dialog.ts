import { signal } from "@preact/signals";
import type { VNode } from "preact";

/** The open dialog. There is at most one. */
export const dialog = signal<VNode<any>>();

/** The address at which the dialog was opened. It changes before its page is shown. */
let openedAt = "";

export function openDialog(content: VNode<any>) {
  openedAt = location.hash;
  dialog.value = content;
}

/** Closes the dialog, unless it was opened for the page that has just been shown. */
export function closeDialogOfOtherPage() {
  if (openedAt !== location.hash) closeDialog();
}

export function closeDialog() {
  dialog.value = undefined;
}
