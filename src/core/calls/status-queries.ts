// Queries that a node answers from its own state: status, topology, hashes, control, records, replica.

import type { ClusterTime } from '../clocks/hlc.ts';
import { assertNever } from '../model/assert.ts';
import type { Member } from '../model/control-row.ts';
import type { Incarnation, NodeId, Tick } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { NodeQuery, Records, Result, Topology } from '../model/operation.ts';
import { nowhere, refuse } from '../model/refusal.ts';
import type {
  AdvanceStatus,
  GroupStatus,
  NodeStatus,
  PeerStatus,
  ReplicaHash,
} from '../model/status.ts';
import { withKnownAddresses } from '../replicas/known-members.ts';
import type { Detector, Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Leases } from './administration.ts';
import type { Heaps } from './heaps.ts';
import type { Load } from './load.ts';
import { viewOfReplica } from './replica-query.ts';
import type { TentativeWrites } from './tentative-writes.ts';
import type { TransactionCalls } from './transaction-calls.ts';

export interface StatusQueriesOptions {
  readonly self: NodeId;
  readonly incarnation: Incarnation;
  /** The members that the host knew when the node started. */
  readonly members: readonly Member[];
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly heaps: Heaps;
  readonly load: Load;
  readonly detector: Detector;
  readonly tentativeWrites: TentativeWrites;
  readonly transactions: Pick<TransactionCalls, 'open'>;
  readonly leases: Pick<Leases, 'isSettled' | 'withFreeTime'>;
  readonly time: ClusterTime;
  readonly now: () => Tick;
  readonly counters: () => Readonly<Record<string, number>>;
  readonly records: (since: number) => Records;
}

export class StatusQueries {
  readonly #options: StatusQueriesOptions;

  constructor(options: StatusQueriesOptions) {
    this.#options = options;
  }

  answer(query: NodeQuery): Result {
    switch (query.kind) {
      case 'status':
        return { kind: 'status', status: this.status() };
      case 'topology':
        return this.#topology();
      case 'hashes':
        return { kind: 'hashes', hashes: this.hashes() };
      case 'control':
        return this.#control();
      case 'records':
        return { kind: 'records', records: this.#options.records(query.since) };
      case 'replica': {
        const replica = this.#options.replicas.get(query.group);
        return { kind: 'replica', view: viewOfReplica(replica, query) };
      }
      default:
        return assertNever(query);
    }
  }

  status(): NodeStatus {
    const { self, incarnation, replicas, detector, tentativeWrites, now } = this.#options;
    const groups = replicas.all.map(statusOf);
    return {
      node: self,
      incarnation,
      uptimeMs: now() * limits.tickMs,
      groups,
      peers: this.#peers(),
      keys: groups.reduce((sum, group) => sum + group.keys, 0),
      leads: groups.filter((group) => group.group !== 0 && group.role === 'leader').length,
      pendingOneWrites: tentativeWrites.pendingWrites,
      conflicts: replicas.all.reduce((sum, replica) => sum + conflictsOf(replica), 0),
      pins: replicas.all.reduce((sum, replica) => sum + pinsOf(replica), 0),
      localHealth: detector.localHealth,
      transactions: this.#options.transactions.open,
      counters: this.#options.counters(),
      requests: this.#options.load.counts,
      ...(this.#options.heaps.pressureOf(self) !== 'none' && { isFull: true }),
      ...(this.#options.time.aheadMs > 0 && { advance: this.#advance() }),
    };
  }

  #advance(): AdvanceStatus {
    const { replicas, leases, time } = this.#options;
    const dueMs = Math.min(time.reachedMs, time.landedMs);
    const settled = replicas.all.filter(({ raft, point, machine }) => {
      if (!raft.isLeader || point.term !== raft.term || dueMs === 0) return false;
      return machine.kind === 'data'
        ? machine.partition.expired(dueMs, 1).length === 0
        : leases.isSettled;
    });
    return { aheadMs: time.aheadMs, settled: settled.map(({ group }) => group) };
  }

  #peers(): PeerStatus[] {
    const { liveness, detector } = this.#options;
    const beliefs = detector.beliefs();
    return liveness.peers.map((node) => {
      const belief = beliefs.get(node);
      return {
        node,
        connected: liveness.connected(node),
        silentMs: liveness.silentTicks(node) * limits.tickMs,
        belief: belief?.state ?? 'unknown',
        phi: belief?.phi ?? 0,
      };
    });
  }

  #topology(): Result {
    const { replicas } = this.#options;
    const row = replicas.controlRow;
    if (row === null) return notJoinedYet();
    const groups: Topology['groups'][number][] = row.placement.map((nodes) => ({
      replicas: nodes,
      leader: null,
    }));
    for (const replica of replicas.all) {
      if (replica.retiredTo !== null) continue;
      const { leader } = replica.raft;
      groups[replica.group] = { replicas: replica.voters, leader };
    }
    const { settings } = row;
    const members = withKnownAddresses(row.members, this.#options.members);
    return { kind: 'topology', topology: { members, partitions: settings.partitions, groups } };
  }

  #control(): Result {
    const { replicas, members: known } = this.#options;
    const { control } = replicas;
    if (control?.machine.kind !== 'control') return notJoinedYet();
    const { row, locks } = control.machine.control;
    const members = withKnownAddresses(row.members, known);
    const index = control.appliedIndex;
    const held = locks.status().map((lock) => this.#options.leases.withFreeTime(lock));
    return { kind: 'control', index, row: { ...row, members }, locks: held };
  }

  hashes(): readonly ReplicaHash[] {
    return this.#options.replicas.all.flatMap(({ group, machine, appliedIndex }) =>
      machine.kind === 'data' ? [{ group, appliedIndex, hash: machine.partition.hash() }] : [],
    );
  }
}

/** The refusal of a joining node. It knows no members yet, and a client would believe an empty list. */
function notJoinedYet(): Result {
  const message = 'this node is joining and has not heard from the control group yet';
  return refuse({ reason: 'unavailable', effect: 'none', message, reach: nowhere });
}

function statusOf(replica: Replica): GroupStatus {
  const view = replica.raft.view();
  return {
    group: replica.group,
    role: view.role,
    term: view.term,
    leader: view.leader,
    lastIndex: view.lastIndex,
    commitIndex: view.commitIndex,
    appliedIndex: replica.appliedIndex,
    voters: view.configuration.voters,
    learners: view.configuration.learners,
    keys: replica.machine.kind === 'data' ? replica.machine.partition.keys : 0,
    conflicts: conflictsOf(replica),
    ...(replica.machine.kind === 'data' && replica.machine.partition.knownSize),
    logLength: view.lastIndex - view.start.index,
    ...(view.votedFor !== null && { votedFor: view.votedFor }),
  };
}

function conflictsOf({ machine }: Replica): number {
  return machine.kind === 'data' ? machine.partition.conflicts : 0;
}

function pinsOf({ machine }: Replica): number {
  return machine.kind === 'data' ? machine.partition.pins.count : 0;
}
