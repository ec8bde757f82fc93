import { useLayoutEffect, useRef } from "preact/hooks";
import { clock } from "../ui/time";
import type { NodeLine } from "./useOutput";

/** Lines of output. It scrolls along unless the user scrolled up. */
export function OutputView({ lines }: { lines: NodeLine[] }) {
  const view = useRef<HTMLDivElement>(null);
  const atEnd = useRef(true);

  useLayoutEffect(() => {
    if (atEnd.current) view.current?.scrollTo(0, view.current.scrollHeight);
  }, [lines]);

  function onScroll({ currentTarget: e }: { currentTarget: HTMLElement }) {
    atEnd.current = e.scrollHeight - e.scrollTop - e.clientHeight < 8;
  }

  return (
    <div ref={view} class="output" role="log" aria-label="Output" tabIndex={0} onScroll={onScroll}>
      {lines.map((line) => (
        <div key={line.key}>
          <time dateTime={line.time}>{clock(line.time)}</time>
          <span class="muted">{line.node}</span>
          <span class="muted wide">{line.source}</span>
          <span>{line.text}</span>
        </div>
      ))}
    </div>
  );
}
