import { signal } from "@preact/signals";
import type { ErrorBody } from "../api/types";

/** The node's last answer, while that says that it has no quorum. */
export const lostQuorum = signal<ErrorBody>();

/** Records the outcome of an attempt to reach the cluster. */
export function noteQuorum(error?: ErrorBody) {
  lostQuorum.value = error?.noQuorum ? error : undefined;
}
