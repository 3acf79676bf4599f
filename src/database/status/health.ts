// Decides whether the data of a cluster is healthy, degraded or unavailable, and says why. `dsys status`,
// `dsys top`, the web UI and `db.status()` all show this result. It follows from the nodes' statuses and the
// active faults, without a test request.

import { liarsMax, quorumOf } from '../../core/model/configuration.ts';
import { byNumber } from '../../core/model/ids.ts';
import type { DsysError } from '../../foundation/errors.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { count } from '../../foundation/phrases.ts';
import { type GroupView, groupViews } from './group-views.ts';
import {
  areCut,
  canConfirmReads,
  canEnterView,
  cutOffFrom,
  diskProblem,
  getsRequests,
  isDown,
  isHidden,
  isNetworkTooSlow,
  type ReachabilityFacts,
  usableVoters,
  withSilentLeader,
  worksUnseen,
} from './reachability.ts';

/**
 * `unavailable`: some partition cannot be written or read at `quorum`. `degraded`: all of them can, but a
 * node, a replica or the control group does not work.
 */
export type Health = 'healthy' | 'degraded' | 'unavailable';

export interface HealthReport {
  readonly health: Health;
  /** How much data is affected and why, such as `node3 is down, all data is available`. Do not parse it. */
  readonly healthReason: string;
}

export interface HealthFacts extends ReachabilityFacts {
  /** 0 for a user's servers, about whose data nothing is known. */
  readonly partitions: number;
  /** How many replicas a partition should have. Default: as many as it has voters. */
  readonly replicas?: number;
  /** The nodes that should hold each group. */
  readonly placement?: readonly (readonly string[])[] | undefined;
  /** The nodes that could not start again. One that still runs goes on with its open files. */
  readonly lostDisks?: readonly string[] | undefined;
  /** The nodes that refused to be asked, because they accept no more clients. */
  readonly crowded?: readonly string[] | undefined;
  /** What corrupt nodes can do, if the cluster does not tolerate them. */
  readonly warning?: string | null;
}

export interface GroupHealth extends GroupView {
  /** The voters that can store the leader's entries. */
  readonly usable: readonly string[];
  /** The usable voters that respond and are up to date. */
  readonly copies: readonly string[];
  readonly isAvailable: boolean;
  readonly isUnderReplicated: boolean;
}

/** A replica that is more than this many log entries behind does not count as a copy. */
const behindMax = 1000;

/** `groups` begins with the control group. */
export function assessHealth(facts: HealthFacts): HealthReport & { groups: GroupHealth[] } {
  const groups = groupViews(facts.answers, facts.partitions + 1).map((view, id) => {
    const group = assessGroup(withSilentLeader(view, facts), facts);
    if (view.reports.size > 0) return group;
    return { ...group, isAvailable: worksUnseen(facts.placement?.[id] ?? [], facts) };
  });
  const causes = describeNodes(facts, groups);
  if (facts.algorithm !== 'pbft' && facts.effects?.some(dropsHeartbeats))
    causes.push('heartbeats are dropped');
  // Late messages keep refuting the suspicion of a slow node, so the nodes' beliefs show it only at times.
  if (facts.partitions > 0 && isNetworkTooSlow(facts)) causes.push('the network is too slow');
  const report =
    facts.partitions === 0 ? assessServers(facts, causes) : assessData(facts, groups, causes);
  return { ...report, groups };
}

/** The nodes that refused the client's connection for lack of file descriptors. */
export function crowdedNodes(
  answers: readonly { readonly node: string; readonly error?: DsysError }[],
): string[] {
  return answers
    .filter(({ error }) => error?.details.fault === 'node-full')
    .map(({ node }) => node);
}

/** Reads fail at a leader whose heartbeats are dropped, until another node takes over. */
function dropsHeartbeats(effect: LiveEffect): boolean {
  return effect.kind === 'drop' && ['heartbeat', 'heartbeat-ack'].includes(effect.message);
}

function assessGroup(view: GroupView, facts: HealthFacts): GroupHealth {
  const { algorithm = 'raft', hasQuorum = false, replicas = view.voters.length } = facts;
  const usable = usableVoters(view, facts);
  const copies = usable.filter((node) => {
    const report = view.reports.get(node);
    return report !== undefined && report.lastIndex + behindMax >= view.commitIndex;
  });
  const isLed =
    view.leader !== null && (hasQuorum || usable.length >= quorumOf(algorithm, view.voters.length));
  const isAvailable =
    algorithm === 'pbft'
      ? hasMatchingReplies(view, facts) && hasPrimary(view, facts)
      : isLed && canConfirmReads(view, facts) && getsRequests(view, facts);
  return { ...view, usable, copies, isAvailable, isUnderReplicated: copies.length < replicas };
}

/** A PBFT client trusts only a result that more nodes send than may lie. */
function hasMatchingReplies(
  { reports, voters }: GroupView,
  { effects = [] }: HealthFacts,
): boolean {
  const { length: liars } = [...reports.keys()].filter((node) =>
    effects.some(
      (each) => each.kind === 'corrupt' && each.how === 'wrong-value' && each.node === node,
    ),
  );
  return Math.max(liars, reports.size - liars) > liarsMax(voters.length);
}

/** Idle PBFT backups keep a primary that has failed. If they form a quorum, the next request replaces it. */
function hasPrimary(view: GroupView, facts: HealthFacts): boolean {
  const roleOf = (node: string) => view.reports.get(node)?.role;
  const follows = (leader: string, node: string): boolean =>
    (leader === view.leader && roleOf(node) !== 'candidate') || canEnterView(facts, leader, node);
  return view.voters
    .filter((voter) => voter === view.leader || roleOf(voter) === 'follower')
    .map((leader) =>
      usableVoters({ ...view, leader }, facts).filter((node) => follows(leader, node)),
    )
    .some(({ length }) => length >= quorumOf('pbft', view.voters.length));
}

function assessData(
  facts: HealthFacts,
  [control, ...partitions]: readonly GroupHealth[],
  causes: readonly string[],
): HealthReport {
  const share = ({ length }: readonly GroupHealth[]): string =>
    length === partitions.length && (length === 1 || facts.answers.length === 0)
      ? 'all data'
      : `${length} of ${partitions.length} partitions`;
  const unavailable = partitions.filter(({ isAvailable }) => !isAvailable);
  if (unavailable.length > 0) {
    const what = unavailable.every((group) => mayServeReads(group, facts)) ? 'writes to ' : '';
    const leader = facts.algorithm === 'pbft' ? 'primary' : 'leader';
    const dropped = new Set(
      facts.effects?.flatMap((each) =>
        each.kind === 'drop' && !dropsHeartbeats(each) ? each.message : [],
      ),
    );
    const drops = dropped.size === 0 ? [] : [`${[...dropped].join(' and ')} messages are dropped`];
    const why = [...causes, ...drops].join(', ') || `no ${leader} has a quorum`;
    return { health: 'unavailable', healthReason: `${what}${share(unavailable)}; ${why}` };
  }
  if (facts.answers.some(({ isFull }) => isFull))
    return { health: 'unavailable', healthReason: `writes to all data; ${causes.join(', ')}` };
  const problems = [...causes];
  const lacking = partitions.filter(({ isUnderReplicated }) => isUnderReplicated);
  if (causes.length === 0 && lacking.length > 0)
    problems.push(`too few replicas of ${share(lacking)}`);
  if (!control?.isAvailable) problems.push('locks and changes of members fail');
  if (problems.length === 0)
    return { health: 'healthy', healthReason: withFaults('all data is available', facts) };
  const healthReason = [...problems, facts.warning ?? 'all data is available'].join(', ');
  return { health: 'degraded', healthReason };
}

/** A Raft leader confirms a read with heartbeats, for which no replica has to store an entry. */
function mayServeReads(group: GroupView, facts: HealthFacts): boolean {
  if (facts.algorithm === 'pbft') return false;
  const effects = (facts.effects ?? []).filter(
    ({ kind }) => kind !== 'disk-full' && kind !== 'disk-slow',
  );
  return assessGroup(group, { ...facts, effects }).isAvailable;
}

function assessServers(facts: HealthFacts, causes: readonly string[]): HealthReport {
  if (causes.length === 0)
    return { health: 'healthy', healthReason: withFaults('all nodes are up', facts) };
  const isAnyUp = facts.nodes.some(({ state }) => state === 'up');
  return { health: isAnyUp ? 'degraded' : 'unavailable', healthReason: causes.join(', ') };
}

/** A fault such as a slow network leaves every replica usable, but requests can still time out. */
function withFaults(text: string, { effects = [] }: HealthFacts): string {
  if (effects.length === 0) return text;
  return `${text}, but ${count(effects.length, 'fault is', 'faults are')} active`;
}

/** For example `node3 is down` and `4 nodes are cut off`. A node is named only for its first problem. */
function describeNodes(facts: HealthFacts, groups: readonly GroupHealth[]): string[] {
  const cutOff = findCutOff(facts, groups);
  // It is not a replica's own problem if its leader is cut off.
  const led = groups.filter(({ leader }) => leader !== null && !cutOff.has(leader));
  const byProblem = new Map<string, string[]>();
  for (const node of facts.nodes.toSorted((a, b) => byNumber(a.name, b.name))) {
    const problem =
      ownProblem(node, facts) ?? (cutOff.has(node.name) ? 'cut off' : replicaProblem(node, led));
    if (problem !== null) byProblem.set(problem, [...(byProblem.get(problem) ?? []), node.name]);
  }
  return [...byProblem].map(([problem, names]) => {
    if (names.length === 1) return `${names[0]} is ${problem}`;
    if (names.length === facts.nodes.length) return `all nodes are ${problem}`;
    return `${names.length === 2 ? names.join(' and ') : `${names.length} nodes`} are ${problem}`;
  });
}

type Node = HealthFacts['nodes'][number];

function ownProblem({ name, state }: Node, facts: HealthFacts): string | null {
  const { effects = [], lostDisks = [] } = facts;
  if (isDown(state)) return state === 'paused' ? state : 'down';
  if (effects.some((each) => each.kind === 'corrupt' && each.node === name)) return 'corrupt';
  if (facts.crowded?.includes(name)) return 'at the limit of open files';
  if (facts.answers.some(({ node, isFull }) => node === name && isFull)) return 'out of memory';
  if (state === 'unreachable' || isHidden(effects, name)) return 'unreachable';
  if (state === 'starting') return state;
  if (lostDisks.includes(name)) return 'running without a disk';
  const disk = diskProblem(effects, name);
  if (disk === null) return null;
  return disk === 'full' ? 'out of disk space' : 'stalled on disk writes';
}

/**
 * Finds the nodes that are separated from the best-connected node. The leader is no good reference, because
 * it may be the one that is cut off, or there may be none.
 */
function findCutOff(facts: HealthFacts, [control]: readonly GroupHealth[]): Set<string> {
  const { effects = [], nodes, partitions } = facts;
  const running = nodes.filter((node) => ownProblem(node, facts) === null).map(({ name }) => name);
  const separated = running
    .sort((a, b) => Number(b === control?.leader) - Number(a === control?.leader))
    .map((one) =>
      partitions === 0
        ? running.filter((other) => areCut(effects, one, other))
        : cutOffFrom(one, facts),
    );
  return new Set(separated.sort((a, b) => a.length - b.length)[0]);
}

function replicaProblem({ name, state }: Node, groups: readonly GroupHealth[]): string | null {
  if (state === 'suspect') return state;
  const own = groups.filter(({ voters }) => voters.includes(name));
  if (own.some(({ usable }) => !usable.includes(name))) return 'unable to replicate';
  return own.some(({ copies }) => !copies.includes(name)) ? 'behind' : null;
}
