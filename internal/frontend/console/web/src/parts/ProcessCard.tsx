import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { MissingNodes } from "./MissingNodes";
import { processOf, useNodeProcesses } from "./nodeProcess";

export function ProcessCard({ node }: { node: string }) {
  return (
    <Card title="Cluster service">
      <Await loaded={useNodeProcesses()}>
        {(all) => {
          const facts = processOf(all, node);
          return facts ? (
            <Facts items={facts} />
          ) : (
            <MissingNodes missing={all.missing.filter((m) => m.node === node)} />
          );
        }}
      </Await>
    </Card>
  );
}
