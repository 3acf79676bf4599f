// Chooses for each node the side on which its name and role stand: one where they touch no other node or
// label, and where the fewest links pass. It also finds the largest scale at which all of them fit.

import type { Topology } from '../../../../timeline/program-events.ts';
import { crowd, type Layout, layoutOf, type Point, type Size } from './layout.ts';

export type LabelSide = 'below' | 'above' | 'right' | 'left';
type Box = Point & Size;
type Line = readonly [Point, Point];

export interface Picture {
  readonly layout: Layout;
  readonly labels: ReadonlyMap<string, LabelSide>;
  /** The size of the picture, in layout units. */
  readonly size: Size;
  /** Pixels for each unit. */
  readonly scale: number;
}

export interface Scene {
  readonly nodes: readonly string[];
  readonly cuts: readonly (readonly [string, string])[];
  readonly topology: Topology | null;
  /** The size of the picture, in pixels. */
  readonly size: Size;
  /** The width of the widest label. */
  readonly labelWidth: number;
}

const sides: readonly LabelSide[] = ['below', 'above', 'right', 'left'];
const scales = [1, 0.9, 0.8, 0.72, 0.65, 0.58];
/** The distance from the center of a node to its label. */
const distance = 36;
const labelHeight = 33;
/** The cost of a label that overlaps something, which is worse than crossing any number of links. */
const collisionCost = 1000;

export function pictureOf(scene: Scene): Picture {
  const { nodes, cuts, topology } = scene;
  const at = (scale: number): Omit<Picture, 'labels'> => {
    const size = { width: scene.size.width / scale, height: scene.size.height / scale };
    return { layout: layoutOf(nodes, cuts, { ...size, scale }, topology), size, scale };
  };
  // The nodes of a large cluster have short labels or none.
  if (nodes.length > crowd) return { ...at((crowd / nodes.length) ** 0.7), labels: new Map() };
  const candidates = scales.map((scale) => {
    const picture = at(scale);
    return { ...picture, ...placeLabels(picture, scene) };
  });
  return candidates.reduce((best, each) => (each.collisions < best.collisions ? each : best));
}

/** Returns a label's box, relative to the center of its node. */
export function labelBox(side: LabelSide, width: number): Box {
  const x = { right: distance + 2, left: -distance - 2 - width }[side as string] ?? -width / 2;
  const y = { below: distance, above: -distance - labelHeight }[side as string] ?? -labelHeight / 2;
  return { x, y, width, height: labelHeight };
}

function placeLabels({ layout, size }: Omit<Picture, 'labels'>, { topology, labelWidth }: Scene) {
  const places = [...layout.places];
  const links = places.flatMap(([from, a], at) =>
    places
      .slice(at + 1)
      .filter(([to]) => topology?.neighbors[from]?.includes(to) ?? true)
      .map(([, b]): Line => [a, b]),
  );
  const discs = places.map(([, { x, y }]) => ({ x: x - 33, y: y - 33, width: 66, height: 66 }));
  const taken: Box[] = [...discs];
  const labels = new Map<string, LabelSide>();
  let collisions = discs.filter((a) => discs.some((b) => a !== b && overlap(a, b))).length;
  for (const [node, place] of places) {
    const room = layout.sides.find(({ nodes }) => nodes.includes(node))?.room;
    const options = sides.map((side) => {
      const { x, y, ...extent } = labelBox(side, labelWidth);
      const box = { x: place.x + x, y: place.y + y, ...extent };
      const isOutside = !contains(room ?? { x: 0, y: 0, ...size }, box);
      const hits = taken.filter((other) => overlap(box, other)).length + Number(isOutside);
      const crossings = links.filter((line) => crosses(line, box)).length;
      return { side, box, hits, cost: hits * collisionCost + crossings };
    });
    const best = options.reduce((one, other) => (other.cost < one.cost ? other : one));
    labels.set(node, best.side);
    taken.push(best.box);
    collisions += best.hits;
  }
  return { labels, collisions };
}

function overlap(a: Box, b: Box): boolean {
  return a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
}

function contains(outer: Box, { x, y, width, height }: Box): boolean {
  const fitsAcross = x >= outer.x && x + width <= outer.x + outer.width;
  return fitsAcross && y >= outer.y && y + height <= outer.y + outer.height;
}

/** Does the line cross the box? It clips the line to the box, first by x and then by y. */
function crosses([a, b]: Line, box: Box): boolean {
  let from = 0;
  let to = 1;
  for (const [axis, length] of [
    ['x', box.width],
    ['y', box.height],
  ] as const) {
    const span = b[axis] - a[axis] || Number.MIN_VALUE;
    const shares = [box[axis], box[axis] + length].map((edge) => (edge - a[axis]) / span);
    from = Math.max(from, Math.min(...shares));
    to = Math.min(to, Math.max(...shares));
  }
  return from < to;
}
