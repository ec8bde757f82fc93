import { api, byId, call } from "../api/client";
import type { Group } from "../api/types";
import { groups } from "../state/cluster";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Notice } from "../ui/Notice";
import { listNames } from "../ui/text";

/** Each group costs a request. Beyond this many, only direct dependencies are found. */
const maxAsked = 20;

async function findDependents(of: Group[]) {
  const own = new Set(of.map((g) => g.name));
  const direct = groups.all.filter((g) =>
    [...(g.dependsOn ?? []), ...(g.follows ?? [])].some((name) => own.has(name)),
  );
  const found = new Set(direct.map((g) => g.name));
  for (const { id } of of.slice(0, maxAsked)) {
    const { neededBy } = await call(api.GET("/groups/{id}/relations", byId(id)));
    for (const { group } of neededBy) found.add(group);
  }
  return [...found].filter((name) => !own.has(name));
}

/** Names the other groups that depend on some groups. */
export function Dependents({ of }: { of: Group[] }) {
  const loaded = useLoad("dependents", () => findDependents(of), { once: of.length > 1 });
  const describe = (names: string[]) =>
    names.length > 0 && (
      <Notice tone="warn">
        These groups depend on {of.length > 1 ? "them" : "it"}: {listNames(names)}.
      </Notice>
    );
  return (
    <>
      <Await loaded={loaded}>{describe}</Await>
      {of.length > maxAsked && (
        <small>
          With more than {maxAsked} groups selected, those that depend on them through a group set
          or a clone may not be named.
        </small>
      )}
    </>
  );
}
