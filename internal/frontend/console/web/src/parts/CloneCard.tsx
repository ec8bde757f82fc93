import { cloneActions, switchoverActions } from "../actions/clones";
import { problemsOf } from "../actions/problems";
import type { Clone } from "../api/types";
import { href } from "../state/route";
import { ActionBar } from "../ui/ActionBar";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { CopyState } from "./CopyState";
import { DatabaseBackups } from "./DatabaseBackups";
import { DatabaseState, lagOf } from "./DatabaseState";
import { NodeLink } from "./NodeLink";
import { ProblemList } from "./ProblemList";

function columnsOf(clone: Clone): Column<Clone["instances"][number]>[] {
  const score: Column<Clone["instances"][number]> = {
    title: "Promotion score",
    class: "wide",
    cell: (i) => (i.score === undefined ? "None" : i.score < 0 ? "Cannot be promoted" : i.score),
  };
  const database: Column<Clone["instances"][number]>[] = [
    { title: "Database", cell: (i) => <DatabaseState instance={i} /> },
    { title: "Lag", cell: lagOf },
  ];
  const disk: Column<Clone["instances"][number]>[] = [
    { title: "Copy", cell: (i) => <CopyState instance={i} /> },
    { title: "Device", class: "wide", cell: (i) => i.copy?.device },
  ];
  const attributes: Column<Clone["instances"][number]> = {
    title: "Node attributes",
    class: "wide",
    cell: (i) =>
      Object.entries(i.attributes ?? {}).map(([name, value]) => (
        <small key={name}>
          {name} = {value}
        </small>
      )),
  };
  const scored = clone.instances.some((i) => i.attributes) ? [score, attributes] : [score];
  const other = clone.instances.some((i) => i.database) ? database : clone.promotable ? scored : [];
  return [
    {
      title: "Instance",
      cell: (i) => (
        <>
          <a class="name" href={href("resources", i.resource)}>
            {i.resource}
          </a>{" "}
          {i.promoted && <Tag tone="busy">Primary</Tag>}
          {i.reason && <small>{i.reason}</small>}
        </>
      ),
    },
    { title: "State", cell: (i) => <Status state={i.state} /> },
    { title: "Node", cell: (i) => <NodeLink name={i.node} /> },
    ...(clone.instances.some((i) => i.copy) ? disk : other),
    {
      title: "Actions",
      class: "end",
      cell: (i) =>
        switchoverActions(clone, i).map((action, n) => (
          <div key={n}>
            <ActionButton action={action} />
            <small>{action.disabled}</small>
          </div>
        )),
    },
  ];
}

export function CloneCard({ clone }: { clone: Clone }) {
  const roles = clone.roles.map((role) => (
    <div key={role.resource}>
      <Status state={role.state} /> in <a href={href("groups", role.group)}>{role.group}</a>
      {role.node && ` on ${role.node}`}
      {role.reason && <small>{role.reason}</small>}
    </div>
  ));
  const facts = {
    State: <Status state={clone.state} />,
    Type: clone.type,
    "Only on": clone.nodes.join(", "),
    Needs: [...(clone.needsClones ?? []), ...(clone.needsAttributes ?? [])].join(", "),
    "Primary role": roles.length > 0 && roles,
  };
  const problems = problemsOf("clone", clone.name);
  const actions = (
    <div class="row">
      <ActionBar actions={cloneActions(clone)} />
    </div>
  );
  return (
    <Card title={clone.name} flush aside={actions}>
      {problems.length > 0 && <ProblemList problems={problems} />}
      <div class="card-body">
        <Facts items={facts} />
      </div>
      <Table
        label="Instances"
        columns={columnsOf(clone)}
        rows={clone.instances}
        rowKey={(i) => i.resource}
      />
      {clone.type.toLowerCase() === "postgresql" && <DatabaseBackups name={clone.name} />}
    </Card>
  );
}
