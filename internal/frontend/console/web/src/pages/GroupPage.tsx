import { Workflow } from "lucide-preact";
import { addResource, groupActions } from "../actions/groups";
import { api, byId, call } from "../api/client";
import type { Explanation, Group } from "../api/types";
import { DependencyGraph } from "../parts/DependencyGraph";
import { fileServersOf, FileServerUsers } from "../parts/FileServerUsers";
import { priorityOf } from "../parts/GroupTable";
import { GroupTags } from "../parts/GroupTags";
import { MigrationStatus } from "../parts/MigrationStatus";
import { NodeLink } from "../parts/NodeLink";
import { Obstacles } from "../parts/Obstacles";
import { Properties } from "../parts/Properties";
import { RelationCards } from "../parts/RelationCards";
import { ResourceTable } from "../parts/ResourceTable";
import { TimelineCard } from "../parts/TimelineCard";
import { resources } from "../state/cluster";
import { href } from "../state/route";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { ActionBar } from "../ui/ActionBar";
import { ActionButton } from "../ui/ActionButton";
import { Age } from "../ui/Age";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Facts } from "../ui/Facts";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Tabs } from "../ui/Tabs";
import { compareText } from "../ui/text";

function membersOf(group: Group) {
  const members = resources.each(group.resources).sort((a, b) => compareText(a.name, b.name));
  if (members.length === 0) {
    const add = mayChange.value && <ActionButton action={addResource(group)} primary />;
    return (
      <Card>
        <Empty icon={Workflow} title="This group has no resources" action={add}>
          A resource is a program, an address, a disk or a name that the cluster keeps online.
        </Empty>
      </Card>
    );
  }
  const alternatives = members.some((r) => r.dependencies.some((ids) => ids.length > 1));
  const legend = `Arrows show the start order.${alternatives ? " One of the dashed ones is enough." : ""}`;
  return (
    <Card title="Resources" flush aside={<small>{legend}</small>}>
      <DependencyGraph members={members} />
      <ResourceTable members={members} />
    </Card>
  );
}

function placement(group: Group, why?: Explanation) {
  const last = why?.decisions.find((d) => !d.resource);
  return (
    <Card title="Placement">
      <Facts
        items={{
          "Last decision": last && (
            <>
              {last.what}{" "}
              {last.time && (
                <span class="muted">
                  (<Age time={last.time} />)
                </span>
              )}
            </>
          ),
          Cause: last?.cause,
          Rule: last?.rule,
          Considered: last?.considered,
          "Preferred owners": group.preferredOwners.join(", ") || "None",
          Priority: priorityOf(group),
        }}
      />
    </Card>
  );
}

export function GroupPage({ group }: { group: Group }) {
  const { id } = group;
  const why = useLoad(id, () => call(api.GET("/groups/{id}/why", byId(id)))).data;
  return (
    <Page
      title={group.name}
      parents={[["Groups", href("groups")]]}
      badges={
        <>
          <Status state={group.state} />
          <GroupTags group={group} />
        </>
      }
      subtitle={
        <>
          On <NodeLink name={group.owner} />
          {group.description && ` · ${group.description}`}
        </>
      }
      actions={<ActionBar actions={groupActions(group)} />}
    >
      <MigrationStatus group={group} />
      <Tabs
        tabs={{
          Resources: (
            <>
              {why && <Obstacles why={why} />}
              {membersOf(group)}
              <RelationCards group={group} />
              {placement(group, why)}
            </>
          ),
          ...(fileServersOf(id).length > 0 && { Users: <FileServerUsers group={id} /> }),
          Timeline: <TimelineCard group={id} />,
          Properties: <Properties subject={{ class: "groups", id }} />,
        }}
      />
    </Page>
  );
}
