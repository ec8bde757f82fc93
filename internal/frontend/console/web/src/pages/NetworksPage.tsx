import { Network as NetworkIcon } from "lucide-preact";
import type { Network } from "../api/types";
import { InterfaceTable } from "../parts/InterfaceTable";
import { interfaces, networks } from "../state/cluster";
import { href } from "../state/route";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Facts } from "../ui/Facts";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";

const roles: Record<string, string> = {
  None: "Not used by the cluster",
  Cluster: "Traffic between nodes",
  Client: "Clients",
  ClusterAndClient: "Traffic between nodes, and clients",
};

function card(n: Network) {
  const facts = {
    State: <Status state={n.state} />,
    Subnets: <code>{n.subnets.join(", ")}</code>,
    Use: roles[n.role] ?? n.role,
    Metric: String(n.metric),
    Description: n.description,
  };
  return (
    <Card key={n.id} title={n.name} flush aside={<a href={href("networks", n.id)}>Properties</a>}>
      <div class="card-body">
        <Facts items={facts} />
      </div>
      <InterfaceTable list={interfaces.all.filter((i) => i.network === n.name)} />
    </Card>
  );
}

export function NetworksPage() {
  return (
    <Page
      title="Networks"
      subtitle="The cluster finds its networks from the addresses of the nodes."
    >
      {networks.all.map(card)}
      {networks.all.length === 0 && (
        <Card>
          <Empty icon={NetworkIcon} title="No network has been found yet" />
        </Card>
      )}
    </Page>
  );
}
