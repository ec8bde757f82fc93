import type { Problem } from "../api/types";
import { groups, nodes, overview, resources } from "../state/cluster";
import { href } from "../state/route";
import type { Action } from "./action";
import { onlineGroup } from "./groups";
import { maintenanceAction } from "./maintenance";
import { resumeNode } from "./nodes";
import { onlineResource } from "./resources";

/** Returns the action that follows the advice of a problem, if there is one. */
export function remedy({ action, class: kind, id = "", name = "" }: Problem): Action | undefined {
  const [group, resource, node] = [groups.get(id), resources.get(id), nodes.get(id)];
  switch (action) {
    case "online":
      return group ? onlineGroup(group) : resource && onlineResource(resource);
    case "resume":
      return node && resumeNode(node);
    case "end-maintenance":
      return kind === "group" || kind === "resource"
        ? maintenanceAction({ class: `${kind}s`, id }, name, true)
        : maintenanceAction({ class: "cluster" }, "the cluster", true);
  }
}

/** Returns the link to the object that has a problem. */
export const problemLink = ({ class: kind, id }: Problem) =>
  kind === "clone"
    ? href("clones")
    : kind === "witness"
      ? href("quorum")
      : kind && kind !== "cluster" && id
        ? href(`${kind}s`, id)
        : undefined;

/** Returns the colour of a problem. */
export const problemTone = (p: Problem) => (p.severity === "critical" ? "bad" : "warn");

/** Returns the problems of an object, and those that explain a fault of it. */
export const problemsOf = (kind: string, name: string) =>
  (overview.value?.problems ?? []).filter((p) =>
    [p, ...(p.explains ?? []).map((e) => e.object)].some(
      (o) => o.class === kind && o.name === name,
    ),
  );
