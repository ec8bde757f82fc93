import type { WhatIf } from "../api/types";
import { ForecastView } from "./ForecastView";
import { useForecast } from "./useForecast";

/** Loads and shows the forecast for an event. */
export function Prediction({ event }: { event: WhatIf }) {
  return <ForecastView loaded={useForecast(event)} />;
}
