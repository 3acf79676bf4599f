// Changing the members of a group (Ongaro's thesis, sections 4.1 and 4.3). Adding or removing one
// voter takes one step, because any majority of the old voters overlaps with any majority of the
// new ones. Everything else goes through a joint configuration, which contains the new and the old
// voters.

import { assert } from './assert.ts';
import type { Command } from './command.ts';
import { compareIds, type LogIndex, logIndex, type NodeId, type Term } from './ids.ts';

/** The new role of a node. Several changes can be made at once, for example to replace a node. */
export interface MemberChange {
  readonly node: NodeId;
  readonly to: 'voter' | 'learner' | 'removed';
}

export function isJoint({ votersOutgoing }: Configuration): boolean {
  return votersOutgoing.length > 0;
}

/** The configuration after the changes. If a node is changed twice, the last change counts. */
export function withChanges(
  configuration: Configuration,
  changes: readonly MemberChange[],
  epoch = 0,
): Configuration {
  assert(!isJoint(configuration), 'a joint configuration is left before the next change');
  const voters = new Set(configuration.voters);
  const learners = new Set(configuration.learners);
  for (const { node, to } of changes) {
    voters.delete(node);
    learners.delete(node);
    if (to === 'voter') voters.add(node);
    if (to === 'learner') learners.add(node);
  }
  const after = { voters: sorted(voters), votersOutgoing: [], learners: sorted(learners) };
  const latest = Math.max(epoch, epochOf(configuration));
  return latest > 0 ? { ...after, epoch: latest } : after;
}

export function epochOf({ epoch = 0 }: Configuration): number {
  return epoch;
}

export function isSame(one: Configuration, other: Configuration): boolean {
  const isAsNew = epochOf(one) === epochOf(other);
  return isAsNew && lists(one).every((list, i) => list.join() === lists(other)[i]?.join());
}

function lists({ voters, votersOutgoing, learners }: Configuration) {
  return [voters, votersOutgoing, learners];
}

/** True when majorities of the old and the new voters might not overlap. */
export function needsJoint(before: Configuration, after: Configuration): boolean {
  return without(before.voters, after.voters) + without(after.voters, before.voters) > 1;
}

function without(some: readonly NodeId[], others: readonly NodeId[]): number {
  return some.filter((node) => !others.includes(node)).length;
}

/** C_old,new of the thesis: every decision needs a majority of both sets. */
export function jointOf(before: Configuration, after: Configuration): Configuration {
  assert(!isJoint(before) && !isJoint(after), 'a joint configuration has two sets, never more');
  return { ...after, votersOutgoing: before.voters };
}

/** C_new of the thesis. */
export function leftJoint(joint: Configuration): Configuration {
  assert(isJoint(joint), 'only a joint configuration is left');
  return { ...joint, votersOutgoing: [] };
}

/** Every node that holds the group: both sets of voters and the learners, sorted. */
export function membersOf(configuration: Configuration): readonly NodeId[] {
  const { voters, votersOutgoing, learners } = configuration;
  return sorted(new Set([...voters, ...votersOutgoing, ...learners]));
}

/** Every node whose vote counts, from both sets, sorted. */
export function votersOf({ voters, votersOutgoing }: Configuration): readonly NodeId[] {
  return sorted(new Set([...voters, ...votersOutgoing]));
}

function sorted(nodes: ReadonlySet<NodeId>): readonly NodeId[] {
  return [...nodes].sort(compareIds);
}

type VoteResult = 'pending' | 'won' | 'lost';

/** The size of a majority of `size` voters. Any two majorities overlap. */
export function majority(size: number): number {
  return Math.floor(size / 2) + 1;
}

/** The highest index that a majority has; Infinity when there are no voters. */
export function majorityIndex(
  voters: readonly NodeId[],
  acked: (voter: NodeId) => LogIndex | undefined,
): LogIndex {
  if (voters.length === 0) return logIndex(Number.POSITIVE_INFINITY);
  const indexes = voters.map((voter) => acked(voter) ?? 0);
  let highest = 0;
  // This runs for every acknowledgment, and for a few voters, counting is much quicker than sorting.
  for (const index of indexes) {
    if (index <= highest) continue;
    let holders = 0;
    for (const other of indexes) if (other >= index) holders += 1;
    if (holders >= majority(voters.length)) highest = index;
  }
  return logIndex(highest);
}

/** The highest index that a majority of every set has. */
export function jointIndex(
  sets: readonly (readonly NodeId[])[],
  acked: (voter: NodeId) => LogIndex | undefined,
): LogIndex {
  let least = Number.POSITIVE_INFINITY;
  for (const voters of sets) least = Math.min(least, majorityIndex(voters, acked));
  return logIndex(least);
}

/** The result of a vote in one set of voters. An empty set counts as won. */
export function majorityVote(
  voters: readonly NodeId[],
  vote: (voter: NodeId) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return 'won';
  const needed = majority(voters.length);
  let yes = 0;
  let open = 0;
  for (const voter of voters) {
    const granted = vote(voter);
    if (granted === undefined) open += 1;
    else if (granted) yes += 1;
  }
  if (yes >= needed) return 'won';
  return yes + open >= needed ? 'pending' : 'lost';
}

/**
 * The result of a vote that needs a majority in every set (joint consensus; Ongaro's thesis, section 4.3).
 */
export function jointVote(
  sets: readonly (readonly NodeId[])[],
  vote: (voter: NodeId) => boolean | undefined,
): VoteResult {
  let joint: VoteResult = 'won';
  for (const voters of sets) {
    const result = majorityVote(voters, vote);
    if (result === 'lost') return 'lost';
    if (result === 'pending') joint = 'pending';
  }
  return joint;
}

/** A decision needs a majority of each of these sets. */
export function votingSetsOf(configuration: Configuration): readonly (readonly NodeId[])[] {
  const { voters, votersOutgoing } = configuration;
  return votersOutgoing.length > 0 ? [voters, votersOutgoing] : [voters];
}

/** How the nodes of a cluster can agree. */
export const consensusNames = ['raft', 'pbft'] as const;
export type ConsensusName = (typeof consensusNames)[number];

/** How many nodes must take part in a decision. */
export function quorumOf(consensus: ConsensusName, nodes: number): number {
  return consensus === 'pbft' ? pbftQuorum(nodes) : majority(nodes);
}

/** Of 3f + 1 nodes of a PBFT cluster, f may lie. */
export function liarsMax(nodes: number): number {
  return Math.floor((nodes - 1) / 3);
}

/** The size of a PBFT quorum. Any two quorums have an honest node in common. */
export function pbftQuorum(nodes: number): number {
  return nodes - liarsMax(nodes);
}

/** True for 3f + 1 nodes with f ≥ 1. The sizes in between tolerate no more faulty nodes. */
export function isPbftSize(nodes: number): boolean {
  return nodes >= 4 && nodes % 3 === 1;
}

// What a Raft group stores: log entries, the hard state, and the configuration, which is itself an
// entry.

/** The members of a group. Invariant: all lists are sorted and have no duplicates. */
export interface Configuration {
  readonly voters: readonly NodeId[];
  /**
   * The previous voters while a joint configuration is in force, otherwise empty (thesis, section
   * 4.3).
   */
  readonly votersOutgoing: readonly NodeId[];
  /**
   * Invariant: contains none of `voters`. A node that is also in `votersOutgoing` votes until the
   * joint configuration ends.
   */
  readonly learners: readonly NodeId[];
  /**
   * The epoch of the placement that required this configuration; default 0. Invariant: never
   * decreases in a log. A leader with an older placement makes no changes, because it might add
   * members that have left.
   */
  readonly epoch?: number;
}

export type Payload =
  | { readonly kind: 'noop' }
  | { readonly kind: 'configuration'; readonly configuration: Configuration }
  | { readonly kind: 'command'; readonly command: Command };

/** Identified by index and term: logs that share an entry are equal up to it. */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: Payload;
  /** The approximate size on the wire, in bytes. */
  readonly size: number;
}

/** Must be durable before any message that depends on it (Raft paper, figure 2). */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
}

/** Where a log begins: all entries up to `index` are part of the applied state. */
export interface LogStart {
  readonly index: LogIndex;
  readonly term: Term;
}
