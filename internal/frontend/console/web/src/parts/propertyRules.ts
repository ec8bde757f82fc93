// Decides which of the many properties of Windows' schema a form shows first.

import type { Property, Value, Values } from "../api/types";

/** The properties that most resources of a type need. The first one is required. */
export const essentials: Record<string, string[]> = {
  "Generic Application": ["CommandLine", "CurrentDirectory", "HealthCheck"],
  "Generic Service": ["ServiceName", "HealthCheck"],
  "Generic Script": ["ScriptFilepath"],
  Container: ["Image", "Command", "Options", "HealthCheck"],
  "Virtual Machine": ["Domain", "ConfigFile"],
  "IP Address": ["Address", "SubnetMask"],
  "IPv6 Address": ["Address", "PrefixLength"],
  "Network Name": ["Name", "DnsName"],
  "Physical Disk": ["Device", "MountPoint"],
  "File Share": ["ShareName", "Path"],
  "NFS Share": ["Path", "Clients", "Options"],
};

/** Reports whether withDerived supplies a required property. */
export const isDerived = (type: string, property: string) =>
  type === "Container" && property === "Name";

/** Returns a name that podman and DRBD accept. Code points keep those in other scripts distinct. */
export const asciiName = (name: string) =>
  name
    .trim()
    .replace(/\s+/g, "-")
    .replace(/^[_.-]|[^\w.-]/gu, (c) => `u${c.codePointAt(0)?.toString(16)}`);

/** Completes the values of a new resource with those that follow from the name in its dialog. */
export const withDerived = (type: string, name: string, values: Values): Values =>
  isDerived(type, "Name") ? { Name: asciiName(name), ...values } : values;

/** Returns a value as the text that a form control holds. */
export const toText = (value?: Value) =>
  Array.isArray(value) ? value.join("\n") : String(value ?? "");

/** Returns the value for the text of a form control. The server parses and checks numbers. */
export const fromText = (p: Property, text: string): Value =>
  p.type === "strings" ? text.split(/\r?\n/).filter((line) => line !== "") : text;

export const isDefault = (p: Property) =>
  p.value === undefined || toText(p.value) === toText(p.default);

/** Reports whether a property sets the lease. The timing profiles replace its default. */
export const setsLease = (p: Property) =>
  !p.private && /^(Same|Cross)Subnet(Delay|Threshold)$/.test(p.name);

/** The cluster writes these itself, although ClusAPI lets a client set them. */
const internal = ["DefaultOwner", "PersistentState", "ResourceSpecificStatus"];

export const isEditable = (p: Property) => !p.readOnly && (p.private || !internal.includes(p.name));

/** Reports whether a property has an effect that an administrator can use. */
export function isUseful(p: Property) {
  if (!isEditable(p) || p.warning || p.max === 0 || p.type === "binary") return false;
  return Boolean(p.help) || (p.private && !isDefault(p));
}
