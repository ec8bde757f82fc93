import { nodeDrains } from "../actions/progress";
import { api, byId, call } from "../api/client";
import type { Node } from "../api/types";
import { href } from "../state/route";
import { runTask } from "../state/tasks";
import { ForecastDialog } from "./ForecastDialog";

export function DrainDialog({ node: { id, name } }: { node: Node }) {
  const title = `Drain ${name}`;
  const drain = () =>
    runTask({
      title,
      link: href("timeline") + "?show=all",
      request: () => call(api.POST("/nodes/{id}/drain", { ...byId(id), body: {} })),
      check: nodeDrains(id, name),
    });
  return (
    <ForecastDialog
      title={title}
      confirm="Drain"
      event={{ event: "drain", node: name }}
      onConfirm={drain}
    >
      <p>The node's groups move to other nodes. It gets no groups until you resume it.</p>
    </ForecastDialog>
  );
}
