import type { LucideIcon } from "lucide-preact";
import { mayChange } from "../state/session";

/** Something that the user can do with an object. */
export interface Action {
  label: string;
  icon: LucideIcon;
  run: () => void;
  /** It gets a button of its own on the object's page. The others are in a menu. */
  main?: boolean;
  danger?: boolean;
  /** It changes nothing, so read access is enough. */
  reads?: boolean;
  /** Why it cannot be used now. It is shown disabled, with this reason. */
  disabled?: string;
}

/** Returns the actions that apply now and that the user has the right to use. */
export const allowed = (actions: (Action | false)[]) =>
  actions.filter((a): a is Action => a && (a.reads || mayChange.value));
