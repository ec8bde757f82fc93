import { resourceActions } from "../actions/resources";
import { api, byId, call } from "../api/client";
import type { Resource } from "../api/types";
import { dependenciesOf, dependentsOf } from "../parts/dependencies";
import { NodeLink } from "../parts/NodeLink";
import { Obstacles } from "../parts/Obstacles";
import { OutputCard } from "../parts/OutputCard";
import { Properties } from "../parts/Properties";
import { groups } from "../state/cluster";
import { href } from "../state/route";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { ActionBar } from "../ui/ActionBar";
import { Age } from "../ui/Age";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";
import { Tabs } from "../ui/Tabs";
import { Tag } from "../ui/Tag";

export function ResourcePage({ resource: r }: { resource: Resource }) {
  const { id } = r;
  const why = useLoad(id, () => call(api.GET("/resources/{id}/why", byId(id)))).data;
  const since = why?.members.find((m) => m.id === id)?.since;
  const owner = groups.get(r.groupId)?.owner ?? "";
  const facts = {
    Description: r.description,
    Reports: r.status,
    "Should be": r.wanted ? "Online" : "Offline",
    "State changed": since && <Age time={since} />,
    "Depends on": dependenciesOf(r) || "Nothing",
    "Needed by":
      dependentsOf(r)
        .map((d) => d.name)
        .join(", ") || "Nothing",
    "Possible owners": r.possibleOwners.join(", ") || "None",
  };
  return (
    <Page
      title={r.name}
      parents={[
        ["Groups", href("groups")],
        [r.group, href("groups", r.groupId)],
      ]}
      badges={
        <>
          <Status state={r.state} />
          {r.maintenance && <Tag tone="warn">Maintenance</Tag>}
          {r.saved && <Tag>Saved</Tag>}
        </>
      }
      subtitle={
        <>
          {r.type} on <NodeLink name={owner} />
        </>
      }
      actions={<ActionBar actions={resourceActions(r)} />}
    >
      <Tabs
        tabs={{
          Status: (
            <>
              {why && <Obstacles why={why} resource={id} />}
              <Card>
                <Facts items={facts} />
              </Card>
              {mayChange.value ? (
                <OutputCard resource={r} owner={owner} />
              ) : (
                <p class="muted">Reading the resource's output needs full access.</p>
              )}
            </>
          ),
          Properties: <Properties subject={{ class: "resources", id }} type={r.type} />,
        }}
      />
    </Page>
  );
}
