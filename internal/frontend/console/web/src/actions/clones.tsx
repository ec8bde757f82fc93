import { ArrowRightLeft, Play, Square } from "lucide-preact";
import { api, byId, call } from "../api/client";
import type { Clone } from "../api/types";
import { ForecastDialog } from "../dialogs/ForecastDialog";
import { groups } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { href } from "../state/route";
import { runTask } from "../state/tasks";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { allowed } from "./action";
import { moveGroup } from "./groups";
import { cloneReaches } from "./progress";

export function cloneActions({ name, wanted, instances, roles }: Clone) {
  const request = (verb: "online" | "offline") =>
    void runTask({
      title: verb === "online" ? `Bring ${name} online` : `Take ${name} offline`,
      link: href("clones"),
      request: () => call(api.POST(`/clones/{id}/${verb}`, byId(name))),
      check: cloneReaches(name, verb === "online" ? "Online" : "Offline"),
    });
  const confirmOffline = () =>
    openDialog(
      <FormDialog
        title={`Take ${name} offline`}
        confirm="Take offline"
        danger
        onSubmit={() => request("offline")}
      >
        <Notice tone="warn">
          These groups stop: {[...roles, ...instances].map((part) => part.group).join(", ")}.
        </Notice>
      </FormDialog>,
    );
  const healthy = wanted && instances.every((i) => i.state !== "Failed");
  return allowed([
    !healthy && { label: "Bring online", icon: Play, main: true, run: () => request("online") },
    wanted && { label: "Take offline", icon: Square, main: true, run: confirmOffline },
  ]);
}

/** Returns an action for each primary role that could move to the instance. */
export function switchoverActions(clone: Clone, instance: Clone["instances"][number]) {
  const { node, state, available, promoted, score = -1 } = instance;
  if (state !== "Online" || !available || promoted || score < 0) return [];
  const actions = clone.roles.map((role) => {
    const group = groups.named(role.group);
    if (!group || group.owner === node) return false;
    const label = clone.roles.length > 1 ? `Switch over from ${role.node}` : "Make it the primary";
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
    return { label, icon: ArrowRightLeft, run };
  });
  return allowed(actions);
}
