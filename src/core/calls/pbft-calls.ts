// What a node of a PBFT cluster answers to clients: queries from its own state, and operations on keys in the
// order of the cluster.

import type { NodeOptions } from '../contract.ts';
import type { ApplyResult, Partition } from '../data/partition.ts';
import { assert } from '../model/assert.ts';
import type { ControlRow } from '../model/control-row.ts';
import { controlGroup, groupId, type LogIndex, type NodeId, term } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import {
  isOf,
  type Operation,
  type Refusal,
  type ReplicaQuery,
  type Request,
  type Result,
  type WriteOperation,
} from '../model/operation.ts';
import { nowhere, type RefusalFacts, refuse } from '../model/refusal.ts';
import type { Excerpt, ReplicaView } from '../model/replica-view.ts';
import type { GroupStatus, NodeStatus } from '../model/status.ts';
import type { PbftView } from '../pbft/contract.ts';
import { readResult, scanResult } from './reads.ts';
import { viewOfRow } from './replica-query.ts';
import { validateRequest } from './router.ts';
import { refusalOf } from './writes.ts';

interface PbftFacts {
  readonly isFull: boolean;
  readonly view: PbftView;
  /** The number of commands that were applied. */
  readonly applied: LogIndex;
  readonly partition: Partition;
}

export interface PbftReplica {
  readonly appliedIndex: LogIndex;
  readonly executedBatch: LogIndex;
  readonly raft: Pick<GroupStatus, 'role' | 'term' | 'leader'>;
  readonly machine: { readonly kind: 'data'; readonly partition: Partition };
  readonly hasLeftGroup: false;
  readonly isCopy: () => true;
}

interface Peer {
  isConnected: boolean;
  silentTicks: number;
  wasHeard: boolean;
}

/**
 * Answers the queries that a PBFT node serves from its own state. The single PBFT log is shown both as the
 * control group and as partition 1, with the primary as the leader and the view as the term.
 */
export class PbftStatusQueries {
  readonly #options: NodeOptions;
  /** Sorted. */
  readonly #nodes: readonly NodeId[];
  readonly #peers: ReadonlyMap<NodeId, Peer>;
  #ticks = 0;

  constructor(options: NodeOptions, nodes: readonly NodeId[]) {
    this.#options = options;
    this.#nodes = nodes;
    const peers = nodes.filter((node) => node !== options.self);
    const newPeer = (): Peer => ({ isConnected: false, silentTicks: 0, wasHeard: false });
    this.#peers = new Map(peers.map((node) => [node, newPeer()]));
  }

  tick(ticks: number): void {
    this.#ticks += ticks;
    for (const peer of this.#peers.values()) peer.silentTicks += ticks;
  }

  onPeer(node: NodeId, isConnected: boolean): void {
    const peer = this.#peers.get(node);
    if (peer) peer.isConnected = isConnected;
  }

  onHeard(node: NodeId): void {
    const peer = this.#peers.get(node);
    if (!peer) return;
    peer.silentTicks = 0;
    peer.wasHeard = true;
  }

  /** null: the operation is not a query. */
  answer(operation: Operation, facts: PbftFacts): Result | null {
    switch (operation.kind) {
      case 'status':
        return { kind: 'status', status: this.status(facts) };
      case 'topology': {
        const { members } = this.#options.bootstrap;
        const group = { replicas: this.#nodes, leader: leaderOf(facts) };
        return { kind: 'topology', topology: { members, partitions: 1, groups: [group, group] } };
      }
      case 'hashes': {
        const { partition, applied: appliedIndex } = facts;
        const hashes = [{ group: onlyPartition, appliedIndex, hash: partition.hash() }];
        return { kind: 'hashes', hashes };
      }
      case 'control':
        return { kind: 'control', index: facts.applied, row: this.#row, locks: [] };
      case 'records': {
        const { records = () => ({ until: 0, text: '' }) } = this.#options;
        return { kind: 'records', records: records(operation.since) };
      }
      case 'replica':
        return { kind: 'replica', view: this.replicaView(operation, facts) };
      default:
        return null;
    }
  }

  replicaView(query: ReplicaQuery, facts: PbftFacts): ReplicaView<Excerpt> {
    return viewOfRow(facts.partition.read(query.ofKey), this.#groupStatus(facts), query);
  }

  replica(facts: PbftFacts): PbftReplica {
    const { role, term, leader, appliedIndex } = this.#groupStatus(facts);
    const machine = { kind: 'data', partition: facts.partition } as const;
    const raft = { role, term, leader };
    const { executed: executedBatch } = facts.view;
    return {
      appliedIndex,
      executedBatch,
      raft,
      machine,
      hasLeftGroup: false,
      isCopy: () => true,
    };
  }

  status(facts: PbftFacts): NodeStatus {
    const { self: node, incarnation, counters } = this.#options;
    const { partition, view } = facts;
    const { primary, isChanging, executed, stable: checkpoint } = view;
    const group = this.#groupStatus(facts);
    return {
      node,
      incarnation,
      uptimeMs: this.#ticks * limits.tickMs,
      groups: [
        { ...group, group: controlGroup, keys: 0 },
        { ...group, conflicts: 0, ...partition.knownSize },
      ],
      peers: this.#peerStatus(),
      keys: partition.keys,
      leads: group.role === 'leader' ? 1 : 0,
      pendingOneWrites: 0,
      conflicts: 0,
      pins: partition.pins.count,
      localHealth: 0,
      transactions: [],
      counters: counters(),
      ...(facts.isFull && { isFull: true }),
      pbft: { view: view.view, primary, isChanging, executed, checkpoint },
    };
  }

  #groupStatus(facts: PbftFacts): GroupStatus {
    const { view, applied, partition } = facts;
    const leader = leaderOf(facts);
    return {
      group: onlyPartition,
      role: leader === this.#options.self ? 'leader' : view.isChanging ? 'candidate' : 'follower',
      term: view.view,
      leader,
      lastIndex: applied,
      commitIndex: applied,
      appliedIndex: applied,
      voters: this.#nodes,
      learners: [],
      keys: partition.keys,
    };
  }

  #peerStatus(): NodeStatus['peers'] {
    return [...this.#peers].map(([node, { isConnected, silentTicks, wasHeard }]) => {
      const isSilent = !isConnected || silentTicks >= limits.silenceTicks;
      const belief = wasHeard ? (isSilent ? 'suspect' : 'alive') : 'unknown';
      return {
        node,
        connected: isConnected,
        silentMs: silentTicks * limits.tickMs,
        belief,
        phi: 0,
      };
    });
  }

  /** The state of the control group, which never changes in a PBFT cluster. */
  get #row(): ControlRow {
    const { members, settings, featureLevel } = this.#options.bootstrap;
    return {
      kind: 'control',
      members,
      settings,
      featureLevel,
      epoch: 1,
      placement: [this.#nodes, this.#nodes],
      incarnations: [],
      departures: [],
      removed: [],
    };
  }
}

function leaderOf({ view }: PbftFacts): NodeId | null {
  return view.isChanging ? null : view.primary;
}

/** All keys belong to one partition. */
export const onlyPartition = groupId(1);

/** Returns what is wrong with the request, or null if it is valid. */
export function validateOrdered(request: Request): string | null {
  const { operation, consistency, fence } = request;
  if (!isOf(operation, 'read', 'write') || operation.kind === 'conflicts')
    return `a PBFT cluster does not support ${operation.kind}`;
  const hasTimeLimit = operation.kind === 'put' && operation.ttlMs !== undefined;
  if (consistency !== 'quorum' || fence !== undefined || hasTimeLimit)
    return 'a PBFT cluster supports only the consistency level quorum, without locks and TTLs';
  return validateRequest(request, operation, { partitions: 1, groupOf: () => onlyPartition });
}

interface ExecutionOptions {
  readonly partition: Partition;
  readonly self: NodeId;
  /** The number of the command. */
  readonly index: LogIndex;
}

/**
 * Executes a client's request in a PBFT cluster, where reads are ordered like writes. Every honest node gets
 * the same result, apart from its own name in it. The exception is a node that has lost a pin, for example
 * in a restart. It refuses to scan that pin, which does not affect the replicated state.
 */
export function executeOrdered(request: Request, options: ExecutionOptions): Result {
  const { partition, self: via } = options;
  const fault = validateOrdered(request);
  if (fault !== null) return refused({ reason: 'invalid', message: fault });
  const { operation } = request;
  switch (operation.kind) {
    case 'get':
      return readResult(partition.read(operation.key), partition, via);
    case 'scan':
      return scanResult(operation, partition);
    case 'pin':
      return { kind: 'pinned', index: partition.pin(operation, options.index), holder: null };
    case 'unpin':
      if (!operation.keepsKeys) partition.pins.drop(operation.name);
      return { kind: 'unpinned' };
    default:
      return write(request, operation as WriteOperation, options);
  }
}

/**
 * Executes a write with the timestamp that the client has signed, so that a lying primary cannot choose it.
 */
function write({ session }: Request, operation: WriteOperation, options: ExecutionOptions): Result {
  const { partition, self: via, index } = options;
  assert(session !== null, 'a write without a session is refused');
  const command = { kind: 'write', operation, session, hlc: session.issuedAt } as const;
  const result: ApplyResult = partition.apply({ index, term: term(0) }, command);
  return result.kind === 'written'
    ? { kind: 'written', version: result.version, number: result.number, acks: [via], via }
    : refused(refusalOf(result));
}

function refused(
  facts: Pick<RefusalFacts, 'message' | 'version' | 'issueAfter'> & { reason: Refusal['reason'] },
): Result {
  return refuse({ ...facts, effect: 'none', reach: nowhere });
}
