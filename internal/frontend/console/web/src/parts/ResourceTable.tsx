import { resourceActions } from "../actions/resources";
import type { Resource } from "../api/types";
import { groups } from "../state/cluster";
import { href } from "../state/route";
import { Menu } from "../ui/Menu";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { urgency } from "../ui/tone";
import { dependenciesOf } from "./dependencies";
import { NodeLink } from "./NodeLink";

const first: Column<Resource>[] = [
  {
    title: "Name",
    sort: (r) => r.name,
    cell: (r) => (
      <>
        <a class="name" href={href("resources", r.id)}>
          {r.name}
        </a>{" "}
        {r.maintenance && <Tag tone="warn">Maintenance</Tag>}
        {r.saved && <Tag>Saved</Tag>}
        {r.status && <small class="brief">{r.status}</small>}
      </>
    ),
  },
  { title: "State", sort: (r) => urgency(r.state), cell: (r) => <Status state={r.state} /> },
  { title: "Type", class: "wide", sort: (r) => r.type, cell: (r) => r.type },
];

const providers: Column<Resource> = {
  title: "Depends on",
  class: "wide",
  cell: (r) => <span class="muted">{dependenciesOf(r)}</span>,
};

export const ownerOf = (r: Resource) => groups.get(r.groupId)?.owner ?? "";

const place: Column<Resource>[] = [
  {
    title: "Group",
    class: "wide",
    sort: (r) => r.group,
    cell: (r) => <a href={href("groups", r.groupId)}>{r.group}</a>,
  },
  { title: "Node", sort: ownerOf, cell: (r) => <NodeLink name={ownerOf(r)} /> },
];

const actions: Column<Resource> = {
  title: "Actions",
  class: "end",
  cell: (r) => <Menu label={`Actions for ${r.name}`} actions={resourceActions(r)} />,
};

/** The resources of one group or, with mixed, of several. */
export function ResourceTable({ members, mixed }: { members: Resource[]; mixed?: boolean }) {
  const columns = [...first, ...(mixed ? place : [providers]), actions];
  return <Table label="Resources" columns={columns} rows={members} rowKey={(r) => r.id} />;
}
