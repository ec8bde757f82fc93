import { CircleX } from "lucide-preact";
import { api, byId, call } from "../api/client";
import type { Group, Migration } from "../api/types";
import { href } from "../state/route";
import { runTask } from "../state/tasks";
import type { Action } from "./action";
import { migrationEnds } from "./progress";

const cancellable: Migration["phase"][] = ["waiting", "checking", "sending"];

/** Returns the action that cancels the migration of a group, or false if it has none. */
export function cancelMigration({ id, name, migration }: Group): Action | false {
  if (!migration?.to) return false; // a save cannot be cancelled
  return {
    label: "Cancel migration",
    icon: CircleX,
    disabled: cancellable.includes(migration.phase) ? undefined : "The migration is about to end.",
    run: () =>
      runTask({
        title: `Cancel the migration of ${name}`,
        link: href("groups", id),
        request: () => call(api.POST("/groups/{id}/cancel", byId(id))),
        check: migrationEnds(id, migration.from),
      }),
  };
}
