import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { closeDialog } from "../state/dialog";

interface Props {
  label: string;
  /** It can keep the dialog open by preventing the event's default. */
  onEscape?: (event: Event) => void;
  children: ComponentChildren;
}

/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */
export function Modal({ label, onEscape, children }: Props) {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const [element, opener] = [ref.current, document.activeElement];
    element?.showModal();
    element?.addEventListener("close", closeDialog);
    return () => {
      element?.removeEventListener("close", closeDialog);
      element?.close();
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  return (
    <dialog ref={ref} aria-label={label} onCancel={onEscape}>
      {children}
    </dialog>
  );
}
