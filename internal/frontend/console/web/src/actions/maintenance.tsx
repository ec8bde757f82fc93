import { Wrench } from "lucide-preact";
import { api, byId, call } from "../api/client";
import { openDialog } from "../state/dialog";
import { runTask } from "../state/tasks";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import type { Action } from "./action";

type Subject = { class: "cluster" } | { class: "groups" | "resources"; id: string };

function set(subject: Subject, enabled: boolean) {
  const body = { enabled };
  return subject.class === "cluster"
    ? call(api.PUT("/cluster/maintenance", { body }))
    : call(api.PUT(`/${subject.class}/{id}/maintenance`, { ...byId(subject.id), body }));
}

/** Returns the action that ends the mode if it is on, and otherwise the one that starts it. */
export function maintenanceAction(subject: Subject, name: string, on: boolean): Action {
  const end = () =>
    runTask({ title: `End maintenance of ${name}`, request: () => set(subject, false) });
  const start = () =>
    openDialog(
      <FormDialog
        title={`Start maintenance of ${name}`}
        confirm="Start maintenance"
        onSubmit={() => set(subject, true)}
      >
        <p>
          Nothing stops now. The cluster no longer checks or restarts{" "}
          {subject.class === "resources" ? "the resource" : "its resources"}, so you can work by
          hand. The mode lasts until you end it.
        </p>
        <Notice tone="warn">
          There is no failover in this mode. If a node is lost, an affected group is not started
          elsewhere.
        </Notice>
      </FormDialog>,
    );
  return on
    ? { label: "End maintenance", icon: Wrench, main: true, run: end }
    : { label: "Start maintenance", icon: Wrench, run: start };
}
