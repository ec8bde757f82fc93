import { signal } from "@preact/signals";
import type { VNode } from "preact";

/** The open dialog. There is at most one. */
export const dialog = signal<VNode<any>>();

export function openDialog(content: VNode<any>) {
  dialog.value = content;
}

export function closeDialog() {
  dialog.value = undefined;
}
