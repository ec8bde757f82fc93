import type { Interface, Network } from "../api/types";
import { Properties } from "../parts/Properties";
import { href } from "../state/route";
import { Page } from "../ui/Page";
import { Status } from "../ui/Status";

/** The properties of a network, or of one of its interfaces. */
export function NetworkPropertiesPage({ object }: { object: Network | Interface }) {
  const isNetwork = "subnets" in object;
  return (
    <Page
      title={object.name}
      parents={[["Networks", href("networks")]]}
      badges={<Status state={object.state} />}
      subtitle={isNetwork ? object.subnets.join(", ") : `${object.address} in ${object.network}`}
    >
      <Properties subject={{ class: isNetwork ? "networks" : "interfaces", id: object.id }} />
    </Page>
  );
}
