import type { NewResource, Values } from "../api/types";

/** The input of the dialog that creates a role. Empty fields leave their resource out. */
export interface Role {
  name: string;
  type: string;
  values: Values;
  address: string;
  device: string;
  mountPoint: string;
}

/** Returns the resources of a role. The main resource depends on the address and the disk. */
export function roleResources(role: Role): NewResource[] {
  const providers: NewResource[] = [];
  if (role.address) providers.push({ name: `${role.name} address`, ...address(role.address) });
  if (role.device || role.mountPoint) {
    if (!role.device || !role.mountPoint) {
      throw new Error("A shared disk needs both a device and a mount point.");
    }
    const values = { Device: role.device, MountPoint: role.mountPoint };
    providers.push({ name: `${role.name} disk`, type: "Physical Disk", private: values });
  }
  if (!role.type) return providers;
  const dependencies = providers.map((p) => [p.name]);
  const main = {
    name: `${role.name} service`,
    type: role.type,
    private: role.values,
    dependencies,
  };
  return [...providers, main];
}

/** Returns the type and properties for an address with a prefix length. */
function address(text: string): Pick<NewResource, "type" | "private"> {
  const [, Address = "", length] = /^([0-9a-f.:]+)\/(\d{1,3})$/i.exec(text) ?? [];
  const [bits, v6] = [Number(length), Address.includes(":")];
  if (!(bits >= 1 && bits <= (v6 ? 128 : 32))) {
    throw new Error(`"${text}" is not an address with a prefix length, such as 192.0.2.80/24.`);
  }
  if (v6) return { type: "IPv6 Address", private: { Address, PrefixLength: bits } };
  const mask = -1 << (32 - bits);
  const SubnetMask = [24, 16, 8, 0].map((shift) => (mask >>> shift) & 255).join(".");
  return { type: "IP Address", private: { Address, SubnetMask } };
}
