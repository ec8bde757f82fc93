import { KeyRound, Plus, Trash2, Users } from "lucide-preact";
import type { Action } from "../actions/action";
import { api, byId, call } from "../api/client";
import type { Resource, Schemas } from "../api/types";
import {
  AddUserDialog,
  RemoveUserDialog,
  UserPasswordDialog,
} from "../dialogs/FileServerUserDialogs";
import { groups, resources } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { ListCard } from "../ui/ListCard";
import { Notice } from "../ui/Notice";
import type { Column } from "../ui/Table";

type User = Schemas["FileServer"]["users"][number];

const columns: Column<User>[] = [
  { title: "Name", cell: (u) => <strong>{u.name}</strong> },
  { title: "UID", cell: (u) => u.uid },
];

/** Returns the File Server resources of a group, which is given by its name or ID. */
export const fileServersOf = (group: string) =>
  resources.each(groups.find(group)?.resources ?? []).filter((r) => r.type === "File Server");

/** Each load runs a program on the server's node, so events cause none. */
function UserList({ server, title }: { server: string; title: string }) {
  const load = () => call(api.GET("/fileservers/{id}", byId(server)));
  const loaded = useLoad(server, load, { once: true });
  const target = { server, reload: loaded.reload };
  const add: Action = {
    label: "Add user",
    icon: Plus,
    run: () => openDialog(<AddUserDialog target={target} />),
  };
  const actionsOf = ({ name }: User): Action[] => [
    {
      label: "Set password",
      icon: KeyRound,
      run: () => openDialog(<UserPasswordDialog target={target} user={name} />),
    },
    {
      label: "Remove",
      icon: Trash2,
      danger: true,
      run: () => openDialog(<RemoveUserDialog target={target} user={name} />),
    },
  ];
  const { users, domain, note } = loaded.data ?? {};
  return (
    <>
      {domain && <Notice tone="idle">The server also admits the users of {domain}.</Notice>}
      {note && <Notice tone="idle">{note}</Notice>}
      <ListCard
        title={title}
        loaded={{ ...loaded, data: users }}
        columns={columns}
        nameOf={(u) => u.name}
        add={add}
        actionsOf={actionsOf}
      >
        <Empty icon={Users} title="The file server has no users of its own">
          Each user that you add may write to its shares.
        </Empty>
      </ListCard>
    </>
  );
}

function usersOf(server: Resource, title: string) {
  if (mayChange.value && server.state === "Online") {
    return <UserList key={server.id} server={server.name} title={title} />;
  }
  return (
    <Card key={server.id} title={title}>
      <p class="muted">
        {mayChange.value
          ? "The server keeps its users on its disk. They are shown while it is online."
          : "Reading the users needs full access."}
      </p>
    </Card>
  );
}

/** The users of a group's file server. It renders nothing if the group has none. */
export function FileServerUsers({ group }: { group: string }) {
  const servers = fileServersOf(group);
  return <>{servers.map((s) => usersOf(s, servers.length > 1 ? `Users of ${s.name}` : "Users"))}</>;
}
