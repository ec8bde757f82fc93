import type { ComponentChildren } from "preact";
import type { WhatIf } from "../api/types";
import { ForecastDialog } from "./ForecastDialog";

interface Props {
  title: string;
  /** The event that takes the group or the resource offline. */
  event: WhatIf;
  onConfirm: () => void;
  children?: ComponentChildren;
}

/** Confirms that a virtual machine is saved, and so goes offline. */
export function SaveDialog({ event, children, ...rest }: Props) {
  return (
    <ForecastDialog {...rest} confirm="Save" danger event={{ ...event, save: true }}>
      <p>
        The virtual machine's memory is written to its disk, and it stops. When you bring it online,
        it continues where it was. After a restart of the whole cluster it boots instead.
      </p>
      {children}
    </ForecastDialog>
  );
}
