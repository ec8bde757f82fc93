import { KeyRound, Plus, Trash2, UserCheck, Users, UserX } from "lucide-preact";
import type { Action } from "../actions/action";
import type { Account } from "../api/types";
import {
  AddAccountDialog,
  DeleteAccountDialog,
  DisableAccountDialog,
  PasswordDialog,
  updateAccount,
} from "../dialogs/AccountDialogs";
import { openDialog } from "../state/dialog";
import { session } from "../state/session";
import { runTask } from "../state/tasks";
import type { Loaded } from "../state/useLoad";
import { Empty } from "../ui/Empty";
import { ListCard } from "../ui/ListCard";
import type { Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { accessNames } from "./accessNames";

const add: Action = {
  label: "Add account",
  icon: Plus,
  run: () => openDialog(<AddAccountDialog />),
};

function actionsOf({ name, disabled }: Account): Action[] {
  const own =
    name.toLowerCase() === session.value?.user.toLowerCase() ? "It is your own account" : undefined;
  const enable = () =>
    runTask({ title: `Enable ${name}`, request: () => updateAccount(name, { disabled: false }) });
  return [
    {
      label: "Set password",
      icon: KeyRound,
      run: () => openDialog(<PasswordDialog name={name} />),
    },
    disabled
      ? { label: "Enable", icon: UserCheck, run: enable }
      : {
          label: "Disable",
          icon: UserX,
          disabled: own,
          run: () => openDialog(<DisableAccountDialog name={name} />),
        },
    {
      label: "Delete",
      icon: Trash2,
      danger: true,
      disabled: own,
      run: () => openDialog(<DeleteAccountDialog name={name} />),
    },
  ];
}

const columns: Column<Account>[] = [
  {
    title: "Name",
    cell: (a) => (
      <>
        <strong>{a.name}</strong> {a.disabled && <Tag tone="warn">Disabled</Tag>}
      </>
    ),
  },
  { title: "Access", cell: (a) => accessNames[a.access] },
];

export function AccountsCard({ loaded }: { loaded: Loaded<Account[]> }) {
  return (
    <ListCard
      title="Accounts"
      loaded={loaded}
      columns={columns}
      nameOf={(a) => a.name}
      add={add}
      actionsOf={actionsOf}
    >
      <Empty icon={Users} title="The cluster holds no accounts">
        Accounts of a domain or of a single node are not listed here.
      </Empty>
    </ListCard>
  );
}
