import { route, setQuery } from "../state/route";
import { Card } from "../ui/Card";
import { FilterBox } from "../ui/FilterBox";
import { Select } from "../ui/Select";
import { Timeline } from "./Timeline";

/** A timeline with its filters, which are part of the page's address. */
export function TimelineCard({ group, node }: { group?: string; node?: string }) {
  const { query } = route.value;
  const filter = query.get("q") ?? "";
  const show = query.get("show") ?? (group || node ? "all" : "moves");
  return (
    <>
      <div class="row">
        <FilterBox label="Filter entries" value={filter} onInput={(q) => setQuery("q", q)} />
        <Select
          aria-label="Entries to show"
          value={show}
          options={[
            ["moves", "Moves and failovers"],
            ["all", "All decisions and events"],
          ]}
          onChange={(value) => setQuery("show", value)}
        />
      </div>
      <Card flush>
        <Timeline group={group} node={node} movesOnly={show === "moves"} filter={filter} />
      </Card>
    </>
  );
}
