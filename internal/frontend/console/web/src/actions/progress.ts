// The checks that tell how far a request has got. Each reads the object from the API, because the
// event stream may not yet have delivered the effect of the request.

import { api, byId, call } from "../api/client";
import { groupsOn, resources } from "../state/cluster";
import type { Progress } from "../state/tasks";
import { stateLabel } from "../ui/Status";
import { count } from "../ui/text";
import { toneOf } from "../ui/tone";

/** Waits until a group has a state, or has settled on a node without failing. */
export const groupReaches =
  (id: string, goal: { state: string } | { owner: string }) => async (): Promise<Progress> => {
    const g = await call(api.GET("/groups/{id}", byId(id)));
    if (g.state === "Pending") {
      const online = resources.each(g.resources).filter((r) => r.state === "Online").length;
      const share = online / (g.resources.length || 1);
      const text = `${online} of ${count(g.resources.length, "resource")} online on ${g.owner}`;
      if ("state" in goal) {
        return { status: "running", text, fraction: goal.state === "Offline" ? 1 - share : share };
      }
      const fraction = (g.owner === goal.owner ? 1 + share : 1 - share) / 2;
      return { status: "running", text, fraction };
    }
    const reached =
      "state" in goal ? g.state === goal.state : g.owner === goal.owner && g.state !== "Failed";
    const text = stateLabel(g.state) + (g.owner && ` on ${g.owner}`);
    return { status: reached ? "done" : "stalled", text };
  };

export const resourceReaches = (id: string, goal: string) => async (): Promise<Progress> => {
  const r = await call(api.GET("/resources/{id}", byId(id)));
  const text = stateLabel(r.state);
  if (r.state === goal) return { status: "done", text };
  // A resource waits unchanged while its providers start or its dependents stop.
  const group = await call(api.GET("/groups/{id}", byId(r.groupId)));
  const busy = toneOf(r.state) === "busy" || group.state === "Pending";
  return { status: busy ? "running" : "stalled", text };
};

export function nodeDrains(id: string, name: string) {
  const total = groupsOn(name).length;
  return async (): Promise<Progress> => {
    const { drain } = await call(api.GET("/nodes/{id}", byId(id)));
    const left = groupsOn(name).length;
    const text = `${count(left, "group")} left on the node`;
    if (drain === "Completed") return { status: "done", text: "The node is paused and empty" };
    if (drain !== "InProgress") return { status: "stalled", text };
    return { status: "running", text, fraction: 1 - left / Math.max(total, left, 1) };
  };
}

export const cloneReaches = (name: string, goal: string) => async (): Promise<Progress> => {
  const state = (await call(api.GET("/clones"))).find((c) => c.name === name)?.state ?? "Deleted";
  const status = state === goal ? "done" : state === "Pending" ? "running" : "stalled";
  return { status, text: stateLabel(state) };
};
