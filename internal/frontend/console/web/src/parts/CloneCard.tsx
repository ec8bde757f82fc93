import { cloneActions, switchoverActions } from "../actions/clones";
import { problemsOf } from "../actions/problems";
import type { Clone } from "../api/types";
import { href } from "../state/route";
import { ActionBar } from "../ui/ActionBar";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Menu } from "../ui/Menu";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { NodeLink } from "./NodeLink";
import { ProblemList } from "./ProblemList";

function columnsOf(clone: Clone): Column<Clone["instances"][number]>[] {
  const score: Column<Clone["instances"][number]> = {
    title: "Promotion score",
    class: "wide",
    cell: (i) => (i.score === undefined ? "None" : i.score < 0 ? "Cannot be promoted" : i.score),
  };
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
    ...(clone.promotable ? [score] : []),
    {
      title: "Actions",
      class: "end",
      cell: (i) => (
        <Menu label={`Actions for ${i.resource}`} actions={switchoverActions(clone, i)} />
      ),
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
    </Card>
  );
}
