import { useSignal } from "@preact/signals";
import { KeyRound, Plus, Trash2 } from "lucide-preact";
import type { Action } from "../actions/action";
import { api, byId, call } from "../api/client";
import type { Account, APIToken } from "../api/types";
import { change } from "../state/change";
import { openDialog } from "../state/dialog";
import { session } from "../state/session";
import { useLoad } from "../state/useLoad";
import { CopyText } from "../ui/CopyText";
import { Empty } from "../ui/Empty";
import { FormDialog } from "../ui/FormDialog";
import { ListCard } from "../ui/ListCard";
import { Notice } from "../ui/Notice";
import { SelectField } from "../ui/SelectField";
import type { Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { count } from "../ui/text";
import { TextField } from "../ui/TextField";
import { moment } from "../ui/time";
import { accessNames, grantable } from "./accessNames";

const lifetimes = Object.fromEntries([1, 7, 30, 90, 365].map((days) => [days, count(days, "day")]));

function showSecret({ name, secret = "", expires }: APIToken) {
  openDialog(
    <FormDialog title={`The token ${name}`}>
      <Notice tone="warn">Save the token now. It is shown only here.</Notice>
      <CopyText label="token" text={secret} />
      <p>
        Send it as <code>Authorization: Bearer TOKEN</code>. It expires on {moment(expires)}.
      </p>
    </FormDialog>,
  );
}

function CreateTokenDialog({ owners }: { owners: string[] }) {
  const [name, days] = [useSignal(""), useSignal("30")];
  const account = useSignal(owners.find((o) => o === session.value?.user) ?? owners[0] ?? "");
  const access = useSignal<keyof typeof grantable>("read");
  async function create() {
    const body = {
      name: name.value.trim(),
      account: account.value,
      access: access.value,
      lifetimeSeconds: Number(days.value) * 86_400,
    };
    const token = await change(api.POST("/tokens", { body }));
    if (token) showSecret(token);
  }
  return (
    <FormDialog title="Create an API token" confirm="Create token" onSubmit={create}>
      <TextField
        label="Name"
        help="The audit log shows it with each change."
        value={name}
        required
      />
      <SelectField
        label="Account"
        value={account}
        options={Object.fromEntries(owners.map((o) => [o, o]))}
      />
      <SelectField
        label="Access"
        help="A token never has more than its account."
        value={access}
        options={grantable}
      />
      <SelectField label="Expires after" value={days} options={lifetimes} />
    </FormDialog>
  );
}

function actionsOf({ name, expired }: APIToken): Action[] {
  const revoke = () => change(api.DELETE("/tokens/{id}", byId(name)));
  const run = () =>
    openDialog(
      <FormDialog title={`Revoke ${name}`} confirm="Revoke" danger onSubmit={revoke}>
        {expired ? (
          <p>The token has expired, so no script is affected.</p>
        ) : (
          <Notice tone="warn">
            Scripts that use the token would be refused. You cannot undo this.
          </Notice>
        )}
      </FormDialog>,
    );
  return [{ label: "Revoke", icon: Trash2, danger: true, run }];
}

const columns: Column<APIToken>[] = [
  { title: "Name", cell: (t) => <strong>{t.name}</strong> },
  { title: "Account", cell: (t) => t.account },
  {
    title: "Access",
    cell: (t) => (t.expired ? <Tag tone="warn">Expired</Tag> : accessNames[t.access]),
  },
  { title: "Expires", class: "wide", cell: (t) => moment(t.expires) },
  { title: "Created by", class: "wide", cell: (t) => t.createdBy },
];

export function TokensCard({ accounts }: { accounts: Account[] }) {
  const loaded = useLoad("tokens", () => call(api.GET("/tokens")));
  const owners = accounts.filter((a) => !a.disabled && a.access !== "none").map((a) => a.name);
  const add: Action = {
    label: "New token",
    icon: Plus,
    disabled: owners.length === 0 ? "Add an account first" : undefined,
    run: () => openDialog(<CreateTokenDialog owners={owners} />),
  };
  return (
    <ListCard
      title="API tokens"
      loaded={loaded}
      columns={columns}
      nameOf={(t) => t.name}
      add={add}
      actionsOf={actionsOf}
    >
      <Empty icon={KeyRound} title="There are no API tokens">
        A token lets a script act as an account of the cluster, without its password.
      </Empty>
    </ListCard>
  );
}
