import { useState } from "preact/hooks";
import { nodes } from "../state/cluster";
import { Card } from "../ui/Card";
import { Select } from "../ui/Select";
import { OutputView } from "./OutputView";

/** The output of a resource. Each node keeps what the resource wrote there. */
export function OutputCard({ id, owner }: { id: string; owner: string }) {
  const [chosen, setChosen] = useState("");
  const node = chosen || owner || (nodes.all[0]?.name ?? "");
  const options = nodes.all.map(
    ({ name }) => [name, name === owner ? `${name} (owner)` : name] as const,
  );
  return (
    <Card
      title="Output"
      flush
      aside={<Select aria-label="Node" value={node} options={options} onChange={setChosen} />}
    >
      <OutputView key={node} id={id} node={node} />
    </Card>
  );
}
