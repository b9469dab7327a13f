/** Places the nodes of a map in their columns. */
import { Graph, type GraphLabel, graphlib, layout, type NodeLabel } from '@dagrejs/dagre';
import type { MapNodeRow } from '@rollcall/protocol/internal/map';

export const NODE_HEIGHT = 80;
const NODE_GAP = 12;

export interface Layout {
  /** The vertical center of each node, in pixels. */
  readonly centers: ReadonlyMap<string, number>;
  readonly secretCenter: number;
  readonly height: number;
}

type Node = Pick<MapNodeRow, 'id' | 'column' | 'calls'>;

/** Nothing moves unless a node comes or goes. Even then, the nodes of `before` keep their order. */
export function layOut(nodes: readonly Node[], before?: Layout): Layout {
  if (before?.centers.size === nodes.length && nodes.every(({ id }) => before.centers.has(id))) return before;
  const proposed = propose(nodes);
  const columns = [...Map.groupBy(nodes, ({ column }) => column).values()];
  const step = NODE_HEIGHT + NODE_GAP;
  const height = Math.max(2, ...columns.map(({ length }) => length)) * step - NODE_GAP;
  const centers = new Map<string, number>();
  for (const column of columns) {
    const ids = sortBy(
      column.map(({ id }) => id),
      proposed,
    );
    const known = sortBy(
      ids.filter((id) => before?.centers.has(id)),
      before?.centers,
    );
    // Dagre leaves gaps to straighten edges. Without them, the map is only as tall as its longest column.
    const top = (height - (ids.length - 1) * step) / 2;
    for (const [at, id] of ids.entries())
      centers.set((before?.centers.has(id) && known.shift()) || id, top + at * step);
  }
  return { centers, secretCenter: height / 2, height };
}

/** Heights at which few calls cross. Dagre uses ids as the keys of plain objects, so it gets only numbers. */
function propose(nodes: readonly Node[]): ReadonlyMap<string, number> {
  const linked = nodes.filter(({ column }) => column !== 'places');
  const numbers = new Map(linked.map(({ id }, at) => [id, String(at)]));
  const graph = new Graph<GraphLabel, NodeLabel, object>().setGraph({ rankdir: 'LR' }).setDefaultEdgeLabel(() => ({}));
  for (const number of numbers.values()) graph.setNode(number, { width: 1, height: NODE_HEIGHT });
  for (const [at, { calls }] of linked.entries())
    for (const target of calls.flatMap((id) => numbers.get(id) ?? [])) graph.setEdge(String(at), target);
  layout(graph);
  // Dagre can interleave parts that share no call, so each part goes below the previous one.
  const parts: readonly string[][] = graphlib.alg.components(graph);
  const topOf = (number: string): number =>
    parts.findIndex((part) => part.includes(number)) * (graph.graph().height ?? 0);
  return new Map([...numbers].map(([id, number]) => [id, topOf(number) + (graph.node(number).y ?? 0)]));
}

function sortBy(ids: readonly string[], heights: ReadonlyMap<string, number> | undefined): string[] {
  return ids.toSorted((a, b) => (heights?.get(a) ?? 0) - (heights?.get(b) ?? 0));
}
