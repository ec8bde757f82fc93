import type { Action } from "../actions/action";
import { ActionButton } from "./ActionButton";
import { Menu } from "./Menu";

/** Buttons for the main actions, and a menu with the others. */
export function ActionBar({ actions }: { actions: Action[] }) {
  return (
    <>
      {actions.map((a) => a.main && <ActionButton key={a.label} action={a} />)}
      <Menu label="More actions" actions={actions.filter((a) => !a.main)} />
    </>
  );
}
