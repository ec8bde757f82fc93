import type { Action } from "../actions/action";
import { live } from "../state/stream";

export function ActionButton({ action, primary }: { action: Action; primary?: boolean }) {
  return (
    <button
      type="button"
      class={primary ? "primary" : undefined}
      disabled={!live.value || Boolean(action.disabled)}
      title={action.disabled}
      onClick={action.run}
    >
      <action.icon />
      {action.label}
    </button>
  );
}
