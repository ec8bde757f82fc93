import { nodes } from "../state/cluster";
import { href } from "../state/route";

/** The name of a node, as a link if the node exists. */
export function NodeLink({ name }: { name: string }) {
  const node = nodes.named(name);
  return node ? (
    <a href={href("nodes", node.id)}>{name}</a>
  ) : (
    <span class="muted">{name || "No node"}</span>
  );
}
