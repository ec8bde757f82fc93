import { Copy } from "lucide-preact";
import { api, call } from "../api/client";
import type { Clone } from "../api/types";
import { CloneCard } from "../parts/CloneCard";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";

function list(clones: Clone[]) {
  if (clones.length > 0) return clones.map((c) => <CloneCard key={c.name} clone={c} />);
  return (
    <Card>
      <Empty icon={Copy} title="The cluster has no clones">
        Create one with <code>clusctl clone create</code>, for example for a replicated database.
      </Empty>
    </Card>
  );
}

export function ClonesPage() {
  const loaded = useLoad("clones", () => call(api.GET("/clones")));
  return (
    <Page
      title="Clones"
      subtitle="A clone runs one instance on each node. An instance can be the primary."
    >
      <Await loaded={loaded}>{list}</Await>
    </Page>
  );
}
