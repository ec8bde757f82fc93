import { ArrowRightLeft, Pencil, Play, Plus, Square, Trash2 } from "lucide-preact";
import { api, byId, call } from "../api/client";
import type { Clone, CloneInstance, Schemas } from "../api/types";
import { ConfirmDialog } from "../dialogs/ConfirmDialog";
import { CreateCloneDialog } from "../dialogs/CreateCloneDialog";
import { EditCloneDialog } from "../dialogs/EditCloneDialog";
import { ForecastDialog } from "../dialogs/ForecastDialog";
import { change } from "../state/change";
import { groups } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { go, href, route } from "../state/route";
import { runTask } from "../state/tasks";
import { allowed, type Action } from "./action";
import { moveGroup } from "./groups";
import { cloneReaches } from "./progress";

export const createClone: Action = {
  label: "New clone",
  icon: Plus,
  run: () => openDialog(<CreateCloneDialog />),
};

const predict = (name: string, action: Schemas["CloneWhatIf"]["action"]) => () =>
  call(api.POST("/clones/{id}/whatif", { ...byId(name), body: { action } }));

function confirmDelete(name: string) {
  async function remove() {
    const params = { path: { id: name }, query: { force: true } };
    await change(api.DELETE("/clones/{id}", { params }));
    if (route.value.page === "clones") go(href("clones"));
  }
  openDialog(
    <ConfirmDialog
      title={`Delete ${name}`}
      confirm="Delete"
      danger
      final
      predict={predict(name, "delete")}
      onSubmit={remove}
    >
      <p>The clone is stopped, and then deleted with its instances. You cannot undo this.</p>
    </ConfirmDialog>,
  );
}

export function cloneActions({ name, wanted, instances }: Clone) {
  const request = (verb: "online" | "offline") =>
    void runTask({
      title: verb === "online" ? `Bring ${name} online` : `Take ${name} offline`,
      link: href("clones"),
      request: () => call(api.POST(`/clones/{id}/${verb}`, byId(name))),
      check: cloneReaches(name, verb),
    });
  const confirmOffline = () =>
    openDialog(
      <ConfirmDialog
        title={`Take ${name} offline`}
        confirm="Take offline"
        danger
        predict={predict(name, "offline")}
        onSubmit={() => request("offline")}
      />,
    );
  const healthy = wanted && instances.every((i) => i.state !== "Failed");
  return allowed([
    !healthy && { label: "Bring online", icon: Play, main: true, run: () => request("online") },
    wanted && { label: "Take offline", icon: Square, main: true, run: confirmOffline },
    {
      label: "Edit",
      icon: Pencil,
      main: true,
      run: () => openDialog(<EditCloneDialog name={name} />),
    },
    { label: "Delete", icon: Trash2, danger: true, run: () => confirmDelete(name) },
  ]);
}

/** Returns why an instance cannot become the primary now, if it cannot. */
function obstacleOf({ state, available, score, copy, behind }: CloneInstance) {
  if (state !== "Online") return "It is not online";
  if (!available) return "Its node is not available";
  if (copy && behind) return `Its copy is ${copy.state}`;
  if (score === undefined) return "It has no promotion score";
  if (score < 0) return "Its score forbids promotion";
}

/** Returns an action for each primary role, which moves it to the instance. */
export function switchoverActions(clone: Clone, instance: CloneInstance) {
  const { node, promoted } = instance;
  if (promoted) return [];
  const actions = clone.roles.map((role) => {
    const group = groups.named(role.group);
    if (!group) return false;
    const disabled =
      obstacleOf(instance) ??
      (group.owner === node ? "The role is already on its node" : undefined);
    const label = clone.roles.length > 1 ? `Switch over from ${role.node}` : "Make primary";
    const run = () =>
      openDialog(
        <ForecastDialog
          title={`Switch ${clone.name} over to ${node}`}
          confirm="Switch over"
          event={{ event: "move", group: group.id, node }}
          onConfirm={() => moveGroup(group, node)}
        >
          <p>The primary on {role.node} is demoted first, so its clients are interrupted.</p>
        </ForecastDialog>,
      );
    return { label, icon: ArrowRightLeft, run, disabled };
  });
  return allowed(actions);
}
