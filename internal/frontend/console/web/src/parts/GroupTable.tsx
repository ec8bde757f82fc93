import { groupActions } from "../actions/groups";
import type { Group } from "../api/types";
import { resources } from "../state/cluster";
import { href } from "../state/route";
import { Menu } from "../ui/Menu";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { urgency } from "../ui/tone";
import { GroupTags } from "./GroupTags";
import { NodeLink } from "./NodeLink";

const priorities: Record<number, string> = {
  3000: "High",
  2000: "Medium",
  1000: "Low",
  0: "No automatic start",
};

export const priorityOf = (g: Group) => priorities[g.priority] ?? String(g.priority);

function onlineShare(g: Group) {
  const online = resources.each(g.resources).filter((r) => r.state === "Online").length;
  return g.resources.length > 0 ? `${online} of ${g.resources.length} online` : "None";
}

const columns: Column<Group>[] = [
  {
    title: "Name",
    sort: (g) => g.name,
    cell: (g) => (
      <>
        <a class="name" href={href("groups", g.id)}>
          {g.name}
        </a>{" "}
        <GroupTags group={g} />
        {g.description && <small class="wide brief">{g.description}</small>}
      </>
    ),
  },
  { title: "State", sort: (g) => urgency(g.state), cell: (g) => <Status state={g.state} /> },
  { title: "Node", sort: (g) => g.owner, cell: (g) => <NodeLink name={g.owner} /> },
  { title: "Resources", class: "wide", sort: (g) => g.resources.length, cell: onlineShare },
  { title: "Priority", class: "wide", sort: (g) => -g.priority, cell: priorityOf },
  {
    title: "Actions",
    class: "end",
    cell: (g) => <Menu label={`Actions for ${g.name}`} actions={groupActions(g)} />,
  },
];

export function GroupTable({ groups }: { groups: Group[] }) {
  return <Table label="Groups" columns={columns} rows={groups} rowKey={(g) => g.id} />;
}
