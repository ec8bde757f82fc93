import { Download } from "lucide-preact";
import { api, call } from "../api/client";
import { revision } from "../state/cluster";
import { runTask } from "../state/tasks";
import type { Action } from "./action";

/** Lets the browser start reading the file before its address is revoked. */
const keepFileMs = 60_000;

async function download() {
  const request = api.POST("/backup", { parseAs: "blob" });
  const archive = await call(request);
  const disposition = (await request).response.headers.get("Content-Disposition") ?? "";
  const link = document.createElement("a");
  link.href = URL.createObjectURL(archive);
  link.download = /filename="?([^";]+)/.exec(disposition)?.[1] ?? "cluster.clusbak";
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), keepFileMs);
  revision.value++; // the time of the last backup has changed
}

export const backUp: Action = {
  label: "Download backup",
  icon: Download,
  run: () => runTask({ title: "Back up the cluster", request: download }),
};
