import { useSignal } from "@preact/signals";
import { api, byId, call } from "../api/client";
import type { Schemas } from "../api/types";
import { openDialog } from "../state/dialog";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";
import { useNewPassword } from "../ui/useNewPassword";

/** The name of a File Server resource, and a function that loads its users again. */
export interface Target {
  server: string;
  reload: () => void;
}

async function send({ server, reload }: Target, body: Schemas["FileServerChange"]) {
  const request = api.POST("/fileservers/{id}/accounts", { ...byId(server), body });
  const { note } = await call(request).finally(reload);
  if (!note) return;
  openDialog(
    <FormDialog title={`The change of ${body.user} has been made`}>
      <Notice tone="warn">
        <span class="lines">{note}</span>
      </Notice>
    </FormDialog>,
  );
}

export function AddUserDialog({ target }: { target: Target }) {
  const user = useSignal("");
  const password = useNewPassword();
  const add = () =>
    send(target, { verb: "add user", user: user.value.trim(), password: password.read() });
  return (
    <FormDialog title="Add a user" confirm="Add user" onSubmit={add}>
      <TextField
        label="Name"
        help="The user is kept on the server's disk, and needs no account on any node."
        value={user}
        required
      />
      {password.fields}
    </FormDialog>
  );
}

export function UserPasswordDialog({ target, user }: { target: Target; user: string }) {
  const password = useNewPassword();
  const save = () => send(target, { verb: "set password", user, password: password.read() });
  return (
    <FormDialog title={`Set the password of ${user}`} confirm="Set password" onSubmit={save}>
      {password.fields}
    </FormDialog>
  );
}

export function RemoveUserDialog({ target, user }: { target: Target; user: string }) {
  const remove = () => send(target, { verb: "remove user", user });
  return (
    <FormDialog title={`Remove ${user}`} confirm="Remove" danger onSubmit={remove}>
      <p>The user cannot log on any more. The files stay.</p>
    </FormDialog>
  );
}
