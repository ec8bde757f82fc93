import { api, byId, call } from "./client";
import type { Values } from "./types";

/** An object that has properties. */
export type Subject =
  | { class: "cluster" }
  | { class: "groups" | "resources" | "nodes" | "networks" | "interfaces"; id: string };

export function getProperties(subject: Subject) {
  return subject.class === "cluster"
    ? call(api.GET("/cluster/properties"))
    : call(api.GET(`/${subject.class}/{id}/properties`, byId(subject.id)));
}

export function setProperties(subject: Subject, body: { common?: Values; private?: Values }) {
  return subject.class === "cluster"
    ? call(api.PATCH("/cluster/properties", { body }))
    : call(api.PATCH(`/${subject.class}/{id}/properties`, { ...byId(subject.id), body }));
}
