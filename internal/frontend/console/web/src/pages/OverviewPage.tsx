import { api, call } from "../api/client";
import { ClusterVerdict } from "../parts/ClusterVerdict";
import { Losses } from "../parts/Losses";
import { NodeCard } from "../parts/NodeCard";
import { describeStates } from "../parts/StateBar";
import { Tile } from "../parts/Tile";
import { Timeline } from "../parts/Timeline";
import { cluster, countedGroups, networks, nodes, overview } from "../state/cluster";
import { href } from "../state/route";
import { live } from "../state/stream";
import { useLoad } from "../state/useLoad";
import { Age } from "../ui/Age";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Page } from "../ui/Page";
import { capitalize } from "../ui/text";

/** Returns a figure such as "2 of 3", and a line that names the objects that are not up. */
function upShare(list: { name: string; state: string }[]) {
  if (!live.value) return { value: "Unknown", children: null };
  const others = list.filter((o) => o.state !== "Up");
  const detail = others.map((o) => `${o.name} is ${o.state.toLowerCase()}`).join(", ");
  const children = (
    <small class="brief">{detail || (list.length > 0 ? "All are up" : "None found yet")}</small>
  );
  return { value: `${list.length - others.length} of ${list.length}`, children };
}

export function OverviewPage() {
  const backup = useLoad("backup", () => call(api.GET("/backup"))).data;
  const counted = countedGroups.value;
  const online = counted.filter((g) => g.state === "Online").length;
  const notes = overview.value?.notes ?? [];
  const risks = (overview.value?.survives ?? []).filter((s) => s.ok && s.reasons?.length);
  return (
    <Page title="Overview" subtitle={cluster.value?.description}>
      <ClusterVerdict />
      <div class="tiles">
        <Tile
          label="Groups online"
          link={href("groups")}
          value={`${online.toLocaleString("en")} of ${counted.length.toLocaleString("en")}`}
        >
          <small>{describeStates(counted)}</small>
        </Tile>
        <Tile label="Nodes up" link={href("nodes")} {...upShare(nodes.all)} />
        <Tile label="Networks up" link={href("networks")} {...upShare(networks.all)} />
        <Tile
          label="Last backup"
          link={href("cluster")}
          value={backup?.last ? <Age time={backup.last} /> : backup ? "None" : "…"}
        >
          <small>Of the cluster's configuration</small>
        </Tile>
      </div>
      <div class="node-cards">
        {nodes.all.map((n) => (
          <NodeCard key={n.id} node={n} />
        ))}
      </div>
      {live.value && risks.length > 0 && (
        <Card title="What would not survive">
          <Facts
            items={Object.fromEntries(risks.map((s) => [`Without ${s.node}`, <Losses of={s} />]))}
          />
        </Card>
      )}
      <div class={notes.length > 0 ? "columns" : undefined}>
        <Card title="Recent moves" flush aside={<a href={href("timeline")}>Full timeline</a>}>
          <Timeline movesOnly brief={5} />
        </Card>
        {notes.length > 0 && (
          <Card title="Worth knowing">
            <ul class="notes">
              {notes.map((note) => (
                <li key={note}>{capitalize(note)}</li>
              ))}
            </ul>
          </Card>
        )}
      </div>
    </Page>
  );
}
