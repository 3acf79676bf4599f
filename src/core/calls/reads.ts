// Serves the reads of clients: values, scans, pins, and turns of competing transactions.

import type { Partition } from '../data/partition.ts';
import type { KeyRow } from '../model/applied-state.ts';
import type { CommitCommand, PrepareCommand } from '../model/command.ts';
import type { Entry } from '../model/configuration.ts';
import {
  type GroupId,
  type LogIndex,
  logIndex,
  type NodeId,
  type Tick,
  tick,
} from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { GroupPage, ReadOperation, Result, WatchOperation } from '../model/operation.ts';
import { nowhere, refuse } from '../model/refusal.ts';
import type { ScanOperation } from '../model/scan-operation.ts';
import { type Fence, wireBytes } from '../model/transaction.ts';
import type { RaftOutput } from '../raft/contract.ts';
import { type Liveness, nameOf, reachOf } from '../replicas/liveness.ts';
import type { Replica } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';
import type { Confirmations, Round } from './confirmations.ts';
import { type AllReplicas, fencedMessage, type Writes } from './writes.ts';

type ConfirmedRead = Exclude<ReadOperation, { readonly kind: 'unpin' }>;

interface ReadRequest {
  readonly call: Call;
  readonly replica: Replica;
  readonly partition: Partition;
  readonly operation: ConfirmedRead;
}

/** A read that can be answered once leadership is confirmed. */
interface Question {
  readonly call: Call;
  readonly replica: Replica;
  readonly answer: () => Result;
  /** The transactions that may be about to change the response. */
  readonly writers: () => readonly string[];
  /** Confirms the other partitions that the response covers. */
  readonly round?: Round | undefined;
}

type ReadResult = Extract<Result, { readonly kind: 'read' }>;

export function readResult(item: KeyRow | null, partition: Partition, via: NodeId): ReadResult {
  if (item === null) return { kind: 'read', value: null, version: null, via };
  return { kind: 'read', ...partition.stored(item), via };
}

export function scanResult(operation: ScanOperation, partition: Partition): Result {
  const { pin } = operation;
  const page = pin ? partition.scanPinned(operation, pin) : partition.scan(operation);
  if (page !== null) return { kind: 'scanned', ...page };
  const message = 'the replica no longer has the state that was pinned';
  return refuse({ reason: 'compacted', effect: 'none', message, reach: nowhere });
}

interface ReadOptions {
  readonly calls: Calls;
  readonly writes: Writes;
  readonly allReplicas: AllReplicas;
  readonly confirmations: Confirmations;
  readonly liveness: Liveness;
  readonly bounds: Pick<Bounds, 'scanBytesMax'>;
}

/**
 * Reads with consistency `quorum` or `all` (ReadIndex; Ongaro's thesis, section 6.4): the leader proves
 * by a round of heartbeats that it still leads, and answers once it has applied everything that was
 * committed when the read arrived.
 */
export class Reads {
  readonly #calls: Calls;
  readonly #writes: Writes;
  readonly #allReplicas: AllReplicas;
  readonly #liveness: Liveness;
  readonly #confirmations: Confirmations;
  readonly #bytesMax: number;

  constructor({ calls, writes, allReplicas, confirmations, liveness, bounds }: ReadOptions) {
    this.#confirmations = confirmations;
    this.#bytesMax = bounds.scanBytesMax;
    this.#calls = calls;
    this.#writes = writes;
    this.#allReplicas = allReplicas;
    this.#liveness = liveness;
  }

  /** Starts a read. This node must lead the partition. */
  start(read: ReadRequest): void {
    const { call, replica, partition, operation } = read;
    const { fence } = call.request;
    if (fence !== undefined && partition.transactions.fences.markOf(fence.name) < fence.token) {
      // First record the fence in the log, so that an earlier holder of the lock cannot write after this
      // read.
      this.#writes.raise(call, replica, fence, () => this.start(read));
      return;
    }
    const isShared = operation.kind === 'scan' && operation.pin === undefined;
    const round = isShared ? this.share(call, replica, operation) : undefined;
    this.ask({
      call,
      replica,
      round,
      answer: () => this.#refusalOf(read, fence) ?? this.#read(read, round),
      writers: () => writersOf(partition, operation),
    });
  }

  /** Begins to confirm the other partitions of a request. `all` and a fence need work in each partition. */
  share(call: Call, replica: Replica, { others }: ScanOperation | WatchOperation) {
    const { consistency, fence } = call.request;
    if (others === undefined || consistency !== 'quorum' || fence !== undefined) return undefined;
    return this.#confirmations.begin(call, replica, others);
  }

  /**
   * Starts a round of heartbeats to confirm leadership, or refuses the call. This node must lead the group.
   */
  ask(question: Question): void {
    const { call, replica } = question;
    if (this.#calls.refuseWithoutQuorum(call, replica)) return;
    const result = replica.raft.readIndex();
    if (result.kind !== 'waiting') {
      this.#refuse(question, result.kind);
      return;
    }
    this.#calls.wait(call, {
      for: 'confirmation',
      replica,
      id: result.ticket,
      next: (index) => {
        if (index === null) this.#refuse(question, 'not-leader');
        else this.#onConfirmed(question, index);
      },
    });
  }

  onOutput(replica: Replica, output: RaftOutput): void {
    for (const { ticket, index } of output.reads)
      this.#calls.wake(replica, 'confirmation', index, ticket);
    for (const ticket of output.lostReads) this.#calls.wake(replica, 'confirmation', null, ticket);
  }

  /**
   * Continues a read after leadership was confirmed: waits until `index` is applied and the open transactions
   * on its keys have ended, then responds. `writers` lists those transactions, and is null until `index` is
   * applied.
   */
  #onConfirmed(
    question: Question,
    index: LogIndex,
    writers: readonly string[] | null = null,
  ): void {
    const { call, replica, answer } = question;
    const isApplied = replica.appliedIndex >= index;
    // Wait only for the transactions that were already open when `index` was applied. Any that began later
    // can count as happening after this read.
    const open = isApplied ? stillOpen(replica, writers ?? question.writers) : null;
    if (open === null || open.length > 0 || question.round?.isPending) {
      const next = () => this.#onConfirmed(question, index, open);
      this.#calls.wait(call, { for: 'state', replica, next });
    } else if (call.request.consistency === 'all') {
      this.#allReplicas.start({ call, replica, index, written: null, result: answer });
    } else this.#calls.answer(call, answer());
  }

  #refusalOf({ replica, partition }: ReadRequest, fence: Fence | undefined): Result | null {
    if (fence === undefined || partition.transactions.fences.markOf(fence.name) <= fence.token)
      return null;
    const reach = reachOf(replica, this.#liveness);
    return refuse({ reason: 'fenced', effect: 'none', message: fencedMessage, reach });
  }

  #read({ replica, partition, operation }: ReadRequest, round: Round | undefined): Result {
    if (operation.kind === 'scan') {
      const own = scanResult(operation, partition);
      if (operation.pin !== undefined || own.kind !== 'scanned') return own;
      const indexes = [partition.earlierIndexOf(operation) ?? replica.appliedIndex];
      if (round === undefined) return { ...own, indexes };
      const others = this.#scanOthers(operation, round, wireBytes(own.entries));
      return { ...own, ...others, indexes: indexes.concat(others.indexes) };
    }
    if (operation.kind === 'pin') {
      const index = partition.pin(operation, replica.appliedIndex);
      return { kind: 'pinned', index, holder: this.#liveness.self };
    }
    if (operation.kind === 'conflicts')
      return { kind: 'conflicts', ...partition.conflictsAfter(operation.after) };
    const item = partition.read(operation.key);
    const via = this.#liveness.self;
    const result = readResult(item, partition, via);
    return operation.turn ? { ...result, turn: true } : result;
  }

  /** A partition whose page does not fit into the response is left to a request of its own. */
  #scanOthers(operation: ScanOperation, round: Round, ownBytes: number) {
    const { asOf, packs, ...range } = operation;
    const others: GroupPage[] = [];
    const unserved: GroupId[] = [];
    const indexes: LogIndex[] = [];
    let bytes = ownBytes;
    for (const group of operation.others ?? []) {
      const found = bytes > this.#bytesMax ? null : round.find(group, operation.prefix);
      const page = found?.partition.scan(range);
      bytes += wireBytes(page?.entries ?? []);
      const isServed = found && page && bytes <= this.#bytesMax;
      indexes.push(isServed ? found.index : logIndex(0));
      if (!isServed) unserved.push(group);
      else if (page.entries.length > 0 || page.count) others.push({ group, ...page });
    }
    return { others, unserved, indexes };
  }

  #refuse({ call, replica }: Question, reason: 'not-leader' | 'overloaded'): void {
    const message =
      reason === 'overloaded'
        ? `${nameOf(replica)} has too many reads waiting`
        : `this node does not lead ${nameOf(replica)}`;
    this.#calls.refuse(call, replica, { reason, message });
  }
}

function stillOpen(
  { machine }: Replica,
  writers: readonly string[] | (() => readonly string[]),
): readonly string[] {
  if (machine.kind !== 'data' || machine.partition.transactions.locks.isEmpty) return [];
  const { transactions } = machine.partition;
  const names = typeof writers === 'function' ? writers() : writers;
  return names.filter((name) => transactions.isPrepared(name));
}

/** The open transactions that write what is read. */
export function writersOf({ transactions }: Partition, operation: ConfirmedRead | WatchOperation) {
  if (operation.kind === 'pin') return transactions.locks.writersWith('');
  if (operation.kind === 'conflicts') return [];
  if (operation.kind === 'scan') return transactions.locks.writersWith(operation.prefix);
  if (operation.kind === 'watch' && operation.what === 'prefix')
    return transactions.locks.writersWith(operation.text);
  const writer = transactions.locks.writerOf(
    operation.kind === 'watch' ? operation.text : operation.key,
  );
  return writer === undefined ? [] : [writer];
}

interface Turn {
  /** The version of the key that the client with the turn reads; 0 if the key does not exist. */
  readonly version: number;
  /** When the turn expires, in case its client has died or no longer needs the transaction. */
  readonly endsAt: Tick;
}

/**
 * Clients whose transactions compete for a key take turns: each reads the key when the one before it has
 * used what it read. Otherwise all of them would read the same version, and all but one would fail, again
 * and again.
 *
 * A turn is only advice. Nothing is locked, and a client that does not ask may still be faster.
 */
export class Turns {
  readonly #calls: Calls;
  readonly #reads: Reads;
  /** The current turns in each replica, by key. */
  readonly #turns = new Map<Replica, Map<string, Turn>>();

  constructor(calls: Calls, reads: Reads) {
    this.#calls = calls;
    this.#reads = reads;
  }

  /** Reads the key when it is the caller's turn. This node must lead the partition. */
  start(read: ReadRequest, key: string): void {
    const { call, replica, partition } = read;
    const isOver = () => this.#turns.get(replica)?.has(key) !== true;
    if (!isOver()) {
      this.#calls.wait(call, { for: 'turn', replica, isOver, next: () => this.start(read, key) });
      return;
    }
    const turns = this.#turns.get(replica) ?? new Map<string, Turn>();
    const version = partition.transactions.versionOf(key);
    turns.set(key, { version, endsAt: tick(this.#calls.now + limits.turnTicks) });
    this.#turns.set(replica, turns);
    this.#reads.start(read);
  }

  /** The replica has applied these entries. Ends the turns whose holders have made their attempt. */
  onApplied(replica: Replica, entries: readonly Entry[]): void {
    const { machine } = replica;
    if (machine.kind !== 'data') return;
    const { transactions } = machine.partition;
    this.#end(
      replica,
      (key, { version }) =>
        transactions.versionOf(key) !== version ||
        entries.some((entry) => hasUsed(entry, key, version)),
    );
  }

  /** Ends the turns that have taken too long. */
  tick(): void {
    const isOver = (_: string, { endsAt }: Turn) => endsAt <= this.#calls.now;
    for (const replica of [...this.#turns.keys()]) {
      if (this.#end(replica, isOver)) this.#calls.wake(replica, 'turn', undefined);
    }
  }

  /** This node no longer leads the partition. */
  onFollowing(replica: Replica): void {
    this.#turns.delete(replica);
  }

  /** Ends the replica's turns for which `isOver` is true. Returns true if it has ended any. */
  #end(replica: Replica, isOver: (key: string, turn: Turn) => boolean): boolean {
    const turns = this.#turns.get(replica);
    if (turns === undefined) return false;
    const over = [...turns].filter(([key, turn]) => isOver(key, turn));
    for (const [key] of over) turns.delete(key);
    if (turns.size === 0) this.#turns.delete(replica);
    return over.length > 0;
  }
}

/** True if the entry commits or prepares a transaction that has read this version of the key. */
function hasUsed({ payload }: Entry, key: string, version: number): boolean {
  if (payload.kind !== 'command' || !hasPart(payload.command)) return false;
  return payload.command.part.reads.some((read) => read.key === key && read.version === version);
}

function hasPart(command: { readonly kind: string }): command is CommitCommand | PrepareCommand {
  return command.kind === 'commit' || command.kind === 'prepare';
}
