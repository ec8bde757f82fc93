import { HardDrive, RotateCw } from "lucide-preact";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import { ResourceTable } from "../parts/ResourceTable";
import { resources } from "../state/cluster";
import { href } from "../state/route";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";

type Disk = Schemas["Disk"];

const gibibytes = (bytes: number) =>
  `${(bytes / 2 ** 30).toLocaleString("en", { maximumFractionDigits: 2 })} GiB`;

const columns: Column<Disk>[] = [
  {
    title: "Disk",
    sort: (d) => d.disk,
    cell: (d) => (
      <>
        <strong>{d.disk}</strong>
        <small>{d.label}</small>
      </>
    ),
  },
  { title: "Size", sort: (d) => d.size, cell: (d) => gibibytes(d.size) },
  { title: "File system", class: "wide", cell: (d) => d.fileSystem },
  { title: "Seen by", class: "wide", cell: (d) => d.nodes?.join(", ") },
  {
    title: "Use",
    cell: (d) =>
      d.available ? <Tag tone="good">Available</Tag> : <span class="sentence">{d.problem}</span>,
  },
];

function describe(disks: Disk[]) {
  if (disks.length === 0) return <Empty icon={HardDrive} title="The nodes report no disks" />;
  return (
    <Table label="Disks" columns={columns} rows={disks} rowKey={(d) => `${d.disk} ${d.nodes}`} />
  );
}

export function DisksPage() {
  const [scan, setScan] = useState(0);
  // Each request makes all nodes read their disks.
  const loaded = useLoad(String(scan), () => call(api.GET("/disks")), { once: true });
  const used = resources.all.filter((r) => r.type === "Physical Disk");
  const again = { label: "Scan again", icon: RotateCw, run: () => setScan(scan + 1) };
  return (
    <Page
      title="Disks"
      parents={[["Resources", href("resources")]]}
      subtitle="An available disk can be the shared disk of a role."
    >
      {used.length > 0 && (
        <Card title="Disk resources" flush>
          <ResourceTable members={used} mixed />
        </Card>
      )}
      <Card title="Disks of the nodes" flush aside={<ActionButton action={again} />}>
        <Await loaded={loaded}>{describe}</Await>
      </Card>
    </Page>
  );
}
