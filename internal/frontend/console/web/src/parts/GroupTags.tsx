import type { Group } from "../api/types";
import { resources } from "../state/cluster";
import { Tag } from "../ui/Tag";

export function GroupTags({ group }: { group: Group }) {
  const clone = resources.each(group.resources).find((r) => r.clone)?.clone;
  return (
    <>
      {group.core && <Tag>Core</Tag>}
      {clone && <Tag>Instance of {clone}</Tag>}
      {group.maintenance && <Tag tone="warn">Maintenance</Tag>}
    </>
  );
}
