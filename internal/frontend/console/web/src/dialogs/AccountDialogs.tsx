import { useSignal } from "@preact/signals";
import { api, byId, call } from "../api/client";
import type { Schemas } from "../api/types";
import { grantable } from "../parts/accessNames";
import { change } from "../state/change";
import { openDialog } from "../state/dialog";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { SelectField } from "../ui/SelectField";
import { TextField } from "../ui/TextField";
import { useNewPassword } from "../ui/useNewPassword";

/** Lists the sessions and tokens that end with the account's password. */
function Effects({ account }: { account: string }) {
  const loaded = useLoad(account, async () =>
    (await call(api.GET("/tokens"))).filter((t) => t.account === account && !t.expired),
  );
  return (
    <section class="forecast" aria-live="polite">
      <h3>What would happen</h3>
      <Await loaded={loaded}>
        {(tokens) => (
          <Notice tone="warn">
            All sessions of {account} would end.{" "}
            {tokens.length > 0
              ? `These API tokens would be revoked: ${tokens.map((t) => t.name).join(", ")}.`
              : "It has no API tokens."}
          </Notice>
        )}
      </Await>
    </section>
  );
}

function reportBehind({ name, behind }: Schemas["AccountResult"]) {
  if (!behind?.length) return;
  openDialog(
    <FormDialog title={`The change of ${name} has not reached all nodes`}>
      <Notice tone="warn">
        These nodes may accept the old password until they rejoin: {behind.join(", ")}.
      </Notice>
    </FormDialog>,
  );
}

export const updateAccount = (name: string, body: Schemas["AccountChange"]) =>
  change(api.PATCH("/accounts/{id}", { ...byId(name), body }));

export function AddAccountDialog() {
  const name = useSignal("");
  const access = useSignal<keyof typeof grantable>("read");
  const password = useNewPassword();
  function add() {
    const body = { name: name.value.trim(), password: password.read(), access: access.value };
    return change(api.POST("/accounts", { body }));
  }
  return (
    <FormDialog title="Add an account" confirm="Add account" onSubmit={add}>
      <TextField label="Name" help="The account is valid on all nodes." value={name} required />
      {password.fields}
      <SelectField
        label="Access"
        help="Full access can run programs as root on every node."
        value={access}
        options={grantable}
      />
    </FormDialog>
  );
}

export function PasswordDialog({ name }: { name: string }) {
  const password = useNewPassword();
  const save = () => updateAccount(name, { password: password.read() }).then(reportBehind);
  return (
    <FormDialog title={`Set the password of ${name}`} confirm="Set password" onSubmit={save}>
      {password.fields}
      <Effects account={name} />
    </FormDialog>
  );
}

export function DisableAccountDialog({ name }: { name: string }) {
  const disable = () => updateAccount(name, { disabled: true }).then(reportBehind);
  return (
    <FormDialog title={`Disable ${name}`} confirm="Disable" danger onSubmit={disable}>
      <p>The account cannot log in until you enable it again.</p>
      <Effects account={name} />
    </FormDialog>
  );
}

export function DeleteAccountDialog({ name }: { name: string }) {
  const remove = () => change(api.DELETE("/accounts/{id}", byId(name))).then(reportBehind);
  return (
    <FormDialog title={`Delete ${name}`} confirm="Delete" danger onSubmit={remove}>
      <p>You cannot undo this.</p>
      <Effects account={name} />
    </FormDialog>
  );
}
