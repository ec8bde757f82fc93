import type { Group } from "../api/types";
import { Tag } from "../ui/Tag";

export function GroupTags({ group }: { group: Group }) {
  return (
    <>
      {group.core && <Tag>Core</Tag>}
      {group.maintenance && <Tag tone="warn">Maintenance</Tag>}
    </>
  );
}
