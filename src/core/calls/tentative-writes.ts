// Writes with consistency `one` (tentative writes; Bayou, Terry et al. 1995): any replica accepts them
// alone, makes them durable in its journal, acknowledges them, and then offers them to the leader until
// their merge is applied. Invariant: a write leaves the journal only when its merge is applied here.

import type { HybridClock } from '../clocks/hlc.ts';
import { type Journal, tentativeVersion } from '../data/journal.ts';
import { countUnseenBytes, parseDecimal } from '../data/merges.ts';
import type { Partition } from '../data/partition.ts';
import { commandSize } from '../model/command.ts';
import type { Supports } from '../model/control-row.ts';
import type { Dot, NodeId } from '../model/ids.ts';
import type { Bounds } from '../model/limits.ts';
import type { SessionRef, TentativeWrite, WriteOperation } from '../model/operation.ts';
import type { Durability, Outbox } from '../replicas/durability.ts';
import type { Replica, StateMachine } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';
import type { Holds } from './holds.ts';

/** A write is offered to the leader again after this long, until its merge is applied here. */
const offerTicks = 20;
/**
 * The maximum number of writes in one offer, so that it fits into a frame. Large writes are also limited by
 * bytes.
 */
const offerWritesMax = 256;

export interface TentativeRequest {
  readonly call: Call;
  readonly replica: Replica;
  readonly partition: Partition;
  readonly journal: Journal;
  readonly operation: WriteOperation;
  readonly session: SessionRef;
}

export interface TentativeWritesOptions {
  readonly self: NodeId;
  readonly supports: Supports;
  readonly calls: Calls;
  readonly holds: Holds;
  readonly clock: HybridClock;
  readonly durability: Durability;
  readonly outbox: Outbox;
  readonly bounds: Pick<
    Bounds,
    'journalWritesMax' | 'journalBytesMax' | 'appendBytesMax' | 'siblingBytesMax'
  >;
}

export class TentativeWrites {
  readonly #options: TentativeWritesOptions;
  /** Replicas whose journal has writes that are not merged yet. */
  readonly #pending = new Set<Replica>();
  #writes = 0;
  #bytes = 0;
  #ticks = 0;

  constructor(options: TentativeWritesOptions) {
    this.#options = options;
  }

  /** Writes accepted here and not merged yet. */
  get pendingWrites(): number {
    return this.#writes;
  }

  /** Takes over a journal that was restored from disk, whose unmerged writes must be offered again. */
  adopt(replica: Replica, journal: Journal): void {
    if (journal.pendingCount === 0) return;
    this.#pending.add(replica);
    this.#writes += journal.pendingCount;
    this.#bytes += journal.pendingBytes;
    this.settle(replica);
  }

  accept(request: TentativeRequest): void {
    const { call, replica, session } = request;
    const { self, calls, clock, durability } = this.#options;
    const refused = this.#refusalOf(request);
    if (refused !== null) {
      calls.refuse(call, null, refused);
      return;
    }
    // Advance this node's clock past the client's timestamp, so that the write gets a later one. `update`
    // ignores a timestamp that is too far ahead.
    clock.update(session.issuedAt);
    const write = this.#addToJournal(request);
    const number = write.delta === undefined ? null : this.#numberOf(request);
    calls.wait(call, { for: 'disk', replica: null });
    durability.add({ kind: 'tentative', group: replica.group, write }, () => {
      const version = tentativeVersion(write);
      calls.answer(call, { kind: 'written', version, acks: [self], number, via: self });
      this.#offer(replica, [write]);
    });
  }

  /** The replica applied a merge or a snapshot: removes from its journal what the log contains now. */
  settle(replica: Replica): void {
    this.#removeFrom(replica, ({ journal, partition }) => journal.settle(partition));
  }

  /**
   * Removes writes from the journal after the leader has reported them as merged. This is for a replica that
   * has left its group, and so no longer sees the merges in its own log.
   */
  settleDots(replica: Replica, dots: readonly Dot[]): void {
    this.#removeFrom(replica, ({ journal }) => journal.settleDots(dots));
  }

  #removeFrom(replica: Replica, remove: (machine: DataMachine) => Iterable<Dot>): void {
    const { machine, group } = replica;
    if (!this.#pending.has(replica) || machine.kind !== 'data') return;
    this.#recount(machine.journal, () => {
      for (const dot of remove(machine))
        this.#options.durability.add({ kind: 'tentative-done', group, dot });
    });
    if (machine.journal.pendingCount === 0) this.#pending.delete(replica);
  }

  /** Offers again what is still pending, possibly to a new leader. */
  tick(ticks: number): void {
    this.#ticks += ticks;
    if (this.#ticks < offerTicks) return;
    this.#ticks = 0;
    for (const replica of this.#pending) this.offerAll(replica);
  }

  offerAll(replica: Replica): void {
    if (!this.#pending.has(replica) || replica.machine.kind !== 'data') return;
    const pending = replica.machine.journal.pending(offerWritesMax);
    this.#offer(replica, firstOf(pending, this.#options.bounds.appendBytesMax));
  }

  /** This node leads the group: proposes the merge of every offered write that is not merged yet. */
  propose(replica: Replica, writes: readonly TentativeWrite[]): void {
    // Writes that a snapshot holds back are offered again later.
    if (replica.machine.kind !== 'data' || this.#options.holds.has(replica)) return;
    const { partition } = replica.machine;
    const options = this.#options.supports('mergedExpiry') ? { keepsTtl: true } : {};
    for (const write of writes) {
      if (partition.hasMerged(write.dot) || replica.isProposed(nameOf(write.dot))) continue;
      // The write was acknowledged, so it is merged even if its timestamp is too far ahead for this clock.
      this.#options.clock.update(write.hlc);
      const result = replica.propose({ kind: 'merge', write, ...options }, nameOf(write.dot));
      if (result.kind !== 'proposed') return;
    }
  }

  #addToJournal({ replica, partition, journal, operation }: TentativeRequest): TentativeWrite {
    const { key } = operation;
    const value = operation.kind === 'put' ? operation.value : null;
    const context = operation.kind === 'increment' ? null : operation.context;
    const hlc = this.#options.clock.now();
    const delta = operation.kind === 'increment' ? operation.delta : undefined;
    const accepted = { key, value, context, hlc, appliedAt: replica.appliedIndex, delta };
    this.#pending.add(replica);
    return this.#recount(journal, () => journal.accept(accepted, partition));
  }

  #recount<T>(journal: Journal, change: () => T): T {
    const { pendingCount, pendingBytes } = journal;
    const result = change();
    this.#writes += journal.pendingCount - pendingCount;
    this.#bytes += journal.pendingBytes - pendingBytes;
    return result;
  }

  #offer(replica: Replica, writes: readonly TentativeWrite[]): void {
    if (writes.length === 0) return;
    const { self, outbox } = this.#options;
    const leader = replica.retiredTo ?? replica.raft.leader;
    if (leader === self) this.propose(replica, writes);
    else if (leader !== null)
      outbox.send(leader, { kind: 'propose-merge', group: replica.group, writes });
  }

  /** The value of a counter, including all increments that this node has seen. */
  #numberOf({ journal, partition, operation }: TentativeRequest): number | null {
    const value = journal.read(operation.key, partition)?.value ?? null;
    return value === null ? null : parseDecimal(value);
  }

  #refusalOf(request: TentativeRequest) {
    const fault =
      faultOf(request) ?? checkSiblingSize(request, this.#options.bounds.siblingBytesMax);
    if (fault !== null) return { reason: 'invalid', message: fault } as const;
    const { journalWritesMax, journalBytesMax } = this.#options.bounds;
    if (this.#writes < journalWritesMax && this.#bytes < journalBytesMax) return null;
    const message = `${this.#writes} writes with consistency one are waiting to be merged`;
    return { reason: 'overloaded', message } as const;
  }
}

/** Returns why a single replica cannot execute this write alone, or null if it can. */
function faultOf({ operation, partition, journal }: TentativeRequest): string | null {
  if (operation.kind !== 'increment') {
    return operation.ifVersion === null ? null : 'conditions need consistency quorum or all';
  }
  if (partition.resolver.policyOf(operation.key) !== 'counter') {
    return 'increments at `one` need the conflict policy counter for this key';
  }
  const value = journal.read(operation.key, partition)?.value ?? null;
  return value === null || parseDecimal(value) !== null ? null : 'the value is not a whole number';
}

/**
 * Returns why the key has no room for another concurrent value, or null if it has. This is checked before the
 * write is acknowledged, because a merge could make room only by discarding an acknowledged value.
 */
function checkSiblingSize(request: TentativeRequest, bytesMax: number): string | null {
  const { operation, partition, journal } = request;
  if (operation.kind !== 'put' || operation.context === null) return null;
  const { key, value, context } = operation;
  const row = partition.resolver.policyOf(key) === 'siblings' ? journal.read(key, partition) : null;
  const bytes = value.length + (row === null ? 0 : countUnseenBytes(row, context));
  if (bytes === value.length || bytes <= bytesMax) return null;
  return (
    `the concurrent values of the key would have ${bytes} bytes, but the maximum is ${bytesMax}; ` +
    'read the key, and replace them with a write that passes its context'
  );
}

function nameOf({ origin, counter }: Dot): string {
  return `${counter} ${origin}`;
}

type DataMachine = Extract<StateMachine, { kind: 'data' }>;

/** The oldest writes that fit into one message. */
function firstOf(writes: readonly TentativeWrite[], bytesMax: number): readonly TentativeWrite[] {
  let bytes = 0;
  let count = 0;
  for (const write of writes) {
    if (count > 0 && bytes >= bytesMax) break;
    bytes += commandSize({ kind: 'merge', write });
    count += 1;
  }
  return writes.slice(0, count);
}
