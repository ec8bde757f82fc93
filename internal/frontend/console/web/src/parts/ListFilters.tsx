// The filters of the lists of groups and resources. Their values are in the page's address.

import { SearchX } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { nodes } from "../state/cluster";
import { href, route, setQuery } from "../state/route";
import { Empty } from "../ui/Empty";
import { FilterBox } from "../ui/FilterBox";
import { Select } from "../ui/Select";
import { stateLabel } from "../ui/Status";
import { tally } from "./StateBar";

export const filterValue = (name: string) => route.value.query.get(name) ?? "";

/** Reports whether a filter is off or has the given value. */
export const passes = (name: string, value: string) => ["", value].includes(filterValue(name));

interface Props {
  label: string;
  objects: { state: string }[];
  children?: ComponentChildren;
}

export function ListFilters({ label, objects, children }: Props) {
  const state = filterValue("state");
  const counts = new Map(tally(objects));
  if (state && !counts.has(state)) counts.set(state, 0);
  return (
    <div class="row">
      <FilterBox label={label} value={filterValue("q")} onInput={(q) => setQuery("q", q)} />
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
        value={filterValue("node")}
        options={[["", "Any node"], ...nodes.all.map((n) => [n.name, n.name] as const)]}
        onChange={(n) => setQuery("node", n)}
      />
      {children}
    </div>
  );
}

export function NoMatch({ noun }: { noun: string }) {
  const clear = <a href={href(route.value.page)}>Clear the filters</a>;
  return <Empty icon={SearchX} title={`No ${noun} matches`} action={clear} />;
}
