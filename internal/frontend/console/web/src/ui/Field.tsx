import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";

/** The attributes that tie a control to its label and help. */
export interface ControlProps {
  id: string;
  "aria-describedby": string;
}

interface Props {
  label: string;
  help?: ComponentChildren;
  children: (control: ControlProps) => ComponentChildren;
}

export function Field({ label, help, children }: Props) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <div class="control">{children({ id, "aria-describedby": `${id}-help` })}</div>
      <small id={`${id}-help`} class="sentence">
        {help}
      </small>
    </div>
  );
}
