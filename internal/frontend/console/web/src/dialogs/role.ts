import ipaddr from "ipaddr.js";
import type { NewResource, Schemas, Values } from "../api/types";
import { asciiName, withDerived } from "../parts/propertyRules";
import { networks } from "../state/cluster";

/** The input of the dialog that creates a role. Empty fields leave their resource out. */
export interface Role {
  name: string;
  type: string;
  values: Values;
  address: string;
  keepTrying: boolean;
}

/** The disk of a role: a Physical Disk whose group it joins, or a device that it mounts. */
export type RoleDisk =
  | { resource: string; group: string; created?: Schemas["CreatedReplicatedDisk"] }
  | { device: string; mountPoint: string };

export const defaultMountPoint = (role: string) => `/srv/${asciiName(role).toLowerCase()}`;

/** Returns the new resources of a role. The main resource depends on the address and the disk. */
export function roleResources(role: Role, disk?: RoleDisk): NewResource[] {
  const providers: NewResource[] = [];
  const text = role.address.trim();
  if (text) providers.push({ name: `${role.name} address`, ...address(text) });
  if (disk && "device" in disk) {
    const MountPoint = disk.mountPoint || defaultMountPoint(role.name);
    const values = { Device: disk.device, MountPoint };
    providers.push({ name: `${role.name} disk`, type: "Physical Disk", private: values });
  }
  if (!role.type) return providers;
  const dependencies = providers.map((p) => [p.name]);
  if (disk && "resource" in disk) dependencies.push([disk.resource]);
  const main = {
    name: `${role.name} service`,
    type: role.type,
    common: (role.keepTrying ? { KeepTrying: 1 } : {}) as Values,
    private: withDerived(role.type, role.name, role.values),
    dependencies,
  };
  return [...providers, main];
}

/** Returns the prefix length of the narrowest network for clients that holds an address. */
function prefixOf(ip: ipaddr.IPv4 | ipaddr.IPv6) {
  const subnets = networks.all.filter((n) => n.role.includes("Client")).flatMap((n) => n.subnets);
  const lengths = subnets
    .filter((subnet) => ipaddr.isValidCIDR(subnet))
    .map((subnet) => ipaddr.parseCIDR(subnet))
    .filter(([base, bits]) => base.kind() === ip.kind() && ip.match(base, bits))
    .map(([, bits]) => bits);
  if (lengths.length > 0) return Math.max(...lengths);
  const advice = subnets.length > 0 ? ` Choose a free address in: ${subnets.join(", ")}.` : "";
  throw new Error(`No network of the cluster that is open to clients holds ${ip}.${advice}`);
}

/** Returns the type and properties for an address, which may have a prefix length. */
function address(text: string): Pick<NewResource, "type" | "private"> {
  const [, Address = "", length] = /^([0-9a-f.:]+)(?:\/([1-9]\d*))?$/i.exec(text) ?? [];
  const v6 = ipaddr.IPv6.isValid(Address);
  if (!(v6 || ipaddr.IPv4.isValidFourPartDecimal(Address)) || Number(length) > (v6 ? 128 : 32)) {
    throw new Error(`"${text}" is not an address, such as 192.0.2.80 or 192.0.2.80/24.`);
  }
  const usual = prefixOf(ipaddr.parse(Address));
  const bits = Number(length ?? usual);
  if (v6) return { type: "IPv6 Address", private: { Address, PrefixLength: bits } };
  const SubnetMask = ipaddr.IPv4.subnetMaskFromPrefixLength(bits).toString();
  return { type: "IP Address", private: { Address, SubnetMask } };
}
