// Where the nodes stand: on a ring, or, while a split separates them, on one ring for each side. Nodes that
// were given a topology keep their places in it. With zones, the ring consists of a frame for each zone.
//
// Each node has a cell for its circle and its label, and cells never overlap. If they do not fit, the layout
// uses smaller cells, then rows instead of rings, and finally a larger picture that scrolls.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import type { Topology } from '../../../../timeline/program-events.ts';
import { placesIn } from './topology.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

type Link = readonly [from: string, to: string];
type Box = Point & Size;

export interface Scene {
  readonly nodes: readonly string[];
  readonly cuts: readonly Link[];
  readonly topology: Topology | null;
  /** The zone of each node, in the order of `nodes`. It is empty for a node without a zone. */
  readonly zones?: readonly string[];
  /** The visible area, in pixels. */
  readonly size: Size;
}

/** Nodes that can reach each other. */
interface Side {
  readonly nodes: readonly string[];
  readonly box: Box;
}

/** The nodes of one zone on one side. */
interface Zone extends Side {
  readonly name: string;
}

/** The room for one node. It does not depend on roles, so that nodes do not move during an election. */
export interface Cell extends Size {
  readonly kind: 'large' | 'medium' | 'small';
  readonly radius: number;
  /** The average width of a letter in the node's name. It depends on the font sizes in cluster.css. */
  readonly letterWidth: number;
}

export interface Layout {
  /** The centers of the nodes' circles. */
  readonly places: ReadonlyMap<string, Point>;
  /** The nodes whose label is above the circle, because their links lead downward. */
  readonly labeledAbove: ReadonlySet<string>;
  readonly sides: readonly Side[];
  readonly zones: readonly Zone[];
  readonly cell: Cell;
  readonly size: Size;
}

/** Returns the position of one of `count` nodes, in any unit. The shape is then scaled to its room. */
type Shape = (at: number, count: number, columnsMax: number) => Point;

/** One attempt to fit the nodes: the size of their cells, and the shapes to try. */
interface Choice {
  readonly cell: Cell;
  readonly shapes: readonly Shape[];
}

/** The room for a node or a zone. `spacing` limits how much each one adds to the size of the shape. */
type Slot = Size & { readonly spacing?: number };
type Center = Point & { readonly isLabeledAbove: boolean };

/** Where the cells of one side are. */
interface Arrangement {
  readonly cells: readonly (Center & { readonly node: string })[];
  readonly zones: readonly Zone[];
}

const large: Cell = { kind: 'large', radius: 32, width: 156, height: 102, letterWidth: 9.5 };
const medium: Cell = { kind: 'medium', radius: 21, width: 112, height: 75, letterWidth: 8.2 };
const small: Cell = { kind: 'small', radius: 13, width: 60, height: 54, letterWidth: 7 };
const nameLengthMax = 24;
/** The space on both sides of a frame. */
const margin = 8;
const captionLineHeight = 15;
const captionLetterWidth = 8;

export function layoutOf({ nodes, cuts, topology, zones = [], size }: Scene): Layout {
  const zoneOf = (node: string): string => zones[nodes.indexOf(node)] ?? '';
  const nameLength = Math.min(nameLengthMax, Math.max(0, ...nodes.map(({ length }) => length)));
  const cells = [large, medium, small].map((cell) => {
    // The nodes of a broadcast test lead no partitions, so their labels are shorter.
    const width = topology === null ? cell.width : 0.7 * cell.width;
    return { ...cell, width: Math.max(width, (nameLength + 1) * cell.letterWidth) };
  });
  const given = topology === null ? null : placesIn(topology);
  const groups = given === null ? sidesOf(nodes, cuts) : [[...given.keys()]];
  const shares = [...(given?.values() ?? [])];
  const asGiven: Shape = (at) => shares[at] ?? { x: 0, y: 0 };
  const rings = given === null ? [onCircle, onTwoArcs] : [asGiven];
  const choices = [
    ...cells.map((cell) => ({ cell, shapes: rings })),
    ...[...cells, small].map((cell) => ({ cell, shapes: given ? rings : [...rings, inRows] })),
  ];
  for (let extra = 0; ; extra = 1.2 * extra + 40) {
    const width = size.width + extra;
    const height = size.height + extra;
    for (const grown of [
      { ...size, height },
      { ...size, width },
      { width, height },
    ]) {
      const sides = divide(grown, groups);
      for (const choice of choices) {
        const placed = placeNodes(sides, nameLength, choice, zoneOf);
        if (placed !== null) return { ...placed, sides, cell: choice.cell, size: grown };
      }
    }
  }
}

/** Gives each side space in proportion to its nodes, plus a fixed amount for its caption. */
function divide(size: Size, groups: readonly (readonly string[])[]): readonly Side[] {
  const isWide = size.width >= Math.max(500, size.height);
  const count = groups.flat().length;
  const fixed = isWide ? 1 + count / 4 : count;
  let at = 0;
  return groups.map((nodes) => {
    const share = (nodes.length + fixed) / (count + fixed * groups.length);
    const box = isWide
      ? { ...size, x: at * size.width, y: 0, width: share * size.width }
      : { ...size, x: 0, y: at * size.height, height: share * size.height };
    at += share;
    return { nodes, box: inset(box, margin) };
  });
}

function inset({ x, y, width, height }: Box, top: number): Box {
  return { x: x + margin, y: y + top, width: width - 2 * margin, height: height - top - margin };
}

/** Places the nodes of each side in the first shape that fits. Returns null if none fits a side. */
function placeNodes(
  sides: readonly Side[],
  nameLength: number,
  choice: Choice,
  zoneOf: (node: string) => string,
): Pick<Layout, 'places' | 'labeledAbove' | 'zones'> | null {
  const { cell } = choice;
  const zones: Zone[] = [];
  const places = new Map<string, Point>();
  const labeledAbove = new Set<string>();
  for (const { nodes, box } of sides) {
    // Leave room for the longest caption. Wrapping leaves the end of each line empty.
    const lines = Math.ceil((6.4 * (90 + nameLength)) / Math.max(40, box.width - 45));
    const room = inset(box, margin + (sides.length > 1 ? lines * captionLineHeight : 0));
    const arranged = nodes.some((node) => zoneOf(node) !== '')
      ? arrangeZones(Map.groupBy(nodes, zoneOf), room, choice)
      : arrangeNodes(nodes, room, choice);
    if (arranged === null) return null;
    const offset = cell.height / 2 - cell.radius - 1;
    for (const { node, x, y, isLabeledAbove } of arranged.cells) {
      if (isLabeledAbove) labeledAbove.add(node);
      places.set(node, { x, y: y + (isLabeledAbove ? offset : -offset) });
    }
    zones.push(...arranged.zones);
  }
  return { places, labeledAbove, zones };
}

function arrangeNodes(
  nodes: readonly string[],
  room: Box,
  { cell, shapes }: Choice,
): Arrangement | null {
  const centers = fitShape(shapes, nodes.length, room, cell);
  if (centers === null) return null;
  return { cells: centers.map((center, at) => ({ ...center, node: nodes[at] ?? '' })), zones: [] };
}

/**
 * Gives each zone a frame of the same size, and places the frames as if they were nodes. Inside a frame, the
 * nodes form a square if possible, because in a line their links would hide each other.
 */
function arrangeZones(
  byZone: ReadonlyMap<string, readonly string[]>,
  room: Box,
  { cell, shapes }: Choice,
): Arrangement | null {
  const groups = [...byZone];
  const most = Math.max(...groups.map(([, nodes]) => nodes.length));
  const captionLength = Math.max(...groups.map(([name]) => `zone ${name}`.length));
  const captionWidth = Math.min(nameLengthMax, captionLength) * captionLetterWidth + margin;
  const square = Math.ceil(Math.sqrt(most));
  const others = shapes.includes(inRows) ? Array.from({ length: most }, (_, at) => most - at) : [];
  for (const columns of [square, ...others]) {
    const width = Math.max(columns * cell.width, captionWidth) + margin;
    const height = Math.ceil(most / columns) * cell.height + captionLineHeight + 2 * margin;
    const outer = {
      width: width + margin,
      height: height + margin,
      spacing: Math.max(width, height),
    };
    const centers = fitShape(shapes, groups.length, room, outer);
    if (centers === null) continue;
    const framed = centers.map(({ x, y, isLabeledAbove }, at) => {
      const [name, nodes] = groups[at] ?? ['', []];
      const box = { x: x - width / 2, y: y - height / 2, width, height };
      const middle = { x, y: y + captionLineHeight / 2, isLabeledAbove };
      return { zone: { name, nodes, box }, cells: fillFrame(nodes, middle, columns, cell) };
    });
    return {
      cells: framed.flatMap(({ cells }) => cells),
      zones: framed.map(({ zone }) => zone).filter(({ name }) => name !== ''),
    };
  }
  return null;
}

/** Puts the nodes in centered rows. The first row is the short one, so three nodes form a triangle. */
function fillFrame(
  nodes: readonly string[],
  middle: Center,
  columns: number,
  cell: Cell,
): Arrangement['cells'] {
  const rows = Math.ceil(nodes.length / columns);
  const gaps = rows * columns - nodes.length;
  return nodes.map((node, at) => {
    const row = Math.floor((at + gaps) / columns);
    const column = row === 0 ? at + gaps / 2 : (at + gaps) % columns;
    return {
      node,
      x: middle.x + (column - (columns - 1) / 2) * cell.width,
      y: middle.y + (row - (rows - 1) / 2) * cell.height,
      isLabeledAbove: rows === 1 ? middle.isLabeledAbove : row === 0,
    };
  });
}

/** Returns the centers of the cells in the first shape that keeps them apart, or null if there is none. */
function fitShape(
  shapes: readonly Shape[],
  count: number,
  room: Box,
  cell: Slot,
): readonly Center[] | null {
  if (room.width < cell.width || room.height < cell.height) return null;
  const shape = shapes.find((each) => areApart(cellCenters(each, count, room, cell), cell));
  if (shape === undefined) return null;
  const isRing = shape === onCircle || shape === onTwoArcs;
  return cellCenters(shape, count, room, cell).map(({ x, y }) => ({
    x,
    y,
    isLabeledAbove: isRing && y < room.y + (room.height - cell.height) / 2,
  }));
}

function cellCenters(shape: Shape, count: number, room: Box, cell: Slot): readonly Point[] {
  const { spacing = large.width } = cell;
  const columnsMax = Math.floor(room.width / cell.width);
  const shares = Array.from({ length: count }, (_, at) => shape(at, count, columnsMax));
  // A few nodes stay close together, even in a large window.
  const width = Math.min(room.width - cell.width, count * spacing);
  const height = Math.min(room.height - cell.height, count * spacing);
  const xs = spread(shares, 'x', width);
  const ys = spread(shares, 'y', height);
  return xs.map((x, at) => ({
    x: room.x + room.width / 2 + x,
    y: room.y + room.height / 2 + (ys[at] ?? 0),
  }));
}

/** Scales one coordinate of the points to cover `length`, centered on 0. */
function spread(points: readonly Point[], axis: keyof Point, length: number): readonly number[] {
  const values = points.map((point) => point[axis]);
  const min = Math.min(...values);
  const range = Math.max(...values) - min;
  return values.map((value) => (range < 1e-6 ? 0 : ((value - min) / range - 0.5) * length));
}

function areApart(centers: readonly Point[], { width, height }: Size): boolean {
  return centers.every((a) =>
    centers.every((b) => a === b || Math.abs(a.x - b.x) >= width || Math.abs(a.y - b.y) >= height),
  );
}

function onCircle(at: number, count: number): Point {
  // With an even count, turn the circle by half a step, so that two nodes share the top.
  const angle = (2 * Math.PI * (count % 2 === 0 ? at - 0.5 : at)) / count;
  return { x: Math.sin(angle), y: -Math.cos(angle) };
}

/** A ring for a wide, low room, where the nodes of a circle would collide at the left and right ends. */
function onTwoArcs(at: number, count: number): Point {
  const upper = Math.ceil(count / 2);
  const x = at < upper ? (2 * at + 1) / upper - 1 : 1 - (2 * (at - upper) + 1) / (count - upper);
  return { x, y: (at < upper ? -1 : 1) * (1 - (x * x) / 2) };
}

function inRows(at: number, count: number, columnsMax: number): Point {
  const columns = Math.ceil(count / Math.ceil(count / columnsMax));
  return { x: at % columns, y: Math.floor(at / columns) };
}

/** Groups of nodes without any link between them, in the order of their first nodes. */
function sidesOf(nodes: readonly string[], cuts: readonly Link[]): readonly string[][] {
  const isCut = new Set(cuts.map((link) => link.join(' ')));
  const isSeparate = (a: string, b: string): boolean =>
    isCut.has(`${a} ${b}`) && isCut.has(`${b} ${a}`);
  const left = new Set(nodes);
  const sides: string[][] = [];
  for (const node of nodes) {
    if (!left.delete(node)) continue;
    const side = [node];
    for (const member of side) {
      for (const other of left) {
        if (isSeparate(member, other)) continue;
        left.delete(other);
        side.push(other);
      }
    }
    sides.push(side.sort((a, b) => nodes.indexOf(a) - nodes.indexOf(b)));
  }
  return sides;
}

/** The time constant of the motion: after this time, a node has covered about two thirds of the distance. */
const paceMs = 140;

/** Moves the nodes smoothly from their old places to new ones. */
export class Motion {
  #places = new Map<string, Point>();

  /**
   * Moves the nodes toward their goals, and returns true while any is moving. `isInstant` is for users who
   * prefer no motion.
   */
  advance(goals: ReadonlyMap<string, Point>, elapsedMs: number, isInstant: boolean): boolean {
    const share = isInstant ? 1 : 1 - Math.exp(-elapsedMs / paceMs);
    const next = new Map<string, Point>();
    let isMoving = false;
    for (const [node, goal] of goals) {
      const from = this.#places.get(node) ?? goal;
      const dx = goal.x - from.x;
      const dy = goal.y - from.y;
      const isThere = Math.abs(dx) + Math.abs(dy) < 0.5;
      next.set(node, isThere ? goal : { x: from.x + dx * share, y: from.y + dy * share });
      isMoving ||= !isThere;
    }
    this.#places = next;
    return isMoving;
  }

  get places(): ReadonlyMap<string, Point> {
    return this.#places;
  }
}

/** `one-way`: cut in one direction. `lost`: there is no connection, without a known fault. */
export type LinkState = 'open' | 'cut' | 'one-way' | 'disturbed' | 'lost' | 'down';
export type LinkStates = (a: string, b: string) => LinkState;

const endedConditions = ['stopped', 'killed', 'crashed', 'removed'];

/** What happens to messages between two nodes at one moment. */
export function linkStates({ faults, nodes }: ClusterState): LinkStates {
  const cuts = new Set<string>();
  const disturbed = new Set<string>();
  for (const fault of faults.values()) {
    for (const link of fault.cuts) cuts.add(link.join(' '));
    for (const link of fault.disturbed) disturbed.add(link.join(' '));
  }
  const isDown = (name: string): boolean =>
    endedConditions.includes(nodes.get(name)?.condition ?? 'removed');
  const hasLost = (a: string, b: string): boolean => nodes.get(a)?.lost.has(b) ?? false;
  return (a, b) => {
    if (isDown(a) || isDown(b)) return 'down';
    const there = cuts.has(`${a} ${b}`);
    const back = cuts.has(`${b} ${a}`);
    if (there && back) return 'cut';
    if (there || back) return 'one-way';
    if (hasLost(a, b) || hasLost(b, a)) return 'lost';
    return disturbed.has(`${a} ${b}`) || disturbed.has(`${b} ${a}`) ? 'disturbed' : 'open';
  };
}
