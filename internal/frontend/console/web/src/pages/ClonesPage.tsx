import { Copy } from "lucide-preact";
import { createClone } from "../actions/clones";
import { createDatabase } from "../actions/groups";
import { api, call } from "../api/client";
import type { Clone } from "../api/types";
import { CloneCard } from "../parts/CloneCard";
import { href } from "../state/route";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";
import { MissingPage } from "./MissingPage";

function list(clones: Clone[]) {
  if (clones.length > 0) return clones.map((c) => <CloneCard key={c.name} clone={c} />);
  return (
    <Card>
      <Empty icon={Copy} title="The cluster has no clones">
        A clone suits a replicated database, or a service that every node needs.
      </Empty>
    </Card>
  );
}

/** Shows all clones, or only the named one. */
export function ClonesPage({ name }: { name?: string }) {
  const loaded = useLoad("clones", () => call(api.GET("/clones")));
  const data = loaded.data?.filter((c) => !name || c.name.toLowerCase() === name.toLowerCase());
  if (name && data?.length === 0) return <MissingPage />;
  return (
    <Page
      title={name ?? "Clones"}
      parents={name ? [["Clones", href("clones")]] : undefined}
      subtitle="A clone runs one instance on each node. An instance can be the primary."
      actions={
        mayChange.value &&
        !name && (
          <>
            <ActionButton action={createClone} />
            <ActionButton action={createDatabase} primary />
          </>
        )
      }
    >
      <Await loaded={{ ...loaded, data }}>{list}</Await>
    </Page>
  );
}
