import { simulateFailure } from "../actions/nodes";
import { api, call } from "../api/client";
import type { Quorum } from "../api/types";
import { NodeLink } from "../parts/NodeLink";
import { Verdict } from "../parts/Verdict";
import { WitnessCard } from "../parts/WitnessCard";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Notice } from "../ui/Notice";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { capitalize, count } from "../ui/text";

type Row = Quorum["voters"][number] & { survived?: boolean };

const columns: Column<Row>[] = [
  {
    title: "Voter",
    cell: (v) => (
      <>
        <strong>{v.kind === "node" ? <NodeLink name={v.name} /> : v.name}</strong>{" "}
        {v.kind !== "node" && <Tag>{capitalize(v.kind)}</Tag>}
        {v.store && v.store !== v.name && <small>{v.store}</small>}
      </>
    ),
  },
  { title: "State", cell: (v) => <Status state={v.up ? "Up" : "Down"} /> },
  { title: "Vote", cell: (v) => (v.vote ? "Counts" : <span class="muted">None now</span>) },
  {
    title: "If it fails next",
    cell: (v) =>
      v.survived !== undefined &&
      (v.survived ? <Tag tone="good">Quorum holds</Tag> : <Tag tone="bad">Cluster stops</Tag>),
  },
  {
    title: "Simulation",
    class: "end",
    cell: (v) =>
      v.kind === "node" &&
      v.up && (
        <span class="wide">
          <ActionButton action={simulateFailure(v.name)} />
        </span>
      ),
  },
];

function describe({ voters, votes, needed, nextFailure, survives }: Quorum) {
  const rows = voters.map((v) => ({ ...v, survived: survives.find((s) => s.node === v.name)?.ok }));
  const safe = survives.every((s) => s.ok);
  return (
    <>
      <Verdict
        tone={safe ? "good" : "warn"}
        title={`The cluster ${nextFailure}`}
        detail={`It has ${count(votes, "vote")}, and needs ${needed} to keep running.`}
      />
      {voters.map(
        (v) =>
          v.problem && (
            <Notice key={v.name} tone="warn">
              {v.name}: {v.problem}
            </Notice>
          ),
      )}
      <Card title="Voters" flush>
        <Table label="Voters" columns={columns} rows={rows} rowKey={(v) => v.kind + v.name} />
      </Card>
    </>
  );
}

export function QuorumPage() {
  const loaded = useLoad("quorum", () => call(api.GET("/quorum")));
  return (
    <Page
      title="Quorum"
      subtitle="Only a majority of the votes may run groups, so nothing runs twice."
    >
      <Await loaded={loaded}>{describe}</Await>
      <WitnessCard />
    </Page>
  );
}
