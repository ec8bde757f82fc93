import { useSignal } from "@preact/signals";
import { api, byId, call, RequestError } from "../api/client";
import type { NewResource, Schemas } from "../api/types";
import { BlankDiskFields, ExistingDiskField, isUsableDisk } from "../parts/DiskChoices";
import { asciiName } from "../parts/propertyRules";
import { resources } from "../state/cluster";
import { Field } from "../ui/Field";
import { Notice } from "../ui/Notice";
import { Select } from "../ui/Select";
import { TextField } from "../ui/TextField";
import { sleep } from "../ui/time";
import { defaultMountPoint, type RoleDisk } from "./role";

type Kind = "none" | "new" | "existing";
type Replicated = Schemas["CreatedReplicatedDisk"];

const kinds: [Kind, string][] = [
  ["none", "None"],
  ["new", "A new replicated disk"],
  ["existing", "A shared or existing disk"],
];

const pollMs = 500;
/** Limits the wait for a new disk, which has to be formatted. */
const mountTimeoutMs = 10 * 60_000;

const mountName = (disk: Replicated) => `${disk.name}-disk`;

/** Reports whether a new disk is mounted. It throws if one of its copies has failed for good. */
async function isMounted(disk: Replicated) {
  const clone = (await call(api.GET("/clones"))).find((c) => c.name === disk.name);
  for (const { node, state, retries, reason, copy } of clone?.instances ?? []) {
    if (copy?.state === "broken" || (state === "Failed" && !retries)) {
      throw new Error(`The disk has not started on ${node}: ${copy?.detail ?? reason}`);
    }
  }
  return (await call(api.GET("/resources/{id}", byId(mountName(disk))))).state === "Online";
}

async function awaitMount(disk: Replicated) {
  const retry = (error: unknown) => {
    if (error instanceof RequestError && error.temporary) return false;
    throw error;
  };
  for (const end = Date.now() + mountTimeoutMs; Date.now() < end; await sleep(pollMs)) {
    if (await isMounted(disk).catch(retry)) return;
  }
  throw new Error(`The disk is not mounted after 10 minutes. The group ${disk.group} says why.`);
}

/** Returns the fields for the disk of a new role, and a function that provides that disk. */
export function useRoleDisk(name: string, fileServer: boolean) {
  const chosen = useSignal<Kind>("none");
  const [first, second] = [useSignal(""), useSignal("")];
  const [existing, mountPoint] = [useSignal(""), useSignal("")];
  // A disk that was created stays if the role is then refused, and the next attempt uses it.
  const made = useSignal<Replicated>();
  const waiting = useSignal(false);

  const kind = fileServer && chosen.value === "none" ? "new" : chosen.value;
  const named = kind === "existing" ? resources.named(existing.value.trim()) : undefined;
  const resource = named && isUsableDisk(named, fileServer) ? named : undefined;

  async function replicate(planned: NewResource[]) {
    // What can be refused should be refused before two disks are formatted.
    const params = { query: { dryRun: true } };
    await call(api.POST("/groups", { params, body: { name, resources: planned } }));
    const body = {
      name: `${asciiName(name).toLowerCase()}-data`,
      devices: [first.value.trim(), second.value.trim()],
      group: name,
      mountPoint: mountPoint.value.trim() || defaultMountPoint(name),
    };
    return call(api.POST("/replicated-disks", { body }));
  }

  /** Creates the disk if it is new. planned has the role's other resources. */
  async function provide(planned: NewResource[]): Promise<RoleDisk | undefined> {
    if (made.value || kind === "new") {
      const disk = (made.value ??= await replicate(planned));
      waiting.value = true;
      await awaitMount(disk).finally(() => (waiting.value = false));
      return { resource: mountName(disk), group: disk.group, created: disk };
    }
    if (resource) return { resource: resource.name, group: resource.group };
    if (kind === "none") return undefined;
    return { device: existing.value.trim(), mountPoint: mountPoint.value.trim() };
  }

  const fields = made.value ? (
    <Notice tone={waiting.value ? "busy" : "good"}>
      The replicated disk {made.value.name} has been created in the group {made.value.group}.{" "}
      {waiting.value
        ? "Keep this tab open until it is formatted and mounted."
        : "The role will use it. It stays if you cancel."}
    </Notice>
  ) : (
    <>
      <Field label="Disk" help="Its files move with the role.">
        {(control) => (
          <Select
            {...control}
            value={kind}
            options={kinds.filter(([value]) => value !== "none" || !fileServer)}
            onChange={(value) => (chosen.value = value)}
          />
        )}
      </Field>
      {kind === "new" && <BlankDiskFields first={first} second={second} />}
      {kind === "existing" && <ExistingDiskField fileServer={fileServer} value={existing} />}
      {kind !== "none" && !resource && (
        <TextField
          label="Mount point"
          help="Optional."
          placeholder={defaultMountPoint(name || "name")}
          value={mountPoint}
        />
      )}
    </>
  );

  /** The role joins the group of its disk, which decides where it runs. */
  const joins = Boolean(made.value || resource) || kind === "new";
  return { fields, provide, joins };
}

export type DiskForm = ReturnType<typeof useRoleDisk>;
