import { Layers } from "lucide-preact";
import { nodeActions } from "../actions/nodes";
import { problemsOf } from "../actions/problems";
import type { Node } from "../api/types";
import { GroupTable } from "../parts/GroupTable";
import { InterfaceTable } from "../parts/InterfaceTable";
import { Losses } from "../parts/Losses";
import { NodeTags } from "../parts/NodeTags";
import { ProblemList } from "../parts/ProblemList";
import { ProcessCard } from "../parts/ProcessCard";
import { Properties } from "../parts/Properties";
import { TimelineCard } from "../parts/TimelineCard";
import { groupsOn, interfaces, overview } from "../state/cluster";
import { href } from "../state/route";
import { ActionBar } from "../ui/ActionBar";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Notice } from "../ui/Notice";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Tabs } from "../ui/Tabs";
import { moment } from "../ui/time";

export function NodePage({ node }: { node: Node }) {
  const owned = groupsOn(node.name);
  const adapters = interfaces.all.filter((i) => i.node === node.name);
  const problems = problemsOf("node", node.name).filter((p) => p.kind !== "node-paused");
  const survival = overview.value?.survives.find((s) => s.node === node.name);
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
              {node.downSince && (
                <Notice tone="bad">
                  {node.name} has been down since {moment(node.downSince)}
                  {node.downReason && `: ${node.downReason}`}.
                </Notice>
              )}
              {problems.length > 0 && (
                <Card title="Problems" flush>
                  <ProblemList problems={problems} />
                </Card>
              )}
              {node.state !== "Down" && <ProcessCard node={node.name} />}
              {survival && (
                <Card title="If this node is lost">
                  <Losses of={survival} />
                </Card>
              )}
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
          Timeline: <TimelineCard node={node.name} />,
          Properties: <Properties subject={{ class: "nodes", id: node.id }} />,
        }}
      />
    </Page>
  );
}
