import type { Resource } from "../api/types";
import { groups, resources } from "../state/cluster";

/** Returns the resources that depend on r, directly or through others. */
export function dependentsOf(r: Resource) {
  const members = resources.each(groups.get(r.groupId)?.resources ?? []);
  const found = new Set([r.id]);
  for (const id of found) {
    for (const m of members) if (m.dependencies.some((ids) => ids.includes(id))) found.add(m.id);
  }
  return members.filter((m) => m.id !== r.id && found.has(m.id));
}

/** Returns an expression such as "disk and (address A or address B)". */
export const describeDependencies = (clauses: string[][]) =>
  clauses
    .map((names) =>
      names.length > 1 && clauses.length > 1 ? `(${names.join(" or ")})` : names.join(" or "),
    )
    .join(" and ");

export const dependenciesOf = (r: Resource) =>
  describeDependencies(r.dependencies.map((ids) => resources.each(ids).map((p) => p.name)));
