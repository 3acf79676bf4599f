// Plans the placement after members joined or left, or after the replication factor changed: at
// least as even as before, with as few moves as possible. The result depends only on the options,
// not on their order.
//
//     keep    every member keeps what it holds
//     trim    a partition with too many replicas loses one of the fullest member
//     fill    a partition with too few gets one on the emptiest member
//     spread  if two replicas are in one zone while another zone has none, one moves there
//     adopt   new members that make up a whole copyset take whole partitions, up to the mean
//     share   a member that holds nothing takes from the fullest, up to the mean
//     relieve members above the limit give to the emptiest
//     lead    leaders are distributed evenly
//
// So a join moves nothing between existing members, and a leave moves only what the member held.
// Only `spread` and `relieve` move replicas between existing members, when the zones require it.
// Different zones are more important than an even load, because replicas in one zone fail together.
// Planning again changes nothing.
//
// The plan is part of the control group's state, and every member computes it. A version that plans
// differently therefore needs a new feature level (model/control-row.ts).

import { assert } from '../model/assert.ts';
import { hasFeature } from '../model/control-row.ts';
import { compareIds, type NodeId } from '../model/ids.ts';
import {
  failTogether,
  firstBy,
  type Hash,
  type PlacementTable,
  partitionName,
  Ring,
  type RingMember,
  sharedZoneCount,
} from './ring.ts';
import { electorate } from './voters.ts';

/** The highest load of a member, relative to the mean. */
const loadOverMeanMax = 1.3;

interface PlanOptions extends DraftOptions {
  /** With fewer members, each of them holds every partition. */
  readonly replicationFactor: number;
  readonly featureLevel: number;
}

interface Move {
  readonly row: DraftRow;
  readonly giver: RingMember;
}

/** `members`: those that may hold replicas, without departing ones. */
export function planPlacement(options: PlanOptions): PlacementTable {
  const { current, members, partitions, featureLevel } = options;
  const replicas = Math.min(options.replicationFactor, members.length);
  const draft = new Draft(options);
  for (const row of draft.rows) trim(draft, row, replicas);
  const isEmpty = (member: RingMember) => draft.loadOf(member) === 0;
  const empty = new Set(draft.members.filter(isEmpty));
  for (const row of draft.rows) fill(draft, row, replicas);
  for (const row of draft.rows) spread(draft, row);
  const newcomers = draft.members.filter((member) => empty.has(member) || isEmpty(member));
  const mean = (partitions * replicas) / Math.max(1, members.length);
  if (hasFeature(featureLevel, 'resizing')) adopt(draft, replicas, Math.floor(mean));
  share(draft, newcomers, Math.floor(mean));
  relieve(draft, Math.max(Math.ceil(mean) + 1, Math.floor(mean * loadOverMeanMax)));
  spreadLeads(draft);
  return [electorate({ current: current[0] ?? [], members, featureLevel }), ...draft.toRows()];
}

/**
 * Removes surplus replicas. It prefers members that share a zone with others, and keeps the leader if
 * possible.
 */
function trim(draft: Draft, row: DraftRow, replicas: number): void {
  while (row.replicas.length > replicas) {
    const one = firstBy(row.replicas, (each) => [
      -sharedZoneCount(each, row.replicas),
      each === row.leader ? 1 : 0,
      -draft.loadOf(each),
      -rankIn(row, each),
    ]);
    if (one !== null) draft.remove(row, one);
  }
}

function fill(draft: Draft, row: DraftRow, replicas: number): void {
  while (row.replicas.length < replicas) {
    const others = draft.members.filter((member) => !row.replicas.includes(member));
    const one = firstBy(others, (each) => [
      sharedZoneCount(each, row.replicas),
      draft.loadOf(each),
      rankIn(row, each),
    ]);
    if (one !== null) draft.add(row, one);
  }
}

/** Moves replicas between zones until their numbers per zone differ by less than two. */
function spread(draft: Draft, row: DraftRow): void {
  for (;;) {
    const giver = firstBy(row.replicas, (each) => [
      -sharedZoneCount(each, row.replicas),
      each === row.leader ? 1 : 0,
      -draft.loadOf(each),
    ]);
    const others = draft.members.filter((member) => !row.replicas.includes(member));
    const taker = firstBy(others, (each) => [
      sharedZoneCount(each, row.replicas),
      draft.loadOf(each),
      rankIn(row, each),
    ]);
    if (giver === null || taker === null) return;
    if (sharedZoneCount(giver, row.replicas) - sharedZoneCount(taker, row.replicas) < 2) return;
    replace(draft, { row, giver }, taker);
  }
}

/**
 * Three nodes join a cluster of three. If each took single replicas, the partitions would end up on many
 * combinations of nodes, and no two nodes could lead them all. Whole partitions need no more moves.
 */
function adopt(draft: Draft, replicas: number, enough: number): void {
  const free = new Set(draft.members.filter((member) => draft.loadOf(member) === 0));
  const rows = new Set(draft.rows);
  const loadOf = (row: DraftRow) => row.replicas.reduce((sum, each) => sum + draft.loadOf(each), 0);
  for (const first of free) {
    const set = [first];
    for (const each of free)
      if (set.length < replicas && sharedZoneCount(each, set) === 0) set.push(each);
    if (set.length < replicas) continue;
    for (const member of set) free.delete(member);
    for (let taken = 0; taken < enough; taken++) {
      const row = firstBy(rows, (each) => [-loadOf(each), rankIn(each, first)]);
      if (row === null) return;
      rows.delete(row);
      for (const member of [...row.replicas]) draft.remove(row, member);
      for (const member of set) draft.add(row, member);
    }
  }
}

/** Moves replicas to new members, the emptiest first, until each holds `enough` replicas. */
function share(draft: Draft, newcomers: readonly RingMember[], enough: number): void {
  const hungry = new Set(newcomers);
  while (hungry.size > 0) {
    const taker = firstBy(hungry, (each) => [draft.loadOf(each)]);
    if (taker === null) return;
    const move = draft.loadOf(taker) < enough ? moveTo(draft, taker, draft.members) : null;
    if (move === null) hungry.delete(taker);
    else replace(draft, move, taker);
  }
}

function relieve(draft: Draft, loadMax: number): void {
  while (relieveOne(draft, loadMax));
}

function relieveOne(draft: Draft, loadMax: number): boolean {
  const givers = draft.members.filter((member) => draft.loadOf(member) > loadMax);
  const takers = [...draft.members].sort((a, b) => draft.loadOf(a) - draft.loadOf(b));
  for (const taker of takers) {
    const move = moveTo(draft, taker, givers);
    if (move === null) continue;
    replace(draft, move, taker);
    return true;
  }
  return false;
}

/**
 * The best replica to move to `taker`. It comes from the fullest member, preferably from a partition that
 * this member does not lead and for which the ring prefers `taker`. null if no move would make the load
 * more even.
 */
function moveTo(draft: Draft, taker: RingMember, givers: readonly RingMember[]): Move | null {
  const fuller = givers.filter((each) => draft.loadOf(each) >= draft.loadOf(taker) + 2);
  const fullestFirst = fuller.sort((a, b) => draft.loadOf(b) - draft.loadOf(a));
  for (const giver of fullestFirst) {
    const row = firstBy(
      draft.rows.filter((each) => mayReplace(each, giver, taker)),
      (each) => [giver === each.leader ? 1 : 0, rankIn(each, taker)],
    );
    if (row !== null) return { row, giver };
  }
  return null;
}

function replace(draft: Draft, { row, giver }: Move, taker: RingMember): void {
  draft.remove(row, giver);
  draft.add(row, taker);
}

/** A partition. */
interface DraftRow {
  readonly partition: number;
  /** Invariant: no duplicates. */
  readonly replicas: RingMember[];
  /** Invariant: one of the replicas; null until one is chosen. */
  leader: RingMember | null;
  /** The position of each member in the ring's order of preference, from 0. */
  readonly rank: ReadonlyMap<NodeId, number>;
}

interface DraftOptions {
  readonly current: PlacementTable;
  /** In any order. */
  readonly members: readonly RingMember[];
  readonly partitions: number;
  readonly hash: Hash;
}

/**
 * A partition table while it is being planned: which member holds and leads what, and how much. The
 * planner decides what to move (planner.ts).
 */
export class Draft {
  /** Sorted by name. */
  readonly members: readonly RingMember[];
  /** Sorted by partition. */
  readonly rows: readonly DraftRow[];
  readonly #load = new Map<RingMember, number>();
  readonly #leads = new Map<RingMember, number>();

  /** Starts with what the members hold according to `current`. */
  constructor({ current, members, partitions, hash }: DraftOptions) {
    this.members = [...members].sort((a, b) => compareIds(a.node, b.node));
    const ring = Ring.of(this.members, hash);
    const byName = new Map(this.members.map((member) => [member.node, member]));
    this.rows = Array.from({ length: partitions }, (_, at) => {
      const row = current[at + 1] ?? [];
      const [first] = row;
      const order = ring.preferenceList(partitionName(at + 1));
      return {
        partition: at + 1,
        replicas: row.flatMap((node) => byName.get(node) ?? []),
        leader: (first !== undefined && byName.get(first)) || null,
        rank: new Map(order.map((node, place) => [node, place])),
      };
    });
    for (const { replicas, leader } of this.rows) {
      for (const member of replicas) count(this.#load, member, 1);
      if (leader !== null) count(this.#leads, leader, 1);
    }
  }

  /** The number of replicas that the member holds. */
  loadOf(member: RingMember): number {
    return this.#load.get(member) ?? 0;
  }

  /** The number of partitions that the member should lead. */
  leadsOf(member: RingMember): number {
    return this.#leads.get(member) ?? 0;
  }

  add(row: DraftRow, member: RingMember): void {
    assert(!row.replicas.includes(member), 'a member holds a partition once');
    row.replicas.push(member);
    count(this.#load, member, 1);
  }

  remove(row: DraftRow, member: RingMember): void {
    row.replicas.splice(row.replicas.indexOf(member), 1);
    count(this.#load, member, -1);
    if (row.leader === member) this.lead(row, null);
  }

  lead(row: DraftRow, leader: RingMember | null): void {
    if (row.leader !== null) count(this.#leads, row.leader, -1);
    if (leader !== null) count(this.#leads, leader, 1);
    row.leader = leader;
  }

  /** The rows of the table, each with its leader first. */
  toRows(): readonly (readonly NodeId[])[] {
    return this.rows.map(({ replicas, leader }) =>
      [
        ...replicas.filter((each) => each === leader),
        ...replicas.filter((each) => each !== leader),
      ].map(({ node }) => node),
    );
  }
}

/** True when `taker` can replace `giver` without more replicas in the same zone than now. */
function mayReplace(row: DraftRow, giver: RingMember, taker: RingMember): boolean {
  if (row.replicas.includes(taker) || !row.replicas.includes(giver)) return false;
  if (failTogether(giver, taker)) return true;
  return sharedZoneCount(taker, row.replicas) < sharedZoneCount(giver, row.replicas);
}

function rankIn(row: DraftRow, { node }: RingMember): number {
  return row.rank.get(node) ?? row.rank.size;
}

function count(counts: Map<RingMember, number>, member: RingMember, by: number): void {
  counts.set(member, (counts.get(member) ?? 0) + by);
}

/**
 * Spreads the leaders of the partitions evenly over the members. A leader must be one of the replicas, so a
 * member with too many partitions cannot always pass one directly to a member with too few. Then it is
 * passed on along a chain:
 *
 *     A leads 9      A,B hold p1      B leads p2      B,C hold p2      C leads 7
 *          └──── p1 from A to B ────────────┴──── p2 from B to C ───────────┘
 *
 * When no such chain exists between members that differ by two or more, no distribution is more
 * even (semi-matchings: Harvey, Ladner, Lovász, Tamir 2006, cost-reducing paths).
 *
 * Chooses missing leaders, then changes as few as necessary.
 */
export function spreadLeads(draft: Draft): void {
  for (const row of draft.rows.filter(({ leader }) => leader === null)) {
    const leader = firstBy(row.replicas, (each) => [draft.leadsOf(each), rankIn(row, each)]);
    draft.lead(row, leader);
  }
  while (passOneOn(draft));
}

/**
 * Passes one leadership along a chain, to make the distribution more even. Returns false if there is no
 * chain left.
 */
function passOneOn(draft: Draft): boolean {
  const levels = new Set(draft.members.map((member) => draft.leadsOf(member)));
  for (const level of [...levels].sort((a, b) => b - a)) {
    const chain = chainFrom(draft, level);
    if (chain === null) continue;
    for (const { row, to } of chain) draft.lead(row, to);
    return true;
  }
  return false;
}

interface Link {
  readonly row: DraftRow;
  readonly to: RingMember;
}

/**
 * The shortest chain from a member that leads `level` partitions to one that leads at least two
 * fewer; null when there is none.
 */
function chainFrom(draft: Draft, level: number): readonly Link[] | null {
  const starts = draft.members.filter((member) => draft.leadsOf(member) === level);
  const chains = new Map<RingMember, readonly Link[]>(starts.map((member) => [member, []]));
  for (const [member, chain] of chains) {
    if (draft.leadsOf(member) <= level - 2) return chain;
    for (const row of draft.rows.filter(({ leader }) => leader === member)) {
      const others = row.replicas.filter((each) => !chains.has(each));
      others.sort((a, b) => rankIn(row, a) - rankIn(row, b));
      for (const to of others) chains.set(to, [...chain, { row, to }]);
    }
  }
  return null;
}
