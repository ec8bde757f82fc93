import { Layers } from "lucide-preact";
import { nodeActions } from "../actions/nodes";
import type { Node } from "../api/types";
import { GroupTable } from "../parts/GroupTable";
import { InterfaceTable } from "../parts/InterfaceTable";
import { NodeTags } from "../parts/NodeTags";
import { Properties } from "../parts/Properties";
import { groupsOn, interfaces } from "../state/cluster";
import { href } from "../state/route";
import { ActionBar } from "../ui/ActionBar";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Tabs } from "../ui/Tabs";

export function NodePage({ node }: { node: Node }) {
  const owned = groupsOn(node.name);
  const adapters = interfaces.all.filter((i) => i.node === node.name);
  return (
    <Page
      title={node.name}
      parents={[["Nodes", href("nodes")]]}
      badges={
        <>
          <Status state={node.state} />
          <NodeTags node={node} />
        </>
      }
      subtitle={node.description}
      actions={<ActionBar actions={nodeActions(node)} />}
    >
      <Tabs
        tabs={{
          Status: (
            <>
              <Card title="Groups" flush>
                {owned.length > 0 ? (
                  <GroupTable groups={owned} />
                ) : (
                  <Empty icon={Layers} title="No group is on this node">
                    {node.state === "Paused" && "A paused node gets no groups until you resume it."}
                  </Empty>
                )}
              </Card>
              {adapters.length > 0 && (
                <Card title="Interfaces" flush>
                  <InterfaceTable list={adapters} />
                </Card>
              )}
            </>
          ),
          Properties: <Properties subject={{ class: "nodes", id: node.id }} />,
        }}
      />
    </Page>
  );
}
