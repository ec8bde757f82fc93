// The state of an action on several groups at once.

import type { Group, Schemas } from "../api/types";

export type Verb = Schemas["GroupsWhatIf"]["action"];

export const verbLabels = { online: "Bring online", move: "Move", offline: "Take offline" };

/** The request for one group. */
export interface Job {
  group: Group;
  /** The target of a move. */
  node?: string;
  /** Absent until the request has ended. */
  answer?: "accepted" | "refused" | "lost";
  error?: string;
}

export interface Batch {
  jobs: Job[];
  /** All requests have ended, and the event stream has had time to report their first effects. */
  sent: boolean;
}
