import { useSignal } from "@preact/signals";
import { Pencil, Plus, Shield, Trash2 } from "lucide-preact";
import type { Action } from "../actions/action";
import { api, byId, callTagged } from "../api/client";
import type { AccessEntry, Account } from "../api/types";
import { change } from "../state/change";
import { openDialog } from "../state/dialog";
import { useLoad } from "../state/useLoad";
import { Empty } from "../ui/Empty";
import { FormDialog } from "../ui/FormDialog";
import { ListCard } from "../ui/ListCard";
import { Notice } from "../ui/Notice";
import { SelectField } from "../ui/SelectField";
import type { Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { TextField } from "../ui/TextField";
import { accessNames, grantable } from "./accessNames";

const levels = { ...grantable, blocked: "Blocked" };

function GrantDialog({ entry, etag }: { entry?: AccessEntry; etag?: string }) {
  const name = useSignal("");
  const access = useSignal<keyof typeof levels>(
    entry?.blocked ? "blocked" : (entry?.access ?? "read"),
  );
  function save() {
    const id = entry?.sid ?? name.value.trim();
    return change(api.PUT("/access/{id}", { ...byId(id, etag), body: { access: access.value } }));
  }
  return (
    <FormDialog
      title={entry ? `Change the access of ${entry.account}` : "Grant access"}
      confirm="Save"
      disabled={!entry && !name.value.trim()}
      onSubmit={save}
    >
      {!entry && (
        <TextField
          label="Account or group"
          help="The name of an account of the cluster or of a well-known group, or a SID."
          value={name}
        />
      )}
      <SelectField
        label="Access"
        help="An account also has the access of its groups, unless it is blocked."
        value={access}
        options={levels}
      />
      {access.value === "blocked" && (
        <Notice tone="warn">
          The account, or each member of the group, would lose all access, also with API tokens.
        </Notice>
      )}
    </FormDialog>
  );
}

function confirmRemove({ account, sid, blocked }: AccessEntry, accounts: Account[], etag?: string) {
  const members = accounts.filter((a) => a.groups.includes(sid)).map((a) => a.name);
  const remove = () => change(api.DELETE("/access/{id}", byId(sid, etag)));
  openDialog(
    <FormDialog title={`Remove the entry of ${account}`} confirm="Remove" danger onSubmit={remove}>
      <Notice tone="warn">
        Afterwards {account} would {blocked ? "again have" : "keep only"} the access that other
        entries give.
        {members.length > 0 && ` Its members include ${members.join(", ")}.`}
      </Notice>
    </FormDialog>,
  );
}

const grant: Action = { label: "Grant access", icon: Plus, run: () => openDialog(<GrantDialog />) };

const columns: Column<AccessEntry>[] = [
  { title: "Account or group", cell: (e) => <strong>{e.account}</strong> },
  {
    title: "Access",
    cell: (e) => (
      <>
        {e.blocked ? <Tag tone="bad">Blocked</Tag> : accessNames[e.access]}
        {e.effective && e.effective !== (e.blocked ? "none" : e.access) && (
          <small>In effect: {accessNames[e.effective]}</small>
        )}
      </>
    ),
  },
  { title: "SID", class: "wide", cell: (e) => <code>{e.sid}</code> },
];

export function AccessCard({ accounts }: { accounts: Account[] }) {
  const loaded = useLoad("access", () => callTagged(api.GET("/access")));
  const { data: list, etag } = loaded.data ?? {};
  const actionsOf = (entry: AccessEntry): Action[] => [
    {
      label: "Change",
      icon: Pencil,
      run: () => openDialog(<GrantDialog entry={entry} etag={etag} />),
    },
    {
      label: "Remove",
      icon: Trash2,
      danger: true,
      run: () => confirmRemove(entry, accounts, etag),
    },
  ];
  return (
    <ListCard
      title="Access list"
      loaded={{ ...loaded, data: list?.entries }}
      columns={columns}
      nameOf={(e) => e.account}
      add={grant}
      actionsOf={actionsOf}
    >
      <Empty icon={Shield} title="The access list has no entries" />
    </ListCard>
  );
}
