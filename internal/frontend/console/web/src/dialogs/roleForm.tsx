// What the forms of the dialog "Create a role" share.

import type { ComponentChildren } from "preact";
import type { Group } from "../api/types";
import { apply, groups } from "../state/cluster";
import { go, href } from "../state/route";
import { Notice } from "../ui/Notice";
import type { RoleDisk } from "./role";

/** The part of the dialog that depends on the type. */
export interface RoleForm {
  fields: ComponentChildren;
  confirm: string;
  create: () => Promise<void>;
}

/** Goes to the page of a new group, whose event may still be on the way. */
export function showGroup(group: Group, tab = "") {
  if (!groups.get(group.id)) apply({ groups: [group] }, false);
  go(href("groups", group.id, tab));
}

export const createdDisk = (disk?: RoleDisk) =>
  disk && "created" in disk ? disk.created : undefined;

/** What the user must know about a role's disk, if that is new. */
export function NewDiskNotes({ disk }: { disk?: RoleDisk }) {
  const created = createdDisk(disk);
  if (!created) return null;
  return (
    <>
      <p>
        The role can fail over once the disk has been copied to the second node. The clone{" "}
        {created.name} shows the progress.
      </p>
      {created.warning && <Notice tone="warn">{created.warning}</Notice>}
    </>
  );
}
