// The console's copy of the cluster's objects, which the event stream keeps current.

import { batch, computed, signal } from "@preact/signals";
import type * as T from "../api/types";
import { compareText } from "../ui/text";

/** The objects of one class. */
class Collection<O extends { id: string; name: string }> {
  private readonly byId = signal<ReadonlyMap<string, O>>(new Map());
  private readonly sorted = computed(() =>
    [...this.byId.value.values()].sort((a, b) => compareText(a.name, b.name)),
  );

  /** All objects, sorted by name. */
  get all() {
    return this.sorted.value;
  }

  get(id: string) {
    return this.byId.value.get(id);
  }

  named(name: string) {
    return this.all.find((o) => o.name === name);
  }

  find(idOrName: string) {
    return this.get(idOrName) ?? this.named(idOrName);
  }

  /** Returns the objects with the given IDs, without those that no longer exist. */
  each(ids: string[]) {
    return ids.flatMap((id) => this.get(id) ?? []);
  }

  update(changed: O[] = [], deleted: string[] = [], replace: boolean) {
    if (!replace && changed.length + deleted.length === 0) return;
    const next = new Map(replace ? [] : this.byId.value);
    for (const id of deleted) next.delete(id);
    for (const o of changed) next.set(o.id, o);
    this.byId.value = next;
  }
}

/** Undefined until the first state has arrived. */
export const cluster = signal<T.Cluster>();
export const overview = signal<T.Overview>();
export const groups = new Collection<T.Group>();
export const resources = new Collection<T.Resource>();
export const resourceTypes = new Collection<T.ResourceType>();
export const nodes = new Collection<T.Node>();
export const networks = new Collection<T.Network>();
export const interfaces = new Collection<T.Interface>();

/** Increases with each event. Views of data outside the stream load it again when this changes. */
export const revision = signal(0);

/** The groups that figures count. An empty core group, such as Available Storage, is never online. */
export const countedGroups = computed(() =>
  groups.all.filter((g) => !g.core || g.resources.length > 0),
);

const byOwner = computed(() => {
  const map = new Map<string, T.Group[]>();
  for (const g of countedGroups.value) {
    if (!map.get(g.owner)?.push(g)) map.set(g.owner, [g]);
  }
  return map;
});

export const groupsOn = (node: string) => byOwner.value.get(node) ?? [];

/** Applies a change. With replace, objects that it does not list are removed. */
export function apply(change: T.Change, replace: boolean) {
  const { deleted } = change;
  batch(() => {
    if (change.cluster || replace) cluster.value = change.cluster;
    groups.update(change.groups, deleted?.groups, replace);
    resources.update(change.resources, deleted?.resources, replace);
    resourceTypes.update(change.resourceTypes, deleted?.resourceTypes, replace);
    nodes.update(change.nodes, deleted?.nodes, replace);
    networks.update(change.networks, deleted?.networks, replace);
    interfaces.update(change.interfaces, deleted?.interfaces, replace);
    revision.value++;
  });
}
