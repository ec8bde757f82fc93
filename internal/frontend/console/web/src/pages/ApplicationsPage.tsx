import { AppWindow } from "lucide-preact";
import { createRole } from "../actions/groups";
import type { Application } from "../api/types";
import { kindOf } from "../parts/applicationKinds";
import { ApplicationTable } from "../parts/ApplicationTable";
import { ClusterVerdict } from "../parts/ClusterVerdict";
import { filterValue, ListFilters, NoMatch, passes } from "../parts/ListFilters";
import { useApplications } from "../state/applications";
import { mayChange } from "../state/session";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";
import { count, matches } from "../ui/text";

function list(all: Application[]) {
  if (all.length === 0) {
    return (
      <Card>
        <Empty icon={AppWindow} title="The cluster has no applications">
          An application is a service, a container, a database, a file server or a virtual machine
          that the cluster keeps running.
        </Empty>
      </Card>
    );
  }
  const [node, text] = [filterValue("node"), filterValue("q")];
  const found = all.filter(
    (a) =>
      passes("state", a.health) &&
      (!node || a.nodes.includes(node)) &&
      matches(text, a.name, kindOf(a).label, ...a.addresses),
  );
  return (
    <>
      <ListFilters label="Filter applications" objects={all.map((a) => ({ state: a.health }))} />
      <Card flush>
        {found.length > 0 ? (
          <ApplicationTable applications={found} />
        ) : (
          <NoMatch noun="application" />
        )}
      </Card>
    </>
  );
}

/** The first page. */
export function ApplicationsPage() {
  const loaded = useApplications();
  const total = loaded.data ? `${count(loaded.data.length, "application")}. ` : "";
  return (
    <Page
      title="Applications"
      subtitle={`${total}Availability covers the last 30 days.`}
      actions={mayChange.value && <ActionButton action={createRole} primary />}
    >
      <ClusterVerdict />
      <Await loaded={loaded}>{list}</Await>
    </Page>
  );
}
