import { useEffect, useState } from "preact/hooks";
import { api, call, messageOf } from "../api/client";
import type { Line } from "../api/types";
import { sleep } from "../ui/time";

export interface NodeLine extends Line {
  node: string;
  key: number;
  /** The time in milliseconds. It never decreases among the lines of one node. */
  order: number;
}

const maxLines = 2000;
const pollMs = 1000;

/** Follows the output of a resource on some nodes, merged by time. The problems are by node. */
export function useOutput(id: string, nodes: string[]) {
  const [lines, setLines] = useState<NodeLine[]>();
  const [problems, setProblems] = useState<Record<string, string | undefined>>({});

  useEffect(() => {
    let [active, key] = [true, 0];
    // A large cluster gets no more requests than one of four nodes.
    const pauseMs = pollMs * Math.max(1, nodes.length / 4);
    const note = (node: string, problem?: string) =>
      setProblems((old) => (!active || old[node] === problem ? old : { ...old, [node]: problem }));
    const merge = (added: NodeLine[]) =>
      setLines((old) =>
        old && added.length === 0
          ? old
          : [...(old ?? []), ...added].sort((a, b) => a.order - b.order).slice(-maxLines),
      );

    async function poll(node: string) {
      for (let from: string | undefined, order = 0; active;) {
        try {
          const params = { path: { id }, query: { node, from } };
          const page = await call(api.GET("/resources/{id}/output", { params }));
          if (!active) return;
          merge(
            page.lines.map((line) => {
              order = Math.max(order, Date.parse(line.time));
              return { ...line, node, order, key: key++ };
            }),
          );
          note(node, page.problem);
          from = page.next;
          await sleep(page.more ? pollMs / 10 : pauseMs);
        } catch (error) {
          note(node, messageOf(error));
          await sleep(pauseMs * 3);
        }
      }
    }
    setLines(undefined);
    setProblems({});
    nodes.forEach(poll);
    return () => void (active = false);
  }, [id, nodes.join()]);

  return { lines, problems };
}
