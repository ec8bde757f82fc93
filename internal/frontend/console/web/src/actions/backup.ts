import { Download } from "lucide-preact";
import { api, call } from "../api/client";
import { revision } from "../state/cluster";
import { runTask } from "../state/tasks";
import { download } from "../ui/download";
import type { Action } from "./action";

async function saveBackup() {
  const request = api.POST("/backup", { parseAs: "blob" });
  const archive = await call(request);
  const disposition = (await request).response.headers.get("Content-Disposition") ?? "";
  download(/filename="?([^";]+)/.exec(disposition)?.[1] ?? "cluster.clusbak", archive);
  revision.value++; // the time of the last backup has changed
}

export const backUp: Action = {
  label: "Download backup",
  icon: Download,
  run: () => runTask({ title: "Back up the cluster", request: saveBackup }),
};
