import { cluster, interfaces, networks, nodes } from "../state/cluster";
import { lostQuorum } from "../state/quorum";

/** Returns the address of this page on a node, if clients can reach the node. */
function pageOn(node: string) {
  const { address } =
    interfaces.all.find(
      (i) => i.node === node && networks.named(i.network)?.role.includes("Client"),
    ) ?? {};
  if (!address) return undefined;
  const url = new URL(location.href);
  url.hostname = address.includes(":") ? `[${address}]` : address;
  return url.href;
}

/** Links to the console on the other nodes, for a page that does not use the cluster's address. */
export function OtherNodes() {
  const links = nodes.all
    .filter((n) => n.state !== "Down" && n.name !== cluster.value?.node)
    .filter((n) => !lostQuorum.value?.unreachable?.includes(n.name))
    .map(({ name }) => ({ name, link: pageOn(name) }))
    .filter(({ link }) => link);
  if (links.length === 0) return null;
  return (
    <div class="row">
      If this lasts, open the console on another node:
      {links.map(({ name, link }) => (
        <a key={name} href={link}>
          {name}
        </a>
      ))}
    </div>
  );
}
