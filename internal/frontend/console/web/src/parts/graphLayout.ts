import { Graph, layout } from "@dagrejs/dagre";
import type { Resource } from "../api/types";

export const box = { width: 216, height: 72 };

interface Point {
  x: number;
  y: number;
}

export interface Layout {
  width: number;
  height: number;
  /** The top left corner of each resource. */
  corners: Map<string, Point>;
  /** An edge leads from a provider to its dependent, which is the order in which they start. */
  edges: { from: string; to: string; alternative: boolean; path: string }[];
}

/** Places the resources from left to right, or from top to bottom. */
export function layOut(members: Resource[], vertical: boolean): Layout {
  const graph = new Graph();
  const rankdir = vertical ? "TB" : "LR";
  graph.setGraph({ rankdir, nodesep: 18, ranksep: vertical ? 44 : 64, marginx: 4, marginy: 4 });
  for (const r of members) graph.setNode(r.id, { ...box });
  for (const r of members) {
    for (const ids of r.dependencies) {
      for (const id of ids.filter((id) => graph.hasNode(id))) {
        graph.setEdge(id, r.id, { alternative: ids.length > 1 });
      }
    }
  }
  layout(graph);

  const [dx, dy] = vertical ? [0, box.height / 2] : [box.width / 2, 0];
  const edges = graph.edges().map(({ v, w }) => {
    const [from, to, edge] = [graph.node(v), graph.node(w), graph.edge(v, w)];
    // Only an edge that passes other boxes needs the points between its ends.
    const between: Point[] = edge.points.slice(2, -2).filter((_: Point, i: number) => i % 2 === 0);
    const points = [
      { x: from.x + dx, y: from.y + dy },
      ...between.flatMap((p) => [
        { x: p.x - dx, y: p.y - dy },
        { x: p.x + dx, y: p.y + dy },
      ]),
      { x: to.x - dx, y: to.y - dy },
    ];
    return { from: v, to: w, alternative: edge.alternative, path: curve(points, vertical) };
  });
  const corners = new Map<string, Point>();
  for (const { id } of members) {
    const { x, y } = graph.node(id);
    corners.set(id, { x: x - box.width / 2, y: y - box.height / 2 });
  }
  const { width, height } = graph.graph();
  return { width, height, corners, edges };
}

/** Returns an SVG path that passes through each point in the direction of the layout. */
function curve(points: Point[], vertical: boolean) {
  return points
    .map(({ x, y }, i) => {
      const p = points[i - 1];
      if (!p) return `M${x},${y}`;
      const [mx, my] = [(p.x + x) / 2, (p.y + y) / 2];
      return vertical ? `C${p.x},${my} ${x},${my} ${x},${y}` : `C${mx},${p.y} ${mx},${y} ${x},${y}`;
    })
    .join("");
}
