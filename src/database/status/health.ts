// Decides whether the data of a cluster is healthy, degraded or unavailable, and says why. `dsys status`,
// `dsys top`, the web UI and `db.status()` all show this result. It follows from what the nodes report and
// from what happened to real requests (group-checks.ts). The active faults only name the cause of a problem.

import { quorumOf } from '../../core/model/configuration.ts';
import type { ControlRow } from '../../core/model/control-row.ts';
import { byNumber } from '../../core/model/ids.ts';
import type { DsysError } from '../../foundation/errors.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { count } from '../../foundation/phrases.ts';
import { warningFor } from '../faults/corruption.ts';
import { type GroupView, groupViews } from './group-views.ts';
import {
  areCut,
  cutOffFrom,
  isDown,
  type ReachabilityFacts,
  usableVoters,
  withSilentLeader,
} from './reachability.ts';

/**
 * `unavailable`: some partition cannot be written or read at `quorum`. `degraded`: all of them can, but a
 * node, a replica or the control group does not work, or requests are close to their timeout.
 */
export type Health = 'healthy' | 'degraded' | 'unavailable';

export interface HealthReport {
  readonly health: Health;
  /** How much data is affected and why, such as `node3 is down, all data is available`. Do not parse it. */
  readonly healthReason: string;
}

/** What happened to the requests that were sent to a group. */
export interface GroupCheck {
  readonly canWrite: boolean;
  readonly canRead: boolean;
  /** They took more than half of their timeouts. A write that arrives during another one waits for both. */
  readonly isSlow: boolean;
  /** Every voter has applied the write. */
  readonly isEverywhere: boolean;
  /** The voters that respond to queries, but are known not to have applied the write in time. */
  readonly lagging: readonly string[];
}

export interface HealthFacts extends ReachabilityFacts {
  /** 0 for a user's servers, about whose data nothing is known. */
  readonly partitions: number;
  /** The state of the control group, if a node reported it. */
  readonly control?: ControlRow | null;
  /** By group. Without them, a group counts as available if it has a leader and a quorum. */
  readonly checks?: readonly GroupCheck[] | undefined;
  /** The active faults. */
  readonly effects?: readonly LiveEffect[];
  /** The nodes that could not start again. One that still runs goes on with its open files. */
  readonly lostDisks?: readonly string[] | undefined;
  /** The nodes that refused to be asked, because they accept no more clients. */
  readonly crowded?: readonly string[] | undefined;
}

export interface GroupHealth extends GroupView {
  /** The voters that can store the leader's entries. */
  readonly usable: readonly string[];
  /** The usable voters that respond and are up to date. */
  readonly copies: readonly string[];
  readonly isAvailable: boolean;
  readonly isUnderReplicated: boolean;
  readonly check: GroupCheck | undefined;
}

/** A replica that is more than this many log entries behind does not count as a copy. */
const behindMax = 1000;

/** `groups` begins with the control group. */
export function assessHealth(facts: HealthFacts): HealthReport & { groups: GroupHealth[] } {
  const groups = groupViews(facts.answers, facts.partitions + 1).map((view, id) =>
    assessGroup(withSilentLeader(view, facts), facts.checks?.[id], facts),
  );
  const causes = describeNodes(facts, groups);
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

function assessGroup(
  view: GroupView,
  check: GroupCheck | undefined,
  facts: HealthFacts,
): GroupHealth {
  const { algorithm = 'raft', hasQuorum = false, control } = facts;
  const usable = usableVoters(view, facts).filter((voter) => !check?.lagging.includes(voter));
  const copies = usable.filter((node) => {
    const report = view.reports.get(node);
    return report !== undefined && report.lastIndex + behindMax >= view.commitIndex;
  });
  const isLed =
    view.leader !== null && (hasQuorum || usable.length >= quorumOf(algorithm, view.voters.length));
  const isAvailable = check === undefined ? isLed : check.canWrite && check.canRead;
  const staying = facts.nodes.length - (control?.departures.length ?? 0);
  const wanted = Math.min(control?.settings.replicationFactor ?? view.voters.length, staying);
  const isUnderReplicated =
    copies.length < Math.max(1, wanted) || (isAvailable && check?.isEverywhere === false);
  return { ...view, usable, copies, isAvailable, isUnderReplicated, check };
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
    const checks = unavailable.map(({ check }) => check);
    const onlyReads = checks.every((check) => check?.canWrite) ? 'reads of ' : '';
    const what = checks.every((check) => check?.canRead) ? 'writes to ' : onlyReads;
    const why = causes.join(', ') || withFaults('requests fail', 'and', facts);
    return { health: 'unavailable', healthReason: `${what}${share(unavailable)}; ${why}` };
  }
  if (facts.answers.some(({ isFull }) => isFull))
    return { health: 'unavailable', healthReason: `writes to all data; ${causes.join(', ')}` };
  const problems = [...causes];
  const lacking = partitions.filter(({ isUnderReplicated }) => isUnderReplicated);
  if (causes.length === 0 && lacking.length > 0)
    problems.push(`too few replicas of ${share(lacking)}`);
  if (partitions.some(({ check }) => check?.isSlow)) problems.push('requests are slow');
  const { effects = [], algorithm = 'raft' } = facts;
  // The checks are exempt from these rules, because they would use up the losses.
  if (effects.some((each) => each.kind === 'lose' && each.key === '*' && !each.containing))
    problems.push('some requests are lost');
  if (!control?.isAvailable) problems.push('locks and changes of members fail');
  if (problems.length === 0)
    return { health: 'healthy', healthReason: withFaults('all data is available', 'but', facts) };
  const corrupt = effects.flatMap((effect) => (effect.kind === 'corrupt' ? effect.how : []));
  const warning = warningFor({ consensus: algorithm, nodes: facts.nodes.length, corrupt });
  const healthReason = [...problems, warning ?? 'all data is available'].join(', ');
  return { health: 'degraded', healthReason };
}

function assessServers(facts: HealthFacts, causes: readonly string[]): HealthReport {
  if (causes.length === 0)
    return { health: 'healthy', healthReason: withFaults('all nodes are up', 'but', facts) };
  const isAnyUp = facts.nodes.some(({ state }) => state === 'up');
  return { health: isAnyUp ? 'degraded' : 'unavailable', healthReason: causes.join(', ') };
}

function withFaults(text: string, word: 'and' | 'but', { effects = [] }: HealthFacts): string {
  if (effects.length === 0) return text;
  return `${text}, ${word} ${count(effects.length, 'fault is', 'faults are')} active`;
}

/** For example `node3 is down` and `4 nodes are cut off`. A node is named only for its first problem. */
function describeNodes(facts: HealthFacts, groups: readonly GroupHealth[]): string[] {
  const cutOff = findCutOff(facts, groups);
  // It is not a replica's own problem if its leader is cut off.
  const led = groups.filter(({ leader }) => leader !== null && !cutOff.has(leader));
  const byProblem = new Map<string, string[]>();
  for (const node of facts.nodes.toSorted((a, b) => byNumber(a.name, b.name))) {
    const problem =
      ownProblem(node, facts) ??
      (cutOff.has(node.name) ? 'cut off' : null) ??
      diskProblem(node, groups, facts) ??
      replicaProblem(node, led);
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
  if (facts.answers.some(({ node, isFull }) => node === name && isFull))
    return facts.isEtcd ? 'out of space' : 'out of memory';
  if (state === 'unreachable' || state === 'starting') return state;
  return lostDisks.includes(name) ? 'running without a disk' : null;
}

/** Names a fault of the node's disk, but only if a write has failed on this node or in its group. */
function diskProblem({ name }: Node, groups: readonly GroupHealth[], facts: HealthFacts) {
  const hasFailed = groups.some(
    ({ voters, check }) =>
      voters.includes(name) && (check?.canWrite === false || check?.lagging.includes(name)),
  );
  const has = (kind: LiveEffect['kind']) =>
    facts.effects?.some((each) => each.kind === kind && 'node' in each && each.node === name);
  if (hasFailed && has('disk-full')) return 'out of disk space';
  return hasFailed && has('disk-slow') ? 'stalled on disk writes' : null;
}

/**
 * Finds the nodes that are separated from the best-connected node. The leader is no good reference, because
 * it may be the one that is cut off, or there may be none.
 */
function findCutOff(facts: HealthFacts, [control]: readonly GroupHealth[]): Set<string> {
  const { effects = [], checks = [], nodes, partitions } = facts;
  const running = nodes.filter((node) => ownProblem(node, facts) === null).map(({ name }) => name);
  // Nodes notice a cut link only after a second, and etcd and a user's servers never report one.
  const isMissed = partitions === 0 || checks.some(({ isEverywhere }) => !isEverywhere);
  const separated = running
    .sort((a, b) => Number(b === control?.leader) - Number(a === control?.leader))
    .map((one) => {
      const cut = running.filter((other) => isMissed && areCut(effects, one, other));
      return [...new Set([...cutOffFrom(one, facts), ...cut])];
    });
  return new Set(separated.sort((a, b) => a.length - b.length)[0]);
}

function replicaProblem({ name }: Node, groups: readonly GroupHealth[]): string | null {
  const own = groups.filter(({ voters }) => voters.includes(name));
  if (own.some(({ usable }) => !usable.includes(name))) return 'unable to replicate';
  return own.some(({ copies }) => !copies.includes(name)) ? 'behind' : null;
}
