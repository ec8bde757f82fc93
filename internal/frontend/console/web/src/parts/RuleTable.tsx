import { ruleActions } from "../actions/rules";
import type { Schemas } from "../api/types";
import { Menu } from "../ui/Menu";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { urgency } from "../ui/tone";
import { GroupLinks } from "./GroupLinks";
import { ruleTypes } from "./ruleTypes";

type Row = Schemas["AffinityRule"];

const stateOf = (r: Row) => (!r.enabled ? "Disabled" : r.violated ? "Violated" : "Met");

const columns: Column<Row>[] = [
  {
    title: "Rule",
    sort: (r) => r.name,
    cell: (r) => (
      <>
        <span class="name">{r.name}</span> <Tag>{r.soft ? "Soft" : "Hard"}</Tag>
        <small>{ruleTypes[r.type]}</small>
      </>
    ),
  },
  { title: "State", sort: (r) => urgency(stateOf(r)), cell: (r) => <Status state={stateOf(r)} /> },
  { title: "Groups", cell: (r) => <GroupLinks names={r.groups} /> },
  {
    title: "Actions",
    class: "end",
    cell: (r) => <Menu label={`Actions for ${r.name}`} actions={ruleActions(r)} />,
  },
];

export function RuleTable({ rules }: { rules: Row[] }) {
  return <Table label="Affinity rules" columns={columns} rows={rules} rowKey={(r) => r.name} />;
}
