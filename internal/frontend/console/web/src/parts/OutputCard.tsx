import { Download, Terminal } from "lucide-preact";
import { useState } from "preact/hooks";
import type { Resource } from "../api/types";
import { nodes } from "../state/cluster";
import { Card } from "../ui/Card";
import { download } from "../ui/download";
import { Empty } from "../ui/Empty";
import { FilterBox } from "../ui/FilterBox";
import { Notice } from "../ui/Notice";
import { Select } from "../ui/Select";
import { matches } from "../ui/text";
import { OutputView } from "./OutputView";
import { useOutput } from "./useOutput";

/** The output of a resource. Each node keeps what the resource wrote there. */
export function OutputCard({ resource, owner }: { resource: Resource; owner: string }) {
  const [chosen, setChosen] = useState("");
  const [filter, setFilter] = useState("");
  const wanted = nodes.all.filter((n) => !chosen || n.name === chosen);
  const { lines, problems } = useOutput(
    resource.id,
    wanted.filter((n) => n.state !== "Down").map((n) => n.name),
  );
  const found = lines?.filter((line) => matches(filter, line.text, line.source)) ?? [];
  const options = nodes.all.map(
    ({ name }) => [name, name === owner ? `${name} (owner)` : name] as const,
  );

  function save() {
    const text = found.map((l) => `${l.time} ${l.node} ${l.source} ${l.text}\n`);
    download(`${resource.name}.log`, new Blob(text));
  }

  const tools = (
    <div class="row tools">
      <FilterBox label="Filter lines" value={filter} onInput={setFilter} />
      <Select
        aria-label="Node"
        value={chosen}
        options={[["", "All nodes"], ...options]}
        onChange={setChosen}
      />
      <button type="button" disabled={found.length === 0} onClick={save}>
        <Download /> Download
      </button>
    </div>
  );
  return (
    <Card title="Output" flush aside={tools}>
      {wanted.map(({ name, state }) => {
        const problem = state === "Down" ? "it is down, so its lines are missing" : problems[name];
        return (
          problem && (
            <div key={name} class="load-error">
              <Notice tone="warn">
                {name}: {problem}
              </Notice>
            </div>
          )
        );
      })}
      {found.length > 0 && <OutputView lines={found} />}
      {lines && found.length === 0 && (
        <Empty icon={Terminal} title={filter ? "No recent line matches" : "No output"}>
          Lines appear here as the resource's programs write them.
        </Empty>
      )}
    </Card>
  );
}
