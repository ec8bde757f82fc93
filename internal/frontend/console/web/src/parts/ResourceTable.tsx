import { resourceActions } from "../actions/resources";
import type { Resource } from "../api/types";
import { href } from "../state/route";
import { Menu } from "../ui/Menu";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { urgency } from "../ui/tone";
import { dependenciesOf } from "./dependencies";

const columns: Column<Resource>[] = [
  {
    title: "Name",
    sort: (r) => r.name,
    cell: (r) => (
      <>
        <a class="name" href={href("resources", r.id)}>
          {r.name}
        </a>{" "}
        {r.maintenance && <Tag tone="warn">Maintenance</Tag>}
        {r.status && <small class="brief">{r.status}</small>}
      </>
    ),
  },
  { title: "State", sort: (r) => urgency(r.state), cell: (r) => <Status state={r.state} /> },
  { title: "Type", class: "wide", sort: (r) => r.type, cell: (r) => r.type },
  {
    title: "Depends on",
    class: "wide",
    cell: (r) => <span class="muted">{dependenciesOf(r)}</span>,
  },
  {
    title: "Actions",
    class: "end",
    cell: (r) => <Menu label={`Actions for ${r.name}`} actions={resourceActions(r)} />,
  },
];

export function ResourceTable({ members }: { members: Resource[] }) {
  return <Table label="Resources" columns={columns} rows={members} rowKey={(r) => r.id} />;
}
