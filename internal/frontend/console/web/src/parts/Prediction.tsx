import { ForecastView } from "./ForecastView";
import { useForecast, type Supposed } from "./useForecast";

/** Loads and shows the forecast for an event. */
export function Prediction({ event }: { event: Supposed }) {
  return <ForecastView loaded={useForecast(event)} />;
}
