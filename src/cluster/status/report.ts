// Builds the output of `dsys status --json` from the nodes' responses. Schema 1: fields may be added, but
// not renamed or removed.

import { assert } from '../../core/model/assert.ts';
import { type ConsensusName, liarsMax, quorumOf } from '../../core/model/configuration.ts';
import type { ControlRow } from '../../core/model/control-row.ts';
import type { Latencies } from '../../core/model/latencies.ts';
import type {
  BeliefState,
  GroupStatus,
  NodeStatus,
  OpenTransaction,
  PeerStatus,
} from '../../core/model/status.ts';
import type { ControlState, LockInfo } from '../../database/client/api.ts';
import type { DiskLoss } from '../../database/faults/lost-disks.ts';
import { type GroupView, reached } from '../../database/status/group-views.ts';
import {
  assessHealth,
  type GroupHealth,
  type HealthFacts,
  type HealthReport,
} from '../../database/status/health.ts';
import {
  cutOffFrom,
  type NodeState,
  type ReachabilityFacts,
} from '../../database/status/reachability.ts';
import { sum } from '../../foundation/arrays.ts';
import type { Labels } from '../../foundation/home/labels.ts';
import type { FaultReport } from '../faults/faults.ts';
import type { FaultWarning } from '../faults/warning.ts';
import {
  type Departing,
  type Moves,
  movesOf,
  type NodeMoves,
} from '../membership/pending-moves.ts';
import type {
  ExitRecord,
  LastAction,
  PidRecord,
  ProcessCondition,
} from '../processes/processes.ts';
import { type Balance, balanceOf, type NodeShare, sharesOf } from './balance.ts';

export interface NodeReport {
  readonly name: string;
  readonly state: NodeState;
  readonly pid: number | null;
  readonly address: string;
  /** Where the running node serves its metrics, such as `http://127.0.0.1:7430`. */
  readonly metrics: string | null;
  /** The node's zone, or empty if it has none. */
  readonly zone: string;
  /** All labels, including the zone. */
  readonly labels: Labels;
  /** When the node became a member or was replaced, in ISO 8601. Null if that is unknown. */
  readonly joinedAt: string | null;
  /** When the node last responded to this probe or was heard by a peer, in ISO 8601. Null if unknown. */
  readonly lastSeen: string | null;
  readonly uptimeMs: number | null;
  readonly keys: number | null;
  /** The approximate size of the keys and values in its replicas, or null if it is unknown. */
  readonly bytes: number | null;
  readonly leads: number | null;
  readonly incarnation: number | null;
  /** Running peers to which the node has no connection. */
  readonly silentPeers: readonly string[];
  /** How the active faults affect the node's connections, and any warnings about them. May be empty. */
  readonly disturbances: string;
  /** Set if the node crashed. */
  readonly crash: CrashReport | null;
  /** The node's service. This and the next fields are set only for a user's servers. */
  readonly service?: string;
  /** `HOST:PORT` by the name of the port. */
  readonly addresses?: Readonly<Record<string, string>>;
  readonly url?: string | null;
  /** The address of the server, if it was started outside dsys. */
  readonly upstream?: string | undefined;
  /**
   * The role that the node itself reports, or null if it reports none. Absent if there is no adapter to ask
   * it.
   */
  readonly role?: 'leader' | 'follower' | null;
}

export interface CrashReport {
  readonly exitCode: number | null;
  /** Only for a server of the user: the signal that its exit code stands for. */
  readonly signal?: string | null;
  readonly code: string | null;
  readonly message: string;
  readonly hint: string;
  readonly log: string;
  readonly lastLines: readonly string[];
}

export interface ControlNodeReport {
  readonly name: string;
  readonly role: GroupStatus['role'] | null;
  readonly term: number | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  /** Committed entries that the node has not applied. */
  readonly lag: number | null;
  /** The node's vote in this term, or null if it has not voted or does not report it. */
  readonly votedFor: string | null;
  /** The entries in the log, without those that were compacted. */
  readonly logLength: number | null;
}

/** Numbers of log entries, summed over the partitions of a node. They are null if it does not respond. */
interface NodeProgress {
  readonly name: string;
  readonly committed: number | null;
  readonly applied: number | null;
  readonly lag: number | null;
  readonly logLength: number | null;
}

export interface PartitionReport {
  readonly id: number;
  readonly leader: string | null;
  readonly term: number;
  readonly commitIndex: number;
  /** The voters and the learners. Empty if none of them responds. */
  readonly replicas: readonly string[];
  readonly voters: readonly string[];
  /** The voters that can store the leader's entries. */
  readonly usable: readonly string[];
  /** The voters after all moves, or null if the placement is unknown. */
  readonly desired: readonly string[] | null;
  readonly available: boolean;
  readonly underReplicated: boolean;
  /** The number of voters that respond, reach the leader and are up to date. */
  readonly copies: number;
  /** The number of voters that work with the group, but do not respond to clients. */
  readonly unseen: number;
  /** The largest lag of a replica that responds, or null if none responds. */
  readonly lag: number | null;
  /** A replica with that lag. */
  readonly slowest: string | null;
}

/** The state of a PBFT cluster, as reported by enough nodes that at least one of them is honest. */
interface PbftReport {
  /** The current view. Each view has a different primary, which orders the requests. */
  readonly view: number;
  readonly primary: string;
  /** The number of batches of requests that were executed. */
  readonly executed: number;
  /** The last batch after which a quorum has proved that its states are equal. */
  readonly checkpoint: number;
  /** How many nodes may lie. */
  readonly tolerates: number;
}

export interface ClusterReport extends HealthReport {
  readonly cluster: {
    readonly name: string;
    readonly id: string;
    readonly nodes: number;
    readonly replicationFactor: number;
    readonly partitions: number;
    /** Epoch of the placement; null if unknown. */
    readonly epoch: number | null;
    /** The deliberate bug of its nodes (`dsys up --bug`); null: none. */
    readonly bug: string | null;
    /** The one-way latency of each pair of zones. Only if the cluster was created with `--latency`. */
    readonly latencies?: Latencies;
    /** Where programs that use etcd connect, as `HOST:PORT`. Only if its nodes are etcd servers. */
    readonly endpoints?: readonly string[];
    /** Only if its nodes are servers of the user: the command of the first service. */
    readonly command?: readonly string[];
    readonly services?: readonly string[];
    readonly url?: string | null;
    /**
     * Why the adapter cannot determine the role of a running node. Null if it can, or if there is no
     * adapter.
     */
    readonly rolesProblem?: string | null;
  };
  readonly nodes: readonly NodeReport[];
  readonly consensus: {
    readonly algorithm: ConsensusName;
    /** The PBFT state, or null if the cluster uses Raft or no node has responded. */
    readonly pbft: PbftReport | null;
    /** How many nodes must respond so that the control group can decide. */
    readonly quorum: number;
    readonly control: {
      readonly leader: string | null;
      readonly term: number;
      readonly commitIndex: number;
      readonly voters: readonly string[];
      readonly learners: readonly string[];
      /** Nodes that respond, but are cut off from the leader. */
      readonly cutOff: readonly string[];
      /** The voters that can store the leader's entries. */
      readonly usable: readonly string[];
      readonly available: boolean;
      readonly nodes: readonly ControlNodeReport[];
    };
    readonly partitions: readonly PartitionReport[];
    readonly nodes: readonly NodeProgress[];
  };
  readonly data: {
    readonly keys: number;
    /** The approximate size of one copy of all keys and values, or null if it is unknown. */
    readonly bytes: number | null;
    readonly underReplicated: number;
    readonly unavailable: number;
    readonly pendingOneWrites: number;
    readonly conflicts: number;
    /** The desired number of partition replicas, or null if it is unknown. */
    readonly replicas: number | null;
    /** The number of desired replicas that do not vote yet, or null if it is unknown. */
    readonly moving: number | null;
    /** How evenly the data is spread: the largest share divided by the mean. */
    readonly balance: Balance;
    readonly shares: readonly NodeShare[];
  };
  readonly membership: MembershipReport & MembershipChanges;
  /** Sorted by name. */
  readonly locks: readonly LockInfo[];
  readonly leases?: ControlState['leases'];
  /** Transactions that lock keys at the moment. */
  readonly transactions: readonly OpenTransaction[];
  readonly faults: readonly FaultReport[];
  /** The process that serves Redis clients; null: there is none. */
  readonly redis: GatewayReport | null;
  /** The process of `dsys up --http`; null: there is none. */
  readonly http: (GatewayReport & { readonly url: string; readonly tokenFile: string }) | null;
  /** How far the cluster's clock has been moved ahead. */
  readonly aheadMs: number;
  /** Why faults.json cannot be read, or null if it can. */
  readonly faultsProblem: string | null;
  /** Why faults do not have, or would not have, their effect. */
  readonly warnings: readonly FaultWarning[];
  /** Only if a node has lost its disk. `needsRescue`: some group can never have a quorum again. */
  readonly diskLoss?: DiskLoss & { readonly needsRescue: boolean };
}

interface MembershipChanges {
  readonly joining: readonly NodeMoves[];
  readonly departures: readonly Departing[];
  /** Members that are not in cluster.json, because a join is in progress or was interrupted. */
  readonly unlisted: readonly string[];
  /** Nodes in cluster.json that are no longer members. */
  readonly removed: readonly string[];
}

/** A report from the nodes' statuses alone. It has no health, because no request was sent. */
export type ClusterSurvey = Omit<ClusterReport, keyof HealthReport>;

interface ReportInput extends Omit<HealthFacts, 'partitions'> {
  readonly cluster: Omit<ClusterReport['cluster'], 'epoch'>;
  readonly nodes: readonly NodeReport[];
  /** Has the node begun a join that is not known to have finished? Default: any node may have. */
  readonly isNewcomer?: (node: string) => boolean;
  readonly locks?: readonly LockInfo[];
  readonly leases?: ControlState['leases'];
  readonly faults?: readonly FaultReport[];
  readonly aheadMs?: number;
  readonly faultsProblem?: string | null;
  readonly warnings?: readonly FaultWarning[];
  readonly redis?: GatewayReport | null;
  readonly http?: ClusterReport['http'];
}

export function clusterReport(input: ReportInput): ClusterReport {
  const { nodes, answers, control: row = null, algorithm = 'raft' } = input;
  const cluster = withSettings(input.cluster, row);
  const names = nodes.map((node) => node.name);
  const { groups, ...health } = assessHealth({ ...input, partitions: cluster.partitions });
  const [control, ...partitions] = groups;
  assert(control !== undefined, 'every cluster has a control group');
  const moves = row === null ? null : movesOf(row, groups);
  return {
    ...health,
    cluster,
    nodes,
    consensus: {
      algorithm,
      pbft: pbftReport(answers, { view: control.term, nodes: names.length }),
      quorum: quorumOf(algorithm, control.voters.length || names.length),
      control: controlReport(control, names, input),
      partitions: partitions.map((view, index) => partitionReport(view, index + 1, input)),
      nodes: names.map((name) => nodeProgress(name, partitions, answers)),
    },
    data: dataReport({ partitions, answers, names, moves }),
    membership: { ...membershipReport(answers), ...membershipChanges(names, row, moves, input) },
    locks: input.locks ?? [],
    ...(input.leases && { leases: input.leases }),
    transactions: answers.flatMap(({ transactions }) => transactions),
    faults: input.faults ?? [],
    aheadMs: input.aheadMs ?? 0,
    faultsProblem: input.faultsProblem ?? null,
    warnings: input.warnings ?? [],
    redis: input.redis ?? null,
    http: input.http ?? null,
  };
}

function pbftReport(
  answers: readonly NodeStatus[],
  { view, nodes }: { readonly view: number; readonly nodes: number },
): PbftReport | null {
  const tolerates = liarsMax(nodes);
  const reports = answers.flatMap(({ pbft }) => pbft ?? []);
  const primary = reports.find((report) => report.view === view)?.primary;
  if (primary === undefined) return null;
  const countOf = (what: 'executed' | 'checkpoint'): number => {
    const counts = reports.map((report) => report[what]);
    return reached(counts, tolerates);
  };
  return {
    view,
    primary,
    executed: countOf('executed'),
    checkpoint: countOf('checkpoint'),
    tolerates,
  };
}

function withSettings(
  cluster: ReportInput['cluster'],
  row: ControlRow | null,
): ClusterReport['cluster'] {
  if (row === null) return { ...cluster, epoch: null };
  return { ...cluster, replicationFactor: row.settings.replicationFactor, epoch: row.epoch };
}

function membershipChanges(
  names: readonly string[],
  row: ControlRow | null,
  moves: Moves | null,
  { isNewcomer = () => true }: ReportInput,
): MembershipChanges {
  const members = row?.members.map((member) => member.node as string) ?? names;
  return {
    // An old member also waits for replicas if the placement changed while it was cut off or behind.
    joining: moves?.joining.filter(({ node }) => isNewcomer(node)) ?? [],
    departures: moves?.departures ?? [],
    unlisted: members.filter((member) => !names.includes(member)),
    removed: names.filter((name) => !members.includes(name)),
  };
}

function controlReport(
  view: GroupHealth,
  names: readonly string[],
  facts: ReachabilityFacts,
): ClusterReport['consensus']['control'] {
  const { leader, term, commitIndex, learners, usable, isAvailable: available } = view;
  const voters = view.voters.length > 0 ? view.voters : names;
  const nodes = names.map((name) => controlNode(name, view));
  const cutOff = cutOffFrom(leader, facts);
  return { leader, term, commitIndex, voters, learners, cutOff, usable, available, nodes };
}

function controlNode(name: string, view: GroupView): ControlNodeReport {
  const status = view.reports.get(name);
  if (status === undefined) {
    return {
      name,
      role: null,
      term: null,
      commitIndex: null,
      appliedIndex: null,
      lag: null,
      votedFor: null,
      logLength: null,
    };
  }
  const { role, term, commitIndex, appliedIndex, votedFor = null, logLength = null } = status;
  const lag = Math.max(0, view.commitIndex - appliedIndex);
  return { name, role, term, commitIndex, appliedIndex, lag, votedFor, logLength };
}

function nodeProgress(
  name: string,
  partitions: readonly GroupView[],
  answers: readonly NodeStatus[],
): NodeProgress {
  const answer = answers.find(({ node }) => node === name);
  if (answer === undefined)
    return { name, committed: null, applied: null, lag: null, logLength: null };
  const own = partitions.filter((view) => replicasOf(view).includes(name));
  const total = (field: 'commitIndex' | 'appliedIndex' | 'logLength'): number =>
    sum(own.map(({ reports }) => reports.get(name)?.[field] ?? 0));
  return {
    name,
    committed: total('commitIndex'),
    applied: total('appliedIndex'),
    // A node that has not created its replica yet lacks all entries of that partition.
    lag: sum(own.map((view) => controlNode(name, view).lag ?? view.commitIndex)),
    logLength: answer.groups[0]?.logLength === undefined ? null : total('logLength'),
  };
}

function partitionReport(
  view: GroupHealth,
  id: number,
  { answers, control }: ReportInput,
): PartitionReport {
  const { leader, term, commitIndex, voters, usable } = view;
  const replicas = replicasOf(view);
  const [last] = replicas
    .map((name) => controlNode(name, view))
    .sort((a, b) => (b.lag ?? -1) - (a.lag ?? -1));
  const lag = last?.lag ?? null;
  return {
    id,
    leader,
    term,
    commitIndex,
    replicas,
    voters,
    usable,
    desired: control?.placement[id] ?? null,
    available: view.isAvailable,
    underReplicated: view.isUnderReplicated,
    copies: view.copies.length,
    unseen: usable.filter((voter) => !answers.some(({ node }) => node === voter)).length,
    lag,
    slowest: lag === null ? null : (last?.name ?? null),
  };
}

function dataReport(options: {
  readonly partitions: readonly GroupHealth[];
  readonly answers: readonly NodeStatus[];
  readonly names: readonly string[];
  readonly moves: Moves | null;
}): ClusterReport['data'] {
  const { partitions, answers, names, moves } = options;
  const shares = sharesOf(names, partitions);
  const newest = partitions.map(newestFirst).filter((reports) => reports.length > 0);
  const sized = newest.map((reports) => reports.find(({ bytes }) => bytes !== undefined));
  return {
    keys: sum(partitions.map((view) => view.keys)),
    bytes: sized.length === 0 ? null : totalBytes(sized),
    underReplicated: partitions.filter((view) => view.isUnderReplicated).length,
    unavailable: partitions.filter((view) => !view.isAvailable).length,
    pendingOneWrites: sum(answers.map((answer) => answer.pendingOneWrites)),
    conflicts: sum(newest.map(([report]) => report?.conflicts ?? 0)),
    replicas: moves?.replicas ?? null,
    moving: moves?.remaining ?? null,
    balance: balanceOf(shares),
    shares,
  };
}

function newestFirst({ reports }: GroupView): GroupStatus[] {
  return [...reports.values()].sort((a, b) => b.appliedIndex - a.appliedIndex);
}

/** Returns null unless every size is known. */
export function totalBytes(groups: readonly (GroupStatus | undefined)[]): number | null {
  const known = groups.flatMap((group) => group?.bytes ?? []);
  return known.length < groups.length ? null : sum(known);
}

function replicasOf(view: GroupView): string[] {
  return [...view.voters, ...view.learners].sort();
}

// Derives the state of a node. Separates "stopped by a command", "crashed" and "suspected by the
// other nodes".

export interface StateFacts {
  /** `gone` if there is no recorded process. */
  readonly condition: ProcessCondition;
  readonly record: PidRecord | null;
  readonly lastAction: LastAction | null;
  readonly exit: ExitRecord | null;
  /** True if the node responded to a status query in time. */
  readonly answered: boolean;
  readonly isLoading?: boolean;
  /** Milliseconds since the process was started. */
  readonly ageMs: number;
  /** The machine has been rebooted since the process was started. */
  readonly beforeBoot: boolean;
  /** How many other nodes responded. `suspectedBy` counts those of them that suspect this node. */
  readonly observers: number;
  readonly suspectedBy: number;
}

/** A process younger than this is starting, an older one is unreachable. */
const startingMsMax = 10_000;
/** Time that peers may need to connect to a node that has just started. */
const connectingMsMax = 2_000;

export function nodeState(facts: StateFacts): NodeState {
  if (facts.condition === 'gone') return endedState(facts);
  if (facts.condition === 'paused') return 'paused';
  if (!facts.answered)
    return facts.isLoading || facts.ageMs < startingMsMax ? 'starting' : 'unreachable';
  return isSuspected(facts) ? 'suspect' : 'up';
}

function endedState(facts: StateFacts): NodeState {
  const { record, lastAction, exit } = facts;
  if (record === null) return 'stopped';
  if (lastAction?.pid === record.pid && lastAction.startTime === record.startTime) {
    return lastAction.action === 'kill' ? 'killed' : 'stopped';
  }
  if (exit?.pid === record.pid) return endedInOrder(exit) ? 'stopped' : 'crashed';
  return facts.beforeBoot ? 'stopped' : 'crashed';
}

/** Did the node exit cleanly, because it was asked to stop or was removed by an interrupted `dsys leave`? */
function endedInOrder({ exitCode, code }: ExitRecord): boolean {
  return exitCode === 0 || code === 'member-removed';
}

/** Do all other nodes that responded suspect this one? */
function isSuspected(facts: StateFacts): boolean {
  const settled = facts.ageMs >= connectingMsMax;
  return settled && facts.observers > 0 && facts.suspectedBy === facts.observers;
}

// What the failure detectors of the nodes report about each other, and where they disagree.

/** observer → peer → value */
export type Matrix<Value> = Readonly<Record<string, Readonly<Record<string, Value>>>>;

/** A node's belief about a peer, in the words of `dsys status`. The failure detector calls `up` `alive`. */
type Belief = 'unknown' | 'up' | 'suspect' | 'dead' | 'left';

const words: Readonly<Record<BeliefState, Belief>> = {
  unknown: 'unknown',
  alive: 'up',
  suspect: 'suspect',
  dead: 'dead',
  left: 'left',
};

interface MembershipReport {
  readonly beliefs: Matrix<Belief>;
  /** Suspicion level: −log10 of the probability that a healthy peer is silent for this long. */
  readonly phi: Matrix<number>;
  readonly links: Matrix<'connected' | 'silent'>;
  /** Peers whose state the observers disagree on, sorted. */
  readonly disputed: readonly string[];
  /** observer → its own health score: 0 is healthy, 8 is the worst. */
  readonly localHealth: Readonly<Record<string, number>>;
}

function membershipReport(answers: readonly NodeStatus[]): MembershipReport {
  const beliefs = square(answers, ({ belief }) => words[belief]);
  return {
    beliefs,
    phi: square(answers, ({ phi }) => Math.round(phi * 100) / 100),
    links: square(answers, ({ connected }) => (connected ? 'connected' : 'silent')),
    disputed: disputedIn(beliefs),
    localHealth: Object.fromEntries(answers.map(({ node, localHealth }) => [node, localHealth])),
  };
}

function square<Value>(
  answers: readonly NodeStatus[],
  of: (peer: PeerStatus) => Value,
): Matrix<Value> {
  return Object.fromEntries(
    answers.map(({ node, peers }) => [
      node,
      Object.fromEntries(peers.map((peer) => [peer.node, of(peer)] as const)),
    ]),
  );
}

function disputedIn(beliefs: Matrix<Belief>): string[] {
  const said = new Map<string, Set<Belief>>();
  for (const row of Object.values(beliefs)) {
    for (const [peer, belief] of Object.entries(row)) {
      if (belief === 'unknown') continue;
      said.set(peer, (said.get(peer) ?? new Set<Belief>()).add(belief));
    }
  }
  return [...said].flatMap(([peer, words]) => (words.size > 1 ? [peer] : [])).sort();
}

/** A gateway as it appears in `dsys status --json`. */
export interface GatewayReport {
  readonly name: string;
  readonly state: NodeState;
  readonly address: string;
  readonly pid: number | null;
  readonly uptimeMs: number | null;
}
