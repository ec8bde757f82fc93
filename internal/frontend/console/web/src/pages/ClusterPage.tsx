import { backUp } from "../actions/backup";
import { maintenanceAction } from "../actions/maintenance";
import { api, call } from "../api/client";
import type { Cluster } from "../api/types";
import { Properties } from "../parts/Properties";
import { TimingCard } from "../parts/TimingCard";
import { overview, revision } from "../state/cluster";
import { mayChange, session } from "../state/session";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Page } from "../ui/Page";
import { moment } from "../ui/time";

export function ClusterPage({ cluster }: { cluster: Cluster }) {
  const backup = useLoad("backup", () => call(api.GET("/backup")));
  const timing = useLoad("timing", () => call(api.GET("/cluster/timing")));
  // A change of the cluster's properties causes no event.
  const reloadAll = () => void revision.value++;
  const maintenance = maintenanceAction({ class: "cluster" }, "the cluster", cluster.maintenance);
  return (
    <Page
      title="Settings"
      subtitle={
        <>
          {cluster.node} runs clusd {overview.value?.program} ·{" "}
          <a href="licenses.txt">Licences of the console's libraries</a>
        </>
      }
    >
      <div class="pair">
        <Card title="Backup" aside={session.value?.mayBackup && <ActionButton action={backUp} />}>
          <Await loaded={backup}>
            {({ last }) => (
              <p>
                {last
                  ? `The last backup was made on ${moment(last)}.`
                  : "No backup has been made yet."}
              </p>
            )}
          </Await>
          <p class="muted">
            A backup holds the cluster's configuration, and not the data of its applications.
          </p>
        </Card>
        <Card
          title="Maintenance mode"
          aside={mayChange.value && <ActionButton action={maintenance} />}
        >
          <p>The mode is {cluster.maintenance ? "on" : "off"}.</p>
          <p class="muted">In this mode the cluster checks, restarts and moves no resources.</p>
        </Card>
      </div>
      <TimingCard loaded={timing} onSaved={reloadAll} />
      <Properties subject={{ class: "cluster" }} onSaved={timing.reload} />
    </Page>
  );
}
