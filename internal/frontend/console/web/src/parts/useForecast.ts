import { api, call } from "../api/client";
import type { WhatIf } from "../api/types";
import { useLoad } from "../state/useLoad";

/** Asks what an event would cause, and asks again when the cluster changes. */
export const useForecast = (event: WhatIf) =>
  useLoad(JSON.stringify(event), () => call(api.POST("/whatif", { body: event })));
