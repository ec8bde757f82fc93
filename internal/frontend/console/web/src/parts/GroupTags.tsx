import type { Group } from "../api/types";
import { resources } from "../state/cluster";
import { Tag } from "../ui/Tag";
import { migrationProgress } from "./guests";

export function GroupTags({ group }: { group: Group }) {
  const members = resources.each(group.resources);
  const clone = members.find((r) => r.clone)?.clone;
  return (
    <>
      {group.core && <Tag>Core</Tag>}
      {clone && <Tag>Instance of {clone}</Tag>}
      {group.maintenance && <Tag tone="warn">Maintenance</Tag>}
      {group.migration && <Tag tone="busy">{migrationProgress(group.migration).text}</Tag>}
      {members.some((r) => r.saved) && <Tag>Saved</Tag>}
    </>
  );
}
