import type { Node } from "../api/types";
import { Tag } from "../ui/Tag";

export function NodeTags({ node }: { node: Node }) {
  const drain = node.state === "Paused" ? node.drain : "";
  return (
    <>
      {drain === "InProgress" && <Tag tone="busy">Draining</Tag>}
      {drain === "Completed" && <Tag>Drained</Tag>}
      {drain === "Failed" && <Tag tone="bad">Drain failed</Tag>}
      {node.quarantined && <Tag tone="warn">Quarantined</Tag>}
    </>
  );
}
