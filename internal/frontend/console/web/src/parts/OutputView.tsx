import { Terminal } from "lucide-preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { api, call, messageOf } from "../api/client";
import type { Line } from "../api/types";
import { Empty } from "../ui/Empty";
import { Notice } from "../ui/Notice";
import { clock, sleep } from "../ui/time";

const maxLines = 2000;
const pollMs = 1000;

/** Follows the output of a resource on one node. It scrolls along unless the user scrolled up. */
export function OutputView({ id, node }: { id: string; node: string }) {
  const [lines, setLines] = useState<(Line & { key: number })[]>();
  const [problem, setProblem] = useState<string>();
  const view = useRef<HTMLDivElement>(null);
  const atEnd = useRef(true);

  useEffect(() => {
    let [active, key] = [true, 0];
    async function poll() {
      for (let from: string | undefined; active;) {
        try {
          const params = { path: { id }, query: { node, from } };
          const page = await call(api.GET("/resources/{id}/output", { params }));
          const added = page.lines.map((line) => ({ ...line, key: key++ }));
          setLines((old) =>
            old && added.length === 0 ? old : [...(old ?? []), ...added].slice(-maxLines),
          );
          setProblem(page.problem);
          from = page.next;
          await sleep(page.more ? pollMs / 10 : pollMs);
        } catch (error) {
          setProblem(messageOf(error));
          await sleep(pollMs * 3);
        }
      }
    }
    void poll();
    return () => void (active = false);
  }, [id, node]);

  useLayoutEffect(() => {
    if (atEnd.current) view.current?.scrollTo(0, view.current.scrollHeight);
  }, [lines]);

  function onScroll({ currentTarget: e }: { currentTarget: HTMLElement }) {
    atEnd.current = e.scrollHeight - e.scrollTop - e.clientHeight < 8;
  }

  return (
    <>
      {problem && (
        <div class="load-error">
          <Notice tone="bad">{problem}</Notice>
        </div>
      )}
      {lines?.length === 0 && (
        <Empty icon={Terminal} title={`No output on ${node}`}>
          Lines appear here as the resource's programs write them.
        </Empty>
      )}
      {!!lines?.length && (
        <div
          ref={view}
          class="output"
          role="log"
          aria-label="Output"
          tabIndex={0}
          onScroll={onScroll}
        >
          {lines.map((line) => (
            <div key={line.key}>
              <time dateTime={line.time}>{clock(line.time)}</time>
              <span class="muted wide">{line.source}</span>
              <span>{line.text}</span>
            </div>
          ))}
        </div>
      )}
    </>
  );
}
