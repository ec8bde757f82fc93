import { createRole } from "../actions/groups";
import { GroupTable } from "../parts/GroupTable";
import { filterValue, ListFilters, NoMatch, passes } from "../parts/ListFilters";
import { countedGroups } from "../state/cluster";
import { mayChange } from "../state/session";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/Card";
import { Page } from "../ui/Page";
import { count, matches } from "../ui/text";

export function GroupsPage() {
  const all = countedGroups.value;
  const found = all.filter(
    (g) =>
      passes("state", g.state) &&
      passes("node", g.owner) &&
      matches(filterValue("q"), g.name, g.description),
  );
  return (
    <Page
      title="Groups"
      subtitle={`${count(all.length, "group")}. A group, or role, runs on one node and moves as a whole.`}
      actions={mayChange.value && <ActionButton action={createRole} primary />}
    >
      <ListFilters label="Filter groups" objects={all} />
      <Card flush>
        {found.length > 0 ? <GroupTable groups={found} /> : <NoMatch noun="group" />}
      </Card>
    </Page>
  );
}
