import { api, call } from "../api/client";
import type { Schemas, WhatIf } from "../api/types";
import { useLoad } from "../state/useLoad";

export type Supposed = WhatIf | Schemas["SupposedRequest"];

/** Asks what an event or a request would cause, and asks again when the cluster changes. */
export const useForecast = (body: Supposed) =>
  useLoad(JSON.stringify(body), () =>
    call("method" in body ? api.POST("/whatif/request", { body }) : api.POST("/whatif", { body })),
  );
