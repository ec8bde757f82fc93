import { Lock } from "lucide-preact";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import { LogView } from "../parts/LogView";
import { nodes } from "../state/cluster";
import { href } from "../state/route";
import { mayChange } from "../state/session";
import { Card } from "../ui/Card";
import { Checkbox } from "../ui/Checkbox";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";
import { Select } from "../ui/Select";
import type { Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { capitalize } from "../ui/text";
import type { Tone } from "../ui/tone";

const tones: Record<string, Tone> = { warn: "warn", error: "bad", denied: "bad", refused: "bad" };
const tag = (word: string) => <Tag tone={tones[word]}>{capitalize(word)}</Tag>;

const logColumns: Column<Schemas["LogEntry"]>[] = [
  { title: "Node", cell: (e) => e.node },
  { title: "Level", class: "wide", cell: (e) => tag(e.level.toLowerCase()) },
  { title: "Subsystem", class: "wide", cell: (e) => e.subsystem },
  { title: "Message", cell: (e) => <code class="lines">{e.text}</code> },
];

const auditColumns: Column<Schemas["AuditEntry"]>[] = [
  {
    title: "Account",
    cell: (e) => (
      <>
        {e.account}
        <small class="wide">{e.from}</small>
      </>
    ),
  },
  { title: "Outcome", cell: (e) => tag(e.outcome) },
  {
    title: "Request",
    cell: (e) => (
      <div class="lines">
        {e.what}
        <small>{e.call}</small>
      </div>
    ),
  },
];

const levels = [
  ["trace", "All levels"],
  ["info", "Info and above"],
  ["warn", "Warnings and errors"],
  ["error", "Errors"],
] as const;

function ClusterLog() {
  const [node, setNode] = useState("");
  const [level, setLevel] = useState<(typeof levels)[number][0]>("info");
  const names = nodes.all.map((n) => [n.name, n.name] as const);
  const filters = { level, node: node || undefined };
  return (
    <LogView
      label="Cluster log"
      columns={logColumns}
      filters={JSON.stringify(filters)}
      read={(query) => call(api.GET("/log", { params: { query: { ...query, ...filters } } }))}
    >
      <Select<string>
        aria-label="Node"
        value={node}
        options={[["", "All nodes"], ...names]}
        onChange={setNode}
      />
      <Select
        aria-label="Level"
        value={level}
        options={[...levels]}
        onChange={(chosen) => setLevel(chosen)}
      />
    </LogView>
  );
}

function AuditLog() {
  const [refused, setRefused] = useState(false);
  return (
    <LogView
      label="Audit log"
      columns={auditColumns}
      filters={String(refused)}
      read={(query) => call(api.GET("/audit", { params: { query: { ...query, refused } } }))}
    >
      <Checkbox checked={refused} onChange={setRefused}>
        Only denied requests and refused logins
      </Checkbox>
    </LogView>
  );
}

export function LogsPage({ audit }: { audit?: boolean }) {
  if (audit && !mayChange.value) {
    return (
      <Page title="Logs">
        <Card>
          <Empty icon={Lock} title="The audit log needs full access" />
        </Card>
      </Page>
    );
  }
  return (
    <Page title="Logs" subtitle="The entries of all nodes, newest first.">
      <nav class="tabs" aria-label="Sections">
        <a href={href("logs")} aria-current={audit ? undefined : "page"}>
          Cluster log
        </a>
        {mayChange.value && (
          <a href={href("logs", "audit")} aria-current={audit ? "page" : undefined}>
            Audit log
          </a>
        )}
      </nav>
      {audit ? <AuditLog /> : <ClusterLog />}
    </Page>
  );
}
