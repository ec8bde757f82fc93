import { useEffect, useState } from "preact/hooks";
import type { Application } from "../api/types";
import { href } from "../state/route";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { listNames, percentage } from "../ui/text";
import { urgency } from "../ui/tone";
import { kindOf } from "./applicationKinds";
import { FailoverState } from "./FailoverState";
import { NodeLinks } from "./NodeLinks";
import { oldestFirst, Standbys } from "./Standbys";

const none = <span class="muted">None</span>;

function kindCell(a: Application) {
  const { label, icon: Icon } = kindOf(a);
  return (
    <span class="status">
      <Icon class="muted" />
      {label}
    </span>
  );
}

const columns: Column<Application>[] = [
  {
    title: "Name",
    sort: (a) => a.name,
    cell: (a) => (
      <>
        <a class="name" href={href("applications", a.id)}>
          {a.name}
        </a>
        <small class="narrow">{[kindOf(a).label, ...a.addresses.slice(0, 1)].join(", ")}</small>
      </>
    ),
  },
  { title: "Kind", class: "wide", sort: (a) => kindOf(a).label, cell: kindCell },
  {
    title: "Address",
    class: "wide",
    sort: (a) => a.addresses[0] ?? "",
    cell: (a) => listNames(a.addresses, 2) || none,
  },
  {
    title: "Node",
    sort: (a) => a.nodes.join(),
    cell: (a) => (a.nodes.length > 0 ? <NodeLinks names={a.nodes} /> : none),
  },
  {
    title: "Health",
    sort: (a) => urgency(a.health),
    cell: (a) => (
      <>
        <Status state={a.health} />
        {a.failover.verdict === "no" && <small class="narrow">Cannot fail over</small>}
      </>
    ),
  },
  {
    title: "Can fail over",
    class: "wide",
    sort: (a) => ["no", "unknown", "not-running", "yes"].indexOf(a.failover.verdict),
    cell: (a) => <FailoverState of={a} />,
  },
  {
    title: "Last served",
    class: "wide",
    sort: (a) => oldestFirst(a)[0]?.lastServed ?? "",
    cell: (a) => (a.standbys.length > 0 ? <Standbys of={a} max={2} /> : none),
  },
  {
    title: "Availability",
    class: "wide",
    sort: (a) => a.availability?.ratio ?? 2,
    cell: (a) =>
      a.availability ? percentage(a.availability.ratio) : <span class="muted">No record</span>,
  },
];

const rowPx = 47;
/** The least height of what the page has above the rows. */
const headPx = 280;
/** Rows that need scrolling are added this much later, so that they do not delay the first paint. */
const restMs = 150;

export function ApplicationTable({ applications }: { applications: Application[] }) {
  const [limit, setLimit] = useState(() => Math.max(1, Math.ceil((innerHeight - headPx) / rowPx)));
  useEffect(() => {
    const timer = setTimeout(() => setLimit(Infinity), restMs);
    return () => clearTimeout(timer);
  }, []);
  const rows = applications.slice(0, limit);
  return <Table label="Applications" columns={columns} rows={rows} rowKey={(a) => a.id} />;
}
