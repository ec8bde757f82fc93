import { SearchX } from "lucide-preact";
import { createRole } from "../actions/groups";
import { GroupTable } from "../parts/GroupTable";
import { tally } from "../parts/StateBar";
import { groups, nodes } from "../state/cluster";
import { href, route, setQuery } from "../state/route";
import { mayChange } from "../state/session";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { FilterBox } from "../ui/FilterBox";
import { Page } from "../ui/Page";
import { Select } from "../ui/Select";
import { stateLabel } from "../ui/Status";
import { count, matches } from "../ui/text";

export function GroupsPage() {
  const [filter = "", state = "", node = ""] = ["q", "state", "node"].map(
    (name) => route.value.query.get(name) ?? "",
  );
  const found = groups.all.filter(
    (g) =>
      (!state || g.state === state) &&
      (!node || g.owner === node) &&
      matches(filter, g.name, g.description),
  );
  const counts = new Map(tally(groups.all));
  if (state && !counts.has(state)) counts.set(state, 0);
  return (
    <Page
      title="Groups"
      subtitle={`${count(groups.all.length, "group")}. A group, or role, runs on one node and moves as a whole.`}
      actions={mayChange.value && <ActionButton action={createRole} primary />}
    >
      <div class="row">
        <FilterBox label="Filter groups" value={filter} onInput={(q) => setQuery("q", q)} />
        <Select
          aria-label="State"
          value={state}
          options={[
            ["", "Any state"],
            ...[...counts].map(([s, n]) => [s, `${stateLabel(s)} (${n})`] as const),
          ]}
          onChange={(s) => setQuery("state", s)}
        />
        <Select
          aria-label="Node"
          value={node}
          options={[["", "Any node"], ...nodes.all.map((n) => [n.name, n.name] as const)]}
          onChange={(n) => setQuery("node", n)}
        />
      </div>
      <Card flush>
        {found.length > 0 ? (
          <GroupTable groups={found} />
        ) : (
          <Empty
            icon={SearchX}
            title="No group matches"
            action={<a href={href("groups")}>Clear the filters</a>}
          />
        )}
      </Card>
    </Page>
  );
}
