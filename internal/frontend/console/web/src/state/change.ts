import { call } from "../api/client";
import { revision } from "./cluster";

/** Is like call, for a change that the event stream does not report. All views load again. */
export const change: typeof call = (request) => call(request).finally(() => revision.value++);
