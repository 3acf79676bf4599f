// Leads the transactions of one anchor partition to an outcome (two-phase commit; Gray 1978). Its own state
// need not be durable: any of its messages may come twice or from an earlier leader, and only applied log
// entries decide.
//
//   begin ─► prepare each other partition ─► all yes ─► commit ─┐ applied ─► resolve the others ─► forget
//                                        └─► a no, or late ─► abort ─┘
//
// The anchor's own part is checked by the `commit` entry itself. Timers only trigger proposals and
// messages; they never decide.

import type { PreparedRow } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import type { GroupId, LogIndex, Timestamp } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { SessionRef } from '../model/operation.ts';
import {
  type AbortCause,
  because,
  exceedsFrame,
  type GroupPart,
  isSnapshot,
  type Part,
  type ReadValue,
  type TransactionOutcome,
  transactionName,
  valueBytes,
} from '../model/transaction.ts';

/**
 * The actions that the coordinator asks its node to perform. `commit` and `abort` return false if they
 * could not be proposed.
 */
interface CoordinatorActions {
  prepare(group: GroupId, txn: SessionRef, part: Part): void;
  resolve(group: GroupId, txn: SessionRef, outcome: TransactionOutcome): void;
  commit(txn: SessionRef, part: Part, others: readonly GroupId[]): boolean;
  abort(txn: SessionRef, why: AbortCause): boolean;
  forget(txns: readonly SessionRef[]): boolean;
  /** True if another transaction has locked keys of this part, which is in the coordinator's partition. */
  isLocked(part: Part): boolean;
  /** The values that this part would read now. */
  valuesOf(part: Part): readonly ReadValue[];
  /** True if a majority of the partition's replicas is reachable. */
  isReachable(group: GroupId): boolean;
}

/** A transaction whose outcome is not applied yet. */
interface Open {
  readonly txn: SessionRef;
  readonly own: Part;
  readonly others: readonly GroupPart[];
  /**
   * True for a transaction that only reads a snapshot. If its keys are locked, it waits instead of aborting.
   * That cannot deadlock, because a transaction that writes never waits for a lock, but aborts.
   */
  readonly isSnapshot: boolean;
  readonly startedAt: number;
  readonly votes: Map<GroupId, readonly ReadValue[]>;
  /** When to ask again for each missing vote. */
  readonly askAt: Map<GroupId, number>;
  why: AbortCause | null;
  isProposed: boolean;
}

/** A committed transaction that some partitions may not have carried out yet. */
interface Settled {
  readonly txn: SessionRef;
  readonly left: Set<GroupId>;
  tellAt: number;
}

export class Coordinator {
  readonly #actions: CoordinatorActions;
  readonly #open = new Map<string, Open>();
  readonly #settled = new Map<string, Settled>();
  #forgettable: SessionRef[] = [];
  #forgetAt = 0;
  #now = 0;

  constructor(actions: CoordinatorActions) {
    this.#actions = actions;
  }

  get isIdle(): boolean {
    return this.#open.size + this.#settled.size + this.#forgettable.length === 0;
  }

  /** True if this coordinator has begun the transaction, and its outcome is not applied yet. */
  isOpen(txn: SessionRef): boolean {
    return this.#open.has(transactionName(txn));
  }

  /** Begins a transaction, unless it is already open. The first part belongs to this partition. */
  begin(txn: SessionRef, parts: readonly GroupPart[]): void {
    const name = transactionName(txn);
    if (this.#open.has(name)) return;
    const [own, ...others] = parts;
    assert(own !== undefined, 'a transaction has at least one part');
    const open: Open = {
      txn,
      own: own.part,
      others,
      isSnapshot: isSnapshot(parts),
      startedAt: this.#now,
      votes: new Map(),
      askAt: new Map(others.map(({ group }) => [group, this.#now])),
      why: null,
      isProposed: false,
    };
    this.#open.set(name, open);
    this.#advance(open);
  }

  onVoted({ txn, group, no, values }: Voted): void {
    const open = this.#open.get(transactionName(txn));
    if (open === undefined || open.votes.has(group)) return;
    if (no === null) {
      open.votes.set(group, values);
      const bytes = valueBytes([...open.votes.values()].flat());
      if (bytes > limits.transactionBytesMax) open.why ??= because('too-large');
    } else if (open.isSnapshot && no.reason === 'locked') open.askAt.set(group, this.#now + 1);
    else open.why ??= no;
    this.#advance(open);
  }

  /**
   * Called when the outcome was applied. `others` are the partitions that must be told. Returns the values
   * that they have read.
   */
  onDecided(
    txn: SessionRef,
    outcome: TransactionOutcome,
    others: readonly GroupId[] = [],
  ): readonly ReadValue[] {
    const name = transactionName(txn);
    const open = this.#open.get(name);
    this.#open.delete(name);
    const groups = open?.others.map(({ group }) => group) ?? others;
    if (outcome === 'aborted') {
      // Send an abort only once. A partition that misses it will ask.
      for (const group of groups) this.#actions.resolve(group, txn, outcome);
    } else if (groups.length > 0 && !this.#settled.has(name)) {
      const settled = { txn, left: new Set(groups), tellAt: this.#now };
      this.#settled.set(name, settled);
      this.#sendOutcome(settled);
    }
    return [...(open?.votes.values() ?? [])].flat();
  }

  onResolved(txn: SessionRef, group: GroupId): void {
    const settled = this.#settled.get(transactionName(txn));
    settled?.left.delete(group);
    if (settled?.left.size !== 0) return;
    this.#settled.delete(transactionName(txn));
    this.#forgettable.push(txn);
  }

  tick(ticks: number): void {
    this.#now += ticks;
    for (const open of [...this.#open.values()]) {
      if (!open.isProposed && this.#isLate(open)) open.why ??= because('timeout');
      this.#advance(open);
    }
    for (const settled of this.#settled.values()) this.#sendOutcome(settled);
    if (this.#forgettable.length === 0 || this.#now < this.#forgetAt) return;
    this.#forgetAt = this.#now + limits.transactionRepeatTicks;
    if (this.#actions.forget(this.#forgettable)) this.#forgettable = [];
  }

  /**
   * A transaction that cannot get its votes is aborted soon, because it locks keys. One whose votes are
   * merely slow gets more time, because its next attempt would be just as slow.
   */
  #isLate({ startedAt, others, votes }: Open): boolean {
    const ticks = this.#now - startedAt;
    if (ticks < limits.transactionTicks) return false;
    const canVote = ({ group }: GroupPart) => votes.has(group) || this.#actions.isReachable(group);
    return ticks >= limits.transactionTicksMax || !others.every(canVote);
  }

  #advance(open: Open): void {
    if (open.isProposed) return;
    const { txn, own, others, votes } = open;
    if (exceedsFrame([...votes.values(), this.#actions.valuesOf(own)].flat()))
      open.why ??= because('too-large');
    if (open.why !== null) open.isProposed = this.#actions.abort(txn, open.why);
    else if (votes.size < others.length) this.#askForVotes(open);
    else if (!open.isSnapshot || !this.#actions.isLocked(own)) {
      const groups = others.map(({ group }) => group);
      open.isProposed = this.#actions.commit(txn, own, groups);
    }
  }

  #askForVotes({ txn, others, votes, askAt }: Open): void {
    for (const { group, part } of others) {
      if (votes.has(group) || (askAt.get(group) ?? 0) > this.#now) continue;
      askAt.set(group, this.#now + limits.transactionRepeatTicks);
      this.#actions.prepare(group, txn, part);
    }
  }

  #sendOutcome(settled: Settled): void {
    if (settled.tellAt > this.#now) return;
    settled.tellAt = this.#now + limits.transactionRepeatTicks;
    for (const group of [...settled.left]) {
      this.#actions.resolve(group, settled.txn, 'committed');
    }
  }
}

/**
 * Runs on the leader of a partition that has voted for transactions. If an outcome takes too long, it asks
 * the deciding partition, whose coordinator may be gone.
 */
export class Participant {
  /** When to ask for each outcome. */
  readonly #askAt = new Map<string, number>();
  #now = 0;

  /** Returns the transactions whose outcome is to be asked for now. */
  tick(ticks: number, prepared: Iterable<PreparedRow>): readonly PreparedRow[] {
    this.#now += ticks;
    const due: PreparedRow[] = [];
    const known = new Set<string>();
    for (const row of prepared) {
      const name = transactionName(row.txn);
      known.add(name);
      const askAt = this.#askAt.get(name) ?? this.#now + limits.transactionAskTicks;
      const isDue = askAt <= this.#now;
      if (isDue) due.push(row);
      this.#askAt.set(name, isDue ? this.#now + limits.transactionRepeatTicks : askAt);
    }
    for (const name of this.#askAt.keys()) if (!known.has(name)) this.#askAt.delete(name);
    return due;
  }
}

/** Asks a partition for its vote. The deciding partition (`anchor`) repeats it until the vote arrives. */
interface Prepare {
  readonly kind: 'prepare';
  readonly txn: SessionRef;
  readonly anchor: GroupId;
  readonly part: Part;
}

/** The response to `Prepare`. */
interface Voted {
  readonly kind: 'voted';
  readonly txn: SessionRef;
  readonly group: GroupId;
  /** Why the partition votes no, or null if it votes yes. */
  readonly no: AbortCause | null;
  readonly values: readonly ReadValue[];
}

/** Tells a partition the outcome. The deciding partition repeats a commit until it is confirmed. */
interface Resolve {
  readonly kind: 'resolve';
  readonly txn: SessionRef;
  readonly anchor: GroupId;
  readonly outcome: TransactionOutcome;
  /** See `ResolveCommand`. */
  readonly committedAt?: Timestamp;
}

/** The response to `Resolve`, once the outcome is carried out. */
interface Resolved {
  readonly kind: 'resolved';
  readonly txn: SessionRef;
  readonly group: GroupId;
  /** The entry that has written the part. Absent in the response to a repetition. */
  readonly index?: LogIndex;
}

/** Asks the deciding partition for the outcome. Sent by a partition that has waited too long for it. */
interface Ask {
  readonly kind: 'ask';
  readonly txn: SessionRef;
  readonly group: GroupId;
}

/**
 * Messages between the leaders of the partitions of a transaction. Each may be lost, late or doubled.
 */
export type TransactionMessage = Prepare | Voted | Resolve | Resolved | Ask;
