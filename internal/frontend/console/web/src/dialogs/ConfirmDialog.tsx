import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Forecast } from "../api/types";
import { ForecastView } from "../parts/ForecastView";
import { dialog } from "../state/dialog";
import { runTask } from "../state/tasks";
import { useLoad } from "../state/useLoad";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";

interface Props {
  title: string;
  confirm: string;
  danger?: boolean;
  /** The user must also type the text of the button, because the action cannot be undone. */
  final?: boolean;
  predict: () => Promise<{ forecast: Forecast; warning?: string }>;
  onSubmit: () => unknown;
  children?: ComponentChildren;
}

/** Is like ForecastDialog, for an action that has its own source of forecasts. */
export function ConfirmDialog({ predict, final, onSubmit, children, ...rest }: Props) {
  const [typed, acting] = [useSignal(""), useSignal(false)];
  // While the action runs, a new forecast would describe a half-changed cluster.
  const last = useSignal<ReturnType<typeof predict>>();
  const loaded = useLoad(
    rest.title,
    () => (acting.value && last.value) || (last.value = predict()),
  );
  const { forecast, warning } = loaded.data ?? {};
  // The typed word covers only the forecast that was shown.
  const shown = useRef<string | undefined>(undefined);
  const effects = JSON.stringify(loaded.data);
  useEffect(() => {
    if (shown.current && effects && effects !== shown.current) typed.value = "";
    shown.current = effects ?? shown.current;
  }, [effects, typed]);
  const word = rest.confirm.toLowerCase();
  // A forecast that fails must not keep an administrator from acting.
  const blocked = !loaded.error && (!forecast || forecast.refused !== undefined);
  const unconfirmed = final && typed.value.trim().toLowerCase() !== word;

  async function act() {
    const mine = dialog.value;
    acting.value = true;
    try {
      await onSubmit();
    } catch (error) {
      acting.value = false;
      if (dialog.value === mine) throw error;
      // The user has closed the dialog, so the list of tasks shows the failure.
      void runTask({ title: rest.title, request: () => Promise.reject(error) });
    }
  }

  return (
    <FormDialog {...rest} disabled={blocked || unconfirmed} onSubmit={act}>
      {children}
      <ForecastView loaded={{ ...loaded, data: forecast }} />
      {warning && <Notice tone="warn">{warning}</Notice>}
      {final && <TextField label={`Type "${word}" to confirm`} value={typed} autofocus />}
      {acting.value && <Notice tone="busy">In progress. Cancel only closes this dialog.</Notice>}
    </FormDialog>
  );
}
