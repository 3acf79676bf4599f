// Where the nodes of a broadcast workload stand: in the grid, the line or the tree that they were given.

import type { Topology } from '../../../../timeline/program-events.ts';

/** Both coordinates are shares of the picture, from 0 to 1. */
type Places = ReadonlyMap<string, { readonly x: number; readonly y: number }>;

/** The most nodes in one row of a line topology. The line continues backwards in the next row. */
const lineLengthMax = 7;

export function placesIn({ shape, neighbors }: Topology): Places {
  const nodes = Object.keys(neighbors);
  if (shape === 'tree') return inTree(nodes[0] ?? '', neighbors);
  const width =
    shape === 'grid' ? Math.ceil(Math.sqrt(nodes.length)) : Math.min(nodes.length, lineLengthMax);
  const height = Math.ceil(nodes.length / width);
  return new Map(
    nodes.map((node, at) => {
      const row = Math.floor(at / width);
      const column = at % width;
      const x = shape === 'line' && row % 2 === 1 ? width - 1 - column : column;
      return [node, { x: shareOf(x, width), y: shareOf(row, height) }];
    }),
  );
}

/** The leaves stand evenly from left to right, and every other node above the middle of its children. */
function inTree(root: string, neighbors: Topology['neighbors']): Places {
  const found = new Map<string, { readonly x: number; readonly depth: number }>();
  let leaves = 0;
  let depths = 0;
  const place = (node: string, parent: string | null, depth: number): number => {
    const children = (neighbors[node] ?? []).filter((each) => each !== parent);
    const xs = children.map((child) => place(child, node, depth + 1));
    const x = xs.length === 0 ? leaves++ : (Math.min(...xs) + Math.max(...xs)) / 2;
    depths = Math.max(depths, depth + 1);
    found.set(node, { x, depth });
    return x;
  };
  place(root, null, 0);
  return new Map(
    [...found].map(([node, { x, depth }]) => [
      node,
      { x: shareOf(x, leaves), y: shareOf(depth, depths) },
    ]),
  );
}

function shareOf(position: number, positions: number): number {
  return positions === 1 ? 0.5 : position / (positions - 1);
}
