import { signal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { Resource } from "../api/types";
import { resources } from "../state/cluster";
import { href } from "../state/route";
import { Status } from "../ui/Status";
import { toneOf } from "../ui/tone";
import { box, layOut } from "./graphLayout";
import { TypeIcon } from "./TypeIcon";

/** A larger graph is too slow to lay out, and too large to read. */
const maxResources = 100;
const maxEdges = 300;

const phone = matchMedia("(max-width: 760px)");
const vertical = signal(phone.matches);
phone.addEventListener("change", () => (vertical.value = phone.matches));

const px = (n: number) => `${n}px`;

/** The resources of a group in the order in which they start. The layout ignores their states. */
export function DependencyGraph({ members }: { members: Resource[] }) {
  const edgeCount = members.flatMap((r) => r.dependencies.flat()).length;
  const tooLarge = members.length > maxResources || edgeCount > maxEdges;
  const shape = JSON.stringify(members.map((r) => [r.id, r.dependencies]));
  const graph = useMemo(
    () => (tooLarge ? undefined : layOut(members, vertical.value)),
    [shape, vertical.value],
  );
  if (!graph) return <p class="loading">The group is too large to draw. See the table below.</p>;

  const scale = vertical.value ? Math.max(0.7, Math.min(1, (innerWidth - 56) / graph.width)) : 1;
  return (
    <div class="graph">
      <div style={{ width: px(graph.width), height: px(graph.height), zoom: String(scale) }}>
        <svg class="edges" width={graph.width} height={graph.height} aria-hidden>
          <marker
            id="arrow"
            viewBox="0 0 8 8"
            refX="8"
            refY="4"
            markerWidth="6"
            markerHeight="6"
            orient={vertical.value ? "90" : "0"}
          >
            <path d="M0,0 8,4 0,8z" />
          </marker>
          {graph.edges.map(({ from, to, path, alternative }) => (
            <path
              key={from + to}
              d={path}
              class={`edge ${resources.get(from)?.state === "Failed" ? "bad" : ""}`}
              stroke-dasharray={alternative ? "5 4" : undefined}
              marker-end="url(#arrow)"
            />
          ))}
        </svg>
        {members.map((r) => {
          const { x = 0, y = 0 } = graph.corners.get(r.id) ?? {};
          return (
            <a
              key={r.id}
              class={`vertex ${toneOf(r.state)}`}
              href={href("resources", r.id)}
              title={`${r.name} (${r.type})`}
              style={{ left: px(x), top: px(y), width: px(box.width), height: px(box.height) }}
            >
              <TypeIcon type={r.type} />
              <strong class="clip">{r.name}</strong>
              <small class="clip">{r.type}</small>
              <Status state={r.state} />
            </a>
          );
        })}
      </div>
    </div>
  );
}
