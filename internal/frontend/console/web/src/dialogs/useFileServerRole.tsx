import { useSignal, type Signal } from "@preact/signals";
import { resourceReaches } from "../actions/progress";
import { api, byId, call } from "../api/client";
import { openDialog } from "../state/dialog";
import { href } from "../state/route";
import { runTask } from "../state/tasks";
import { CopyText } from "../ui/CopyText";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";
import { roleResources } from "./role";
import { NewDiskNotes, showGroup, type RoleForm } from "./roleForm";
import type { DiskForm } from "./useRoleDisk";

/** The form of a file server with its first share. The server builds and starts it. */
export function useFileServerRole(name: string, address: Signal<string>, disk: DiskForm): RoleForm {
  const share = useSignal("");

  async function create() {
    const addressOnly = { name, address: address.value, type: "", values: {}, keepTrying: false };
    const provided = await disk.provide(roleResources(addressOnly));
    if (!provided) throw new Error("A file server needs a disk.");
    const place =
      "resource" in provided
        ? { disk: provided.resource }
        : { disk: provided.device, mount: provided.mountPoint };
    const body = { name, address: address.value.trim(), share: share.value.trim(), ...place };
    const created = await call(api.POST("/fileservers", { body }));
    showGroup(await call(api.GET("/groups/{id}", byId(created.group))), "users");
    void runTask({
      title: `Bring ${name} online`,
      link: href("groups", created.group),
      request: () => Promise.resolve(), // the creation has asked for the start
      check: resourceReaches(created.share, "online"),
    });
    openDialog(
      <FormDialog title={`${name} is starting`}>
        <p>Once it is online, add a user. Clients then connect to:</p>
        <CopyText label="path" text={created.path} />
        <NewDiskNotes disk={provided} />
        {created.warnings?.map((warning) => (
          <Notice key={warning} tone="warn">
            {warning}
          </Notice>
        ))}
      </FormDialog>,
    );
  }

  const fields = (
    <>
      <TextField
        label="Share"
        help="The name of the first share, and of its directory on the disk."
        placeholder="docs"
        value={share}
        required
      />
      <TextField
        label="IP address"
        help="An unused address for clients, which moves with the server."
        value={address}
        required
      />
      {disk.fields}
    </>
  );
  return { fields, confirm: "Create file server", create };
}
