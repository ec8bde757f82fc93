// The checks that tell how far a request has got. The server gives the verdict. The text comes from
// the API too, because the event stream may not yet have delivered the effect of the request.

import { api, byId, call, RequestError } from "../api/client";
import type { Group, Resource } from "../api/types";
import { failureTitle, migrationProgress } from "../parts/guests";
import { groups, groupsOn, resources } from "../state/cluster";
import type { Progress } from "../state/tasks";
import { stateLabel } from "../ui/Status";
import { capitalize, count } from "../ui/text";
import { sleep } from "../ui/time";

type Status = Progress["status"];
type Goal = "online" | "offline";

/** The length of one wait for an outcome, in seconds. */
const wait = 300;
const verdictMs = 100;

/**
 * Returns a check that keeps one request for the outcome open, and describes the object meanwhile.
 * After a failure, describe gets the server's message. It may replace the status.
 */
function judged(
  outcome: () => Promise<unknown>,
  describe: (status: Status, failure?: string) => Promise<Partial<Progress> & { text: string }>,
) {
  let verdict: Promise<Status> | undefined;
  let failure: string | undefined;
  function ofError(error: unknown): Status {
    if (error instanceof RequestError && error.body?.wait === "failed") {
      failure = error.message;
      return "failed";
    }
    verdict = undefined;
    throw error;
  }
  return async (): Promise<Progress> => {
    verdict ??= outcome().then((): Status => "done", ofError);
    const status = await Promise.race([verdict, sleep(verdictMs).then((): Status => "running")]);
    return { status, ...(await describe(status, failure)) };
  };
}

const waiting = <Query>(id: string, query: Query) => ({
  params: { path: { id }, query: { ...query, wait } },
});

const position = (g: Group) => stateLabel(g.state) + (g.owner && ` on ${g.owner}`);

/**
 * Returns a function that finds a migration or save which has failed from now on. It may fail before
 * the wait for the outcome begins, and the state of its group does not show that.
 */
function guestFailures(group: string) {
  const before = groups.get(group)?.lastMigration?.id;
  return ({ state, migration, lastMigration: last }: Group): Progress | undefined => {
    if (state === "Pending" || migration || !last?.failure || last.id === before) return;
    return { status: "failed", text: `${failureTitle(last)}: ${last.failure}` };
  };
}

function describeGroup(g: Group, query: { goal?: Goal; node?: string }) {
  if (g.migration) return migrationProgress(g.migration);
  if (g.state !== "Pending") return { text: position(g) };
  const online = resources.each(g.resources).filter((r) => r.state === "Online").length;
  const share = online / (g.resources.length || 1);
  const text = `${online} of ${count(g.resources.length, "resource")} online on ${g.owner}`;
  if (query.goal) return { text, fraction: query.goal === "offline" ? 1 - share : share };
  return { text, fraction: (g.owner === query.node ? 1 + share : 1 - share) / 2 };
}

/** Waits until a group has reached a goal, or has moved to a node. Call it before the request. */
export function groupReaches(id: string, query: { goal?: Goal; node?: string }) {
  const guestFailure = guestFailures(id);
  return judged(
    () => call(api.GET("/groups/{id}/outcome", waiting(id, query))),
    async () => {
      const g = await call(api.GET("/groups/{id}", byId(id)));
      return guestFailure(g) ?? describeGroup(g, query);
    },
  );
}

/** Waits until a cancelled migration has ended. The guest may have been handed over before. */
export const migrationEnds = (id: string, source: string) => async (): Promise<Progress> => {
  const g = await call(api.GET("/groups/{id}", byId(id)));
  if (g.migration) return { status: "running", ...migrationProgress(g.migration) };
  if (g.owner === source) return { status: "done", text: position(g) };
  return { status: "failed", text: `The group has moved all the same. ${position(g)}` };
};

export const resourceReaches = (id: string, goal: Goal | "settled") =>
  judged(
    () => call(api.GET("/resources/{id}/outcome", waiting(id, { goal }))),
    async () => ({ text: stateLabel((await call(api.GET("/resources/{id}", byId(id)))).state) }),
  );

/** Waits until a guest is saved. Call it before the request. */
export function guestIsSaved({ id, groupId }: Resource) {
  const [stopped, guestFailure] = [resourceReaches(id, "offline"), guestFailures(groupId)];
  return async () => {
    const progress = await stopped();
    return guestFailure(await call(api.GET("/groups/{id}", byId(groupId)))) ?? progress;
  };
}

export function nodeDrains(id: string, name: string) {
  const total = groupsOn(name).length;
  return judged(
    () => call(api.GET("/nodes/{id}/outcome", waiting(id, {}))),
    async (status, failure) => {
      if (status === "done") return { text: "The node is paused and empty" };
      const left = groupsOn(name).length;
      const text = `${count(left, "group")} left on the node`;
      if (failure) return { text: `${text}. ${capitalize(failure)}` };
      return { text, fraction: 1 - left / Math.max(total, left, 1) };
    },
  );
}

export const cloneReaches = (name: string, goal: Goal) =>
  judged(
    () => call(api.GET("/clones/{id}/outcome", waiting(name, { goal }))),
    async () => {
      const clone = (await call(api.GET("/clones"))).find((c) => c.name === name);
      return { text: stateLabel(clone?.state ?? "Deleted") };
    },
  );
