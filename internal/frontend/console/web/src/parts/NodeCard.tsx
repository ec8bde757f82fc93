import { nodeActions } from "../actions/nodes";
import type { Node } from "../api/types";
import { groupsOn } from "../state/cluster";
import { href } from "../state/route";
import { Menu } from "../ui/Menu";
import { stateLabel, Status } from "../ui/Status";
import { toneOf, urgency } from "../ui/tone";
import { ToneIcon } from "../ui/ToneIcon";
import { NodeTags } from "./NodeTags";
import { StateBar } from "./StateBar";

const maxGroups = 5;

/** A node with its groups. Those that need attention come first. */
export function NodeCard({ node }: { node: Node }) {
  const owned = groupsOn(node.name);
  const shown = owned.toSorted((a, b) => urgency(a.state) - urgency(b.state)).slice(0, maxGroups);
  return (
    <section class="card node-card" aria-label={node.name}>
      <div class="row">
        <a class="name clip" href={href("nodes", node.id)}>
          {node.name}
        </a>
        <Status state={node.state} />
        <span class="grow">
          <NodeTags node={node} />
        </span>
        <Menu label={`Actions for ${node.name}`} actions={nodeActions(node)} />
      </div>
      <StateBar groups={owned} />
      <ul>
        {shown.map((g) => (
          <li key={g.id}>
            <a href={href("groups", g.id)}>
              <ToneIcon tone={toneOf(g.state)} />
              <span class="clip grow">{g.name}</span>
              <small class={g.state === "Online" ? "unseen" : undefined}>
                {stateLabel(g.state)}
              </small>
            </a>
          </li>
        ))}
        {owned.length > maxGroups && (
          <li>
            <a class="muted" href={href("nodes", node.id)}>
              and {owned.length - maxGroups} more
            </a>
          </li>
        )}
      </ul>
    </section>
  );
}
