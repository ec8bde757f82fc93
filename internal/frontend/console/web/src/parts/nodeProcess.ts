import { useEffect } from "preact/hooks";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import { nodes } from "../state/cluster";
import { useLoad } from "../state/useLoad";
import { count } from "../ui/text";
import { duration, now } from "../ui/time";

/** Each request asks all nodes, so only the clock and a change of their states cause one. */
export function useNodeProcesses() {
  const loaded = useLoad("processes", () => call(api.GET("/node-processes")), { once: true });
  const states = nodes.all.map((n) => n.state).join();
  useEffect(() => void (document.hidden || loaded.reload()), [now.value, states]);
  return loaded;
}

/** Returns the version, uptime and load of a node as text, if the node has answered. */
export function processOf(all: Schemas["NodeProcesses"] | undefined, node: string) {
  const p = all?.nodes.find((n) => n.node === node);
  return (
    p && {
      Version: p.version,
      Uptime: duration(Math.round(p.uptimeSeconds)),
      Load: `${p.load.toFixed(2)} on ${count(p.cpus, "CPU")}`,
    }
  );
}
