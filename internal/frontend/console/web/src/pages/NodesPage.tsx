import { nodeActions } from "../actions/nodes";
import type { Node } from "../api/types";
import { NodeTags } from "../parts/NodeTags";
import { StateBar } from "../parts/StateBar";
import { groupsOn, interfaces, nodes } from "../state/cluster";
import { href } from "../state/route";
import { Card } from "../ui/Card";
import { Menu } from "../ui/Menu";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { urgency } from "../ui/tone";

const addressesOf = (n: Node) =>
  interfaces.all.filter((i) => i.node === n.name).map((i) => i.address);

const columns: Column<Node>[] = [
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
  {
    title: "Actions",
    class: "end",
    cell: (n) => <Menu label={`Actions for ${n.name}`} actions={nodeActions(n)} />,
  },
];

export function NodesPage() {
  return (
    <Page title="Nodes" subtitle="Drain a node before you work on it, and resume it afterwards.">
      <Card flush>
        <Table label="Nodes" columns={columns} rows={nodes.all} rowKey={(n) => n.id} />
      </Card>
    </Page>
  );
}
