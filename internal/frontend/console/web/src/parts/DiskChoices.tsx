// The fields that choose the devices of a new replicated disk, or a disk that exists.

import type { Signal } from "@preact/signals";
import { api, call } from "../api/client";
import { listBlankDisks, listSharedDisks, type Offer, type Offers } from "../api/offers";
import type { Resource } from "../api/types";
import { groups, resources } from "../state/cluster";
import { useLoad } from "../state/useLoad";
import { ChoiceField, ListGaps } from "./ChoiceField";
import { dependentsOf } from "./dependencies";

const nodeOf = (placement: string) => placement.split("=")[0];

/** Each value is NODE=DEVICE. */
export function BlankDiskFields({ first, second }: Record<"first" | "second", Signal<string>>) {
  const loaded = useLoad("blank disks", listBlankDisks, { once: true });
  const all = loaded.data?.offers;
  const elsewhere = all?.filter(
    (o) => nodeOf(o.value) !== nodeOf(first.value) || o.value === second.value,
  );
  return (
    <>
      <ChoiceField
        label="First copy"
        help="A blank disk, partition or logical volume. The cluster formats it."
        placeholder="NODE=DEVICE"
        loaded={loaded}
        value={first.value}
        onInput={(value) => (first.value = value)}
      />
      <ChoiceField
        label="Second copy"
        help="One of the same size on another node. The role runs only on these two nodes."
        placeholder="NODE=DEVICE"
        loaded={{ ...loaded, data: elsewhere && { offers: elsewhere } }}
        value={second.value}
        onInput={(value) => (second.value = value)}
      />
      <ListGaps loaded={loaded} none="The nodes list no blank disks in /dev/disk/by-id." />
    </>
  );
}

/** Reports whether a role can use a resource as its disk. A file server can take a spare one. */
export const isUsableDisk = (r: Resource, fileServer: boolean) =>
  r.type === "Physical Disk" && (fileServer || groups.get(r.groupId)?.core === false);

/** Returns the replicated disks on which nothing is mounted. Only a file server mounts one. */
async function unmountedDisks(): Promise<Offer[]> {
  const clones = await call(api.GET("/clones"));
  return clones.flatMap(({ name, type, roles }) => {
    const role = resources.named(roles[0]?.resource ?? "");
    const unused = type === "Replicated Disk" && role && dependentsOf(role).length === 0;
    return unused ? { value: name, text: `${name} (replicated, in group ${role.group})` } : [];
  });
}

async function listExistingDisks(fileServer: boolean): Promise<Offers> {
  const mounted = resources.all
    .filter((r) => isUsableDisk(r, fileServer) && dependentsOf(r).length === 0)
    .map((r) => ({ value: r.name, text: `${r.name} (in group ${r.group})` }));
  const unmounted = fileServer ? await unmountedDisks() : [];
  const shared = await listSharedDisks();
  return { offers: [...mounted, ...unmounted, ...shared.offers] };
}

interface Props {
  fileServer: boolean;
  value: Signal<string>;
}

export function ExistingDiskField({ fileServer, value }: Props) {
  const loaded = useLoad(String(fileServer), () => listExistingDisks(fileServer), { once: true });
  return (
    <>
      <ChoiceField
        label="Existing disk"
        help="A shared disk with a file system, or a disk of a group. The role joins that group."
        placeholder="/dev/disk/by-id/…"
        loaded={loaded}
        value={value.value}
        onInput={(text) => (value.value = text)}
      />
      <ListGaps loaded={loaded} none="No unused disk is available. The page Disks says why." />
    </>
  );
}
