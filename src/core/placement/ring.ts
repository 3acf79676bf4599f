// The consistent-hash ring (Karger et al. 1997). Every node has `virtualNodes` points on it.
// Walking clockwise from any point gives the nodes in order of preference. Equal members give equal
// rings.
//
//      n2 ─ n1 ─ n3            preferenceList(p) starts at p and walks clockwise,
//     /           \            skipping nodes that it has already passed, and at
//    n1     p ──►  n2          first also their zones.

import { firstWhere } from '../model/binary-search.ts';
import { compareIds, type NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';

/** A 32-bit hash of the UTF-8 bytes of a text. */
export type Hash = (text: string) => number;

export interface RingMember {
  readonly node: NodeId;
  readonly zone: string;
}

interface Position {
  readonly point: number;
  readonly member: RingMember;
}

/** The text whose hash is the partition's position on the ring. */
export function partitionName(partition: number): string {
  return `partition/${partition}`;
}

let last: { readonly name: string; readonly ring: Ring } | null = null;

export class Ring {
  readonly #positions: readonly Position[];
  readonly #members: number;
  readonly #hash: Hash;

  constructor(options: { members: readonly RingMember[]; hash: Hash; virtualNodes?: number }) {
    const perNode = options.virtualNodes ?? limits.virtualNodes;
    this.#hash = options.hash;
    this.#members = options.members.length;
    this.#positions = options.members
      .flatMap((member) => positionsOf(member, perNode, options.hash))
      .sort((a, b) => a.point - b.point || compareIds(a.member.node, b.member.node));
  }

  /** Like the constructor, but reuses the last ring: a change of the members plans many times with it. */
  static of(members: readonly RingMember[], hash: Hash): Ring {
    const name = JSON.stringify(members.map(({ node, zone }) => [node, zone]));
    if (last?.name !== name || last.ring.#hash !== hash)
      last = { name, ring: new Ring({ members, hash }) };
    return last.ring;
  }

  /** All nodes in the order in which `text` prefers them: one of each zone first. */
  preferenceList(text: string): readonly NodeId[] {
    const met = this.#clockwiseFrom(this.#hash(text));
    const zones = new Set<string>();
    const first: NodeId[] = [];
    const rest: NodeId[] = [];
    for (const { node, zone } of met) {
      // Nodes without a zone do not exclude each other.
      if (zone !== '' && zones.has(zone)) rest.push(node);
      else first.push(node);
      zones.add(zone);
    }
    return [...first, ...rest];
  }

  /** The positions of the node's virtual nodes. */
  pointsOf(node: string): readonly number[] {
    return this.#positions.filter(({ member }) => member.node === node).map(({ point }) => point);
  }

  /** The share of the hash space for which each node comes first; the sum is 1. */
  shares(): ReadonlyMap<NodeId, number> {
    const shares = new Map<NodeId, number>();
    let previous = (this.#positions.at(-1)?.point ?? 0) - 2 ** 32;
    for (const { point, member } of this.#positions) {
      shares.set(member.node, (shares.get(member.node) ?? 0) + (point - previous) / 2 ** 32);
      previous = point;
    }
    return shares;
  }

  #clockwiseFrom(point: number): readonly RingMember[] {
    const start = firstWhere(this.#positions, (position) => position.point >= point);
    const met = new Map<NodeId, RingMember>();
    for (let i = 0; i < this.#positions.length && met.size < this.#members; i++) {
      const position = this.#positions[(start + i) % this.#positions.length];
      if (position && !met.has(position.member.node))
        met.set(position.member.node, position.member);
    }
    return [...met.values()];
  }
}

function positionsOf(member: RingMember, count: number, hash: Hash): Position[] {
  return Array.from({ length: count }, (_, i) => ({ point: hash(`${member.node}/${i}`), member }));
}

/**
 * Returns the element with the lowest criteria, or null if there are no elements. The first criterion that
 * differs decides; if all are equal, the earlier element wins.
 */
export function firstBy<T>(all: Iterable<T>, criteria: (each: T) => readonly number[]): T | null {
  let best: { readonly each: T; readonly key: readonly number[] } | null = null;
  for (const each of all) {
    const key = criteria(each);
    if (best === null || isLess(key, best.key)) best = { each, key };
  }
  return best === null ? null : best.each;
}

function isLess(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((number, i) => number !== b[i]);
  return at >= 0 && (a[at] ?? 0) < (b[at] ?? 0);
}

/**
 * True if two members are in the same zone (such as a rack, room or host), or are the same member. Members
 * without a zone are independent of all others.
 */
export function failTogether(one: RingMember, other: RingMember): boolean {
  return one.node === other.node || (one.zone !== '' && one.zone === other.zone);
}

/** How many of `members` are in the zone of `member`, including itself if it is among them. */
export function sharedZoneCount(member: RingMember, members: readonly RingMember[]): number {
  return members.reduce((crowd, each) => (failTogether(member, each) ? crowd + 1 : crowd), 0);
}

/**
 * The index is the group id, where 0 is the control group. The first node of a row should lead it.
 */
export type PlacementTable = readonly (readonly NodeId[])[];
