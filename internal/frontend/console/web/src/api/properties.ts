import { api, byId, call, callTagged, ifMatch } from "./client";
import type { Values } from "./types";

/** An object that has properties. */
export type Subject =
  | { class: "cluster" }
  | { class: "groups" | "resources" | "nodes" | "networks" | "interfaces"; id: string };

export function getProperties(subject: Subject) {
  return subject.class === "cluster"
    ? callTagged(api.GET("/cluster/properties"))
    : callTagged(api.GET(`/${subject.class}/{id}/properties`, byId(subject.id)));
}

export function setProperties(
  subject: Subject,
  body: { common?: Values; private?: Values },
  etag?: string,
) {
  return subject.class === "cluster"
    ? call(api.PATCH("/cluster/properties", { ...ifMatch(etag), body }))
    : call(api.PATCH(`/${subject.class}/{id}/properties`, { ...byId(subject.id, etag), body }));
}
