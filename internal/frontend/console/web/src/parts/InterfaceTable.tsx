import type { Interface } from "../api/types";
import { href } from "../state/route";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { NodeLink } from "./NodeLink";

const columns: Column<Interface>[] = [
  { title: "Node", cell: (i) => <NodeLink name={i.node} /> },
  { title: "Adapter", cell: (i) => <a href={href("interfaces", i.id)}>{i.adapter || i.name}</a> },
  { title: "State", cell: (i) => <Status state={i.state} /> },
  { title: "Address", cell: (i) => <code>{i.address}</code> },
  { title: "Network", class: "wide", cell: (i) => i.network },
];

export function InterfaceTable({ list }: { list: Interface[] }) {
  return <Table label="Interfaces" columns={columns} rows={list} rowKey={(i) => i.id} />;
}
