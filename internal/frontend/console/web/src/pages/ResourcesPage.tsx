import { filterValue, ListFilters, NoMatch, passes } from "../parts/ListFilters";
import { ownerOf, ResourceTable } from "../parts/ResourceTable";
import { resources } from "../state/cluster";
import { href, setQuery } from "../state/route";
import { Card } from "../ui/Card";
import { Page } from "../ui/Page";
import { Select } from "../ui/Select";
import { compareText, count, matches } from "../ui/text";

export function ResourcesPage() {
  const { all } = resources;
  const found = all.filter(
    (r) =>
      passes("state", r.state) &&
      passes("node", ownerOf(r)) &&
      passes("type", r.type) &&
      matches(filterValue("q"), r.name, r.group, r.type, r.description),
  );
  const types = [...new Set(["", filterValue("type"), ...all.map((r) => r.type)])].sort(
    compareText,
  );
  return (
    <Page
      title="Resources"
      subtitle={
        <>
          {count(all.length, "resource")} in all groups. See also the{" "}
          <a href={href("disks")}>disks of the nodes</a>.
        </>
      }
    >
      <ListFilters label="Filter resources" objects={all}>
        <Select
          aria-label="Type"
          value={filterValue("type")}
          options={types.map((t) => [t, t || "Any type"] as const)}
          onChange={(t) => setQuery("type", t)}
        />
      </ListFilters>
      <Card flush>
        {found.length > 0 ? <ResourceTable members={found} mixed /> : <NoMatch noun="resource" />}
      </Card>
    </Page>
  );
}
