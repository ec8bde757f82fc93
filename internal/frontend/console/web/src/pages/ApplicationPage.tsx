import { cloneActions } from "../actions/clones";
import { groupActions } from "../actions/groups";
import { api, byId, call, RequestError } from "../api/client";
import type { Application, Clone, Problem } from "../api/types";
import { kindOf } from "../parts/applicationKinds";
import { AvailabilityChart } from "../parts/AvailabilityChart";
import { CloneCard } from "../parts/CloneCard";
import { DatabaseBackups } from "../parts/DatabaseBackups";
import { FailoverState } from "../parts/FailoverState";
import { fileServersOf, FileServerUsers } from "../parts/FileServerUsers";
import { GroupLinks } from "../parts/GroupLinks";
import { GroupTags } from "../parts/GroupTags";
import { IncidentList } from "../parts/IncidentList";
import { MigrationStatus } from "../parts/MigrationStatus";
import { NodeLinks } from "../parts/NodeLinks";
import { ProblemList } from "../parts/ProblemList";
import { ResourceTable } from "../parts/ResourceTable";
import { Standbys } from "../parts/Standbys";
import { groups, overview, resources } from "../state/cluster";
import { href } from "../state/route";
import { useLoad } from "../state/useLoad";
import { ActionBar } from "../ui/ActionBar";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Tabs } from "../ui/Tabs";
import { compareText } from "../ui/text";
import { MissingPage } from "./MissingPage";

interface Shown {
  application: Application;
  clones: Clone[];
}

/** Returns an application with its clones, or null if there is none. */
async function load(id: string): Promise<Shown | null> {
  try {
    const application = await call(api.GET("/applications/{id}", byId(id)));
    const all = application.clones.length > 0 ? await call(api.GET("/clones")) : [];
    return { application, clones: all.filter((c) => application.clones.includes(c.name)) };
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return null;
    throw error;
  }
}

/** Returns the problems with their remedies, or only their texts if the overview is cut short. */
function problemsOf(a: Application): Problem[] {
  const parts = groups.each(a.groups.map((g) => g.id));
  const ids = new Set(parts.flatMap((g) => [g.id, ...g.resources]));
  const found = (overview.value?.problems ?? []).filter((p) =>
    [p, ...(p.explains ?? []).map((e) => e.object)].some((o) =>
      o.class === "clone" ? a.clones.includes(o.name ?? "") : ids.has(o.id ?? ""),
    ),
  );
  if (found.length >= a.problems.length) return found;
  const severity = a.health === "warning" ? "warning" : "critical";
  return a.problems.map((text) => ({ kind: "other", severity, text }));
}

function summary(a: Application) {
  const problems = problemsOf(a);
  const groupNames = a.groups.map((g) => g.name).sort(compareText);
  const facts = {
    Address: a.addresses.join(", "),
    [a.nodes.length > 1 ? "Nodes" : "Node"]: a.nodes.length > 0 && <NodeLinks names={a.nodes} />,
    "Can fail over": <FailoverState of={a} />,
    "Last served": a.standbys.length > 0 && <Standbys of={a} />,
    [a.groups.length > 1 ? "Groups" : "Group"]: <GroupLinks names={groupNames} />,
  };
  return (
    <>
      {problems.length > 0 && (
        <Card title="Problems" flush>
          <ProblemList problems={problems} />
        </Card>
      )}
      <Card>
        <Facts items={facts} />
      </Card>
      <Card title="Availability over 30 days">
        {a.availability ? (
          <AvailabilityChart availability={a.availability} />
        ) : (
          <p class="muted">The record begins when the application first serves.</p>
        )}
      </Card>
      <Card title="Incidents" flush aside={<small>Times are in your time zone.</small>}>
        <IncidentList of={a} first={10} />
      </Card>
    </>
  );
}

function partsOf({ application: a, clones }: Shown) {
  const members = groups
    .each(a.groups.map((g) => g.id))
    .flatMap((g) => resources.each(g.resources))
    .sort((x, y) => compareText(x.name, y.name));
  return (
    <>
      {clones.map((c) => (
        <CloneCard key={c.name} clone={c} />
      ))}
      {members.length > 0 && (
        <Card title="Resources" flush>
          <ResourceTable members={members} mixed={a.groups.length > 1} />
        </Card>
      )}
    </>
  );
}

function tabsOf(shown: Shown) {
  const { application: a, clones } = shown;
  const database = clones.find((c) => c.type.toLowerCase() === "postgresql");
  return {
    Summary: summary(a),
    ...(fileServersOf(a.id).length > 0 && { Users: <FileServerUsers group={a.id} /> }),
    ...(database && {
      Backups: (
        <Card title="Backups" flush>
          <DatabaseBackups name={database.name} />
        </Card>
      ),
    }),
    Parts: partsOf(shown),
  };
}

function page(shown: Shown) {
  const { application: a, clones } = shown;
  const group = groups.get(a.id);
  const actions = group ? groupActions(group) : clones.flatMap(cloneActions);
  return (
    <Page
      title={a.name}
      parents={[["Applications", href()]]}
      badges={
        <>
          <Status state={a.health} />
          {group && <GroupTags group={group} />}
        </>
      }
      subtitle={[kindOf(a).label, group?.description].filter(Boolean).join(" · ")}
      actions={<ActionBar actions={actions} />}
    >
      {group && <MigrationStatus group={group} />}
      <Tabs tabs={tabsOf(shown)} />
    </Page>
  );
}

/** The page of the application with an ID or a name. */
export function ApplicationPage({ id }: { id: string }) {
  const loaded = useLoad(id, () => load(id), { recorded: true });
  return <Await loaded={loaded}>{(shown) => (shown ? page(shown) : <MissingPage />)}</Await>;
}
