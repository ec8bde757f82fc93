import { addNode, nodeActions } from "../actions/nodes";
import type { Node, Schemas } from "../api/types";
import { processOf, useNodeProcesses } from "../parts/nodeProcess";
import { NodeTags } from "../parts/NodeTags";
import { StateBar } from "../parts/StateBar";
import { groupsOn, interfaces, nodes } from "../state/cluster";
import { href } from "../state/route";
import { mayChange } from "../state/session";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/Card";
import { Menu } from "../ui/Menu";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { urgency } from "../ui/tone";

const addressesOf = (n: Node) =>
  interfaces.all.filter((i) => i.node === n.name).map((i) => i.address);

const columns = (processes?: Schemas["NodeProcesses"]): Column<Node>[] => [
  {
    title: "Name",
    sort: (n) => n.name,
    cell: (n) => (
      <>
        <a class="name" href={href("nodes", n.id)}>
          {n.name}
        </a>{" "}
        <NodeTags node={n} />
        {n.description && <small class="wide brief">{n.description}</small>}
      </>
    ),
  },
  { title: "State", sort: (n) => urgency(n.state), cell: (n) => <Status state={n.state} /> },
  {
    title: "Groups",
    sort: (n) => groupsOn(n.name).length,
    cell: (n) => <StateBar groups={groupsOn(n.name)} />,
  },
  { title: "Addresses", class: "wide", cell: (n) => <code>{addressesOf(n).join(", ")}</code> },
  ...(["Version", "Uptime", "Load"] as const).map((title): Column<Node> => ({
    title,
    class: "wide",
    cell: (n) => processOf(processes, n.name)?.[title],
  })),
  {
    title: "Actions",
    class: "end",
    cell: (n) => <Menu label={`Actions for ${n.name}`} actions={nodeActions(n)} />,
  },
];

export function NodesPage() {
  const { data } = useNodeProcesses();
  return (
    <Page
      title="Nodes"
      subtitle="Drain a node before you work on it, and resume it afterwards."
      actions={mayChange.value && <ActionButton action={addNode} primary />}
    >
      <Card flush>
        <Table label="Nodes" columns={columns(data)} rows={nodes.all} rowKey={(n) => n.id} />
      </Card>
    </Page>
  );
}
