import type { ComponentChildren } from "preact";
import type { Forecast, WhatIf } from "../api/types";
import { ForecastView } from "../parts/ForecastView";
import { useForecast } from "../parts/useForecast";
import { FormDialog } from "../ui/FormDialog";

interface Props {
  title: string;
  event: WhatIf;
  heading?: string;
  confirm?: string;
  danger?: boolean;
  /** Starts the action. It gets the forecast that the user has seen, unless that failed. */
  onConfirm?: (forecast?: Forecast) => void;
  children?: ComponentChildren;
}

/** Shows what an event would cause. The user can confirm only after that. */
export function ForecastDialog({ event, heading, onConfirm, children, ...rest }: Props) {
  const forecast = useForecast(event);
  const { data, error } = forecast;
  // A forecast that fails must not keep an administrator from acting.
  const disabled = !error && (!data || data.refused !== undefined);
  return (
    <FormDialog {...rest} disabled={disabled} onSubmit={() => void onConfirm?.(data)}>
      {children}
      <ForecastView loaded={forecast} heading={heading} />
    </FormDialog>
  );
}
