import { FlaskConical, LogOut, Pause, Play, Plus, Trash2 } from "lucide-preact";
import { api, byId, call } from "../api/client";
import type { Node } from "../api/types";
import { DrainDialog } from "../dialogs/DrainDialog";
import { EvictDialog } from "../dialogs/EvictDialog";
import { ForecastDialog } from "../dialogs/ForecastDialog";
import { JoinDialog } from "../dialogs/JoinDialog";
import { ResumeDialog } from "../dialogs/ResumeDialog";
import { groupsOn } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { runTask } from "../state/tasks";
import { allowed, type Action } from "./action";

export const addNode: Action = {
  label: "Add node",
  icon: Plus,
  run: () => openDialog(<JoinDialog />),
};

export const resumeNode = (n: Node): Action => ({
  label: "Resume",
  icon: Play,
  main: true,
  run: () => openDialog(<ResumeDialog node={n} />),
});

export const simulateFailure = (node: string): Action => ({
  label: "What if it fails?",
  icon: FlaskConical,
  main: true,
  reads: true,
  run: () =>
    openDialog(
      <ForecastDialog title={`What if ${node} fails?`} event={{ event: "node-down", node }}>
        <p>This is a simulation with the cluster's own rules. It changes nothing.</p>
      </ForecastDialog>,
    ),
});

export function nodeActions(n: Node) {
  const pause = () =>
    runTask({
      title: `Pause ${n.name}`,
      request: () => call(api.POST("/nodes/{id}/pause", byId(n.id))),
    });
  const pausedWithGroups = n.state === "Paused" && groupsOn(n.name).length > 0;
  return allowed([
    n.state === "Paused" && resumeNode(n),
    (n.state === "Up" || (pausedWithGroups && n.drain !== "InProgress")) && {
      label: "Drain",
      icon: LogOut,
      main: true,
      run: () => openDialog(<DrainDialog node={n} />),
    },
    (n.state === "Up" || n.state === "Paused") && simulateFailure(n.name),
    n.state === "Up" && { label: "Pause without moving groups", icon: Pause, run: pause },
    { label: "Evict", icon: Trash2, danger: true, run: () => openDialog(<EvictDialog node={n} />) },
  ]);
}
