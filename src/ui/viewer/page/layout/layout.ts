// Where the nodes stand: on a circle, or, while a split separates them, on one circle for each side. Nodes
// that were given a topology keep their places in it.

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

/** Nodes that can reach each other. */
export interface Side {
  readonly nodes: readonly string[];
  readonly box: Point & Size;
  /** The area of the side without its title. */
  readonly room: Point & Size;
}

export interface Layout {
  readonly places: ReadonlyMap<string, Point>;
  readonly sides: readonly Side[];
}

/** Above this many nodes, the picture draws them smaller and shows only the links that are in use. */
export const crowd = 12;

/** Room for a node with its texts above and below. */
const margin = { x: 84, top: 70, bottom: 78 };

/**
 * Returns the height in pixels of the title above a side of a split. A narrow side's title takes more
 * lines.
 */
function titleHeightAt(width: number, isWide: boolean): number {
  // Sides stand one above the other on a narrow screen, where the title has smaller letters.
  if (!isWide) return 30;
  return width >= 500 ? 42 : width >= 260 ? 60 : 78;
}

export function layoutOf(
  nodes: readonly string[],
  cuts: readonly Link[],
  { scale = 1, ...size }: Size & { readonly scale?: number },
  topology: Topology | null = null,
): Layout {
  if (topology !== null) return { places: scaled(placesIn(topology), size), sides: [] };
  const groups = sidesOf(nodes, cuts);
  const isWide = size.width >= size.height * 1.1;
  const length = isWide ? size.width : size.height;
  // Each side of a split gets space in proportion to its nodes. The added constant leaves enough for a side
  // with a single node.
  const weights = groups.map((group) => group.length + 1.5);
  const sum = weights.reduce((total, weight) => total + weight, 0);
  const places = new Map<string, Point>();
  let at = 0;
  const sides = groups.map((group, index) => {
    const share = (length * (weights[index] ?? 0)) / sum;
    const box = isWide
      ? { x: at, y: 0, width: share, height: size.height }
      : { x: 0, y: at, width: size.width, height: share };
    at += share;
    const title = groups.length > 1 ? titleHeightAt(box.width * scale, isWide) / scale : 0;
    const room = { ...box, y: box.y + title, height: box.height - title };
    const first = groups.length > 1 ? firstAngleOf(group.length, { index, isWide }) : null;
    placeOnCircle(group, { ...room, first }, places);
    return { nodes: group, box, room };
  });
  return { places, sides };
}

function scaled(shares: Layout['places'], { width, height }: Size): Layout['places'] {
  const inner = { width: width - 2 * margin.x, height: height - margin.top - margin.bottom };
  return new Map(
    [...shares].map(([node, { x, y }]) => [
      node,
      { x: margin.x + x * inner.width, y: margin.top + y * inner.height },
    ]),
  );
}

/**
 * Where to draw the cross on a cut link, as a share of the way from its first node to its second. If the link
 * joins two sides of a split, the cross is on their border, where it covers no working link. Otherwise it is
 * in the middle.
 */
export function signShare(link: Link, { places, sides }: Layout): number {
  const [a, b] = link.map((node) => places.get(node));
  const [from = 0, to = 0] = link.map((node) =>
    sides.findIndex(({ nodes }) => nodes.includes(node)),
  );
  const border = sides[Math.max(from, to)]?.box;
  if (a === undefined || b === undefined || border === undefined || from === to) return 0.5;
  const axis = border.x > 0 ? 'x' : 'y';
  const share = (border[axis] - a[axis]) / (b[axis] - a[axis]);
  // Use the middle if the link does not cross the border, which happens while the nodes are still moving.
  return share > 0 && share < 1 ? share : 0.5;
}

/**
 * Returns the angle of a side's first node, chosen so that the nodes of two sides do not line up. Otherwise
 * a cut link would lie on top of a working one.
 */
function firstAngleOf(
  nodes: number,
  { index, isWide }: { readonly index: number; readonly isWide: boolean },
): number {
  const halfStep = Math.PI / nodes;
  if (!isWide) return -Math.PI / 2 + (nodes % 2 === 0 ? halfStep : 0);
  const isUpsideDown = index % 2 === 1;
  return (isUpsideDown ? 1 : -1) * (Math.PI / 2) + (nodes % 4 === 0 ? halfStep : 0);
}

/**
 * Places the nodes on a circle. `first` is the angle of the first node, or null for the one that gives the
 * most room.
 */
function placeOnCircle(
  nodes: readonly string[],
  box: Point & Size & { readonly first: number | null },
  places: Map<string, Point>,
): void {
  const center = {
    x: box.x + box.width / 2,
    y: box.y + (box.height + margin.top - margin.bottom) / 2,
  };
  const radiusY = Math.max(20, (box.height - margin.top - margin.bottom) / 2);
  const radiusX = Math.max(
    20,
    Math.min(box.width / 2 - margin.x, Math.max(radiusY * 1.5, 45 * nodes.length, 130)),
  );
  // Two nodes stand side by side, or one above the other if that gives them more room.
  const isFlat = nodes.length === 2 && radiusX > radiusY;
  const first = box.first ?? (isFlat ? Math.PI : -Math.PI / 2);
  nodes.forEach((node, index) => {
    const angle = first + (2 * Math.PI * index) / nodes.length;
    const radius = nodes.length === 1 ? 0 : 1;
    places.set(node, {
      x: center.x + radius * radiusX * Math.cos(angle),
      y: center.y + radius * radiusY * Math.sin(angle),
    });
  });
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
