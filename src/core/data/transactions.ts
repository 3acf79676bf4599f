// What the log does with transactions. One partition, the anchor, decides the outcome and remembers it;
// the others vote once, lock their keys, and wait for the outcome.
//
//   others   prepare: valid? lock, remember the vote ──► resolve: write or not, unlock
//   anchor   commit: still open and valid? write, remember the outcome ──► forget, when all have resolved
//            abort:  still open? remember that it never commits
//
// An outcome is final: a `decided` row keeps it until the others have it, and the session refuses late
// copies afterwards. Rules and their proofs: docs/internals/transactions.md.

import {
  type DecidedRow,
  type MarkRow,
  type PreparedRow,
  RowTable,
} from '../model/applied-state.ts';
import { assertNever } from '../model/assert.ts';
import type {
  CommitCommand,
  PrepareCommand,
  ResolveCommand,
  TransactionCommand,
} from '../model/command.ts';
import {
  type GroupId,
  type LogIndex,
  logIndex,
  type Timestamp,
  zeroTimestamp,
} from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { SessionRef } from '../model/operation.ts';
import {
  type AbortCause,
  because,
  exceedsFrame,
  type Fence,
  isSnapshot,
  type Part,
  partBytes,
  type ReadValue,
  transactionName,
  valueBytes,
} from '../model/transaction.ts';
import { expiryAfter } from './expiries.ts';
import type { Keys } from './keys.ts';
import type { Position } from './merges.ts';
import type { RowsByKind, Table } from './rows.ts';
import type { SessionLookup, Sessions } from './sessions.ts';
export type TransactionBounds = Pick<Bounds, 'preparedMax' | 'decidedMax' | 'marksMax'>;

interface Vote {
  readonly kind: 'voted';
  readonly txn: SessionRef;
  readonly anchor: GroupId;
  /** Why the partition votes no, or null if it votes yes. */
  readonly no: AbortCause | null;
  readonly values: readonly ReadValue[];
}

/** `gone`: the session has expired, so it is not known whether the transaction was committed before. */
type Decision =
  | { readonly outcome: 'committed'; readonly index: LogIndex; readonly why: null }
  | { readonly outcome: 'aborted'; readonly why: AbortCause }
  | { readonly outcome: 'gone'; readonly why: null; readonly horizon: Timestamp };

export type Decided = Decision & {
  readonly kind: 'decided';
  readonly txn: SessionRef;
  /** Only the entry that commits has the values that it read. */
  readonly values: readonly ReadValue[];
};

export type TransactionResult =
  | Vote
  | Decided
  /** `index` is null unless this entry has written the part. */
  | {
      readonly kind: 'resolved';
      readonly txn: SessionRef;
      readonly anchor: GroupId;
      readonly index: LogIndex | null;
    }
  /** A transaction of an earlier holder of the lock is open. Nothing has changed. */
  | { readonly kind: 'locked' }
  | { readonly kind: 'done' };

interface TransactionsOptions {
  readonly bounds: TransactionBounds;
  readonly sessions: Sessions;
  readonly keys: Pick<Keys, 'get' | 'stored' | 'write'>;
}

type Proposal = Pick<PrepareCommand, 'txn' | 'part' | 'wallMs'>;

export class Transactions {
  readonly locks = new Locks();
  readonly decided = new RowTable<DecidedRow>(({ txn }) => transactionName(txn));
  readonly fences: Fences;
  readonly tables: readonly Table[];
  readonly #options: TransactionsOptions;

  constructor(options: TransactionsOptions) {
    this.#options = options;
    this.fences = new Fences(options.bounds.marksMax);
    this.tables = [this.locks.table, this.decided, this.fences.table];
  }

  restore({ prepared, decided, mark }: RowsByKind, markFloor: LogIndex): void {
    this.locks.restore(prepared);
    this.decided.restore(decided);
    this.fences.restore(mark, markFloor);
  }

  /**
   * Checks whether a single write may change the key, and returns the obstacle or null. If the write has a
   * valid fencing token, earlier holders of that lock are refused from then on.
   */
  admit(key: string, fence: Fence | null): 'locked' | 'fenced' | null {
    if (this.locks.isLocked(key)) return 'locked';
    if (fence === null) return null;
    if (this.locks.blocks(fence)) return 'locked';
    if (this.fences.isOutdated(fence)) return 'fenced';
    this.fences.raise(fence);
    return null;
  }

  /** 0 when the key has no value. */
  versionOf(key: string): number {
    const item = this.#options.keys.get(key);
    return item === null || item.value === null ? 0 : item.version.index;
  }

  isPrepared(name: string): boolean {
    return this.locks.table.get(name) !== undefined;
  }

  apply(command: TransactionCommand, at: Position, hlc: Timestamp): TransactionResult {
    switch (command.kind) {
      case 'prepare':
        return this.#prepare(command, hlc);
      case 'commit':
        return this.#commit(command, at, hlc);
      case 'abort':
        return this.#abort(command.txn, command.why, hlc);
      case 'resolve':
        return this.#resolve(command, at, hlc);
      case 'forget':
        for (const txn of command.txns) this.decided.delete(transactionName(txn));
        return { kind: 'done' };
      case 'raise':
        if (this.locks.blocks(command.fence)) return { kind: 'locked' };
        this.fences.raise(command.fence);
        return { kind: 'done' };
      default:
        return assertNever(command);
    }
  }

  /** Votes yes at most once for each transaction, so a late copy never locks or writes again. */
  #prepare(proposal: PrepareCommand, hlc: Timestamp): Vote {
    const { txn, anchor, part, wallMs } = proposal;
    const { sessions } = this.#options;
    const known = this.locks.table.get(transactionName(txn));
    if (known !== undefined) return this.#vote(known, null);
    const late = sessions.recall(txn, hlc);
    const no = late === null ? (this.#overload(part) ?? this.obstacleTo(part)) : causeOf(late);
    if (no !== null) return this.#vote(proposal, no);
    const row: PreparedRow = { kind: 'prepared', txn, anchor, part, wallMs };
    this.locks.add(row);
    for (const fence of part.fences) this.fences.raise(fence);
    sessions.remember(txn, hlc, { kind: 'prepared' });
    return this.#vote(row, null);
  }

  /**
   * Returns the vote if it can be given without a log entry, or null if the proposal must go through the
   * log.
   */
  voteWithoutLog(proposal: Omit<PreparedRow, 'kind' | 'wallMs'>): Vote | null {
    const known = this.locks.table.get(transactionName(proposal.txn));
    if (known !== undefined) return this.#vote(known, null);
    const isTooLarge = exceedsFrame(this.valuesOf(proposal.part));
    const no = isTooLarge ? because('too-large') : this.obstacleTo(proposal.part);
    // Do not vote no yet because of a locked key: the lock may be released before this proposal is applied. A
    // read-only snapshot does get its no at once, because the coordinator asks again soon anyway.
    const isFinal = no !== null && (no.reason !== 'locked' || isSnapshot([proposal]));
    return isFinal ? this.#vote(proposal, no) : null;
  }

  /**
   * Decides the transaction after all other partitions have voted yes. This partition's own part is checked
   * and written in the same step, so it needs no lock.
   */
  #commit({ others, sharesTime, ...own }: CommitCommand, at: Position, hlc: Timestamp): Decided {
    const { txn, part } = own;
    const { sessions, bounds } = this.#options;
    const known = this.decisionOn(txn);
    sessions.recall(txn, hlc);
    if (known !== null) return { kind: 'decided', txn, values: [], ...known };
    const isFull = others.length > 0 && this.decided.count >= bounds.decidedMax;
    const why = isFull ? overloaded : this.obstacleTo(part);
    if (why !== null) return this.#rememberAborted(txn, why, hlc);
    const values = this.valuesOf(part);
    for (const fence of part.fences) this.fences.raise(fence);
    this.#write(own, at, hlc);
    if (others.length > 0)
      this.decided.set({
        kind: 'decided',
        txn,
        index: at.index,
        others,
        ...(sharesTime && { committedAt: hlc }),
      });
    sessions.remember(txn, hlc, { kind: 'committed', index: at.index });
    return { kind: 'decided', txn, values, outcome: 'committed', index: at.index, why: null };
  }

  #abort(txn: SessionRef, why: AbortCause, hlc: Timestamp): Decided {
    const known = this.decisionOn(txn);
    this.#options.sessions.recall(txn, hlc);
    if (known !== null) return { kind: 'decided', txn, values: [], ...known };
    return this.#rememberAborted(txn, why, hlc);
  }

  #resolve({ txn, anchor, outcome, committedAt }: ResolveCommand, at: Position, hlc: Timestamp) {
    const row = this.locks.table.get(transactionName(txn));
    if (row !== undefined) this.locks.remove(row);
    const isWritten = row !== undefined && outcome === 'committed';
    if (isWritten) this.#write(row, at, committedAt ?? hlc);
    return { kind: 'resolved', txn, anchor, index: isWritten ? at.index : null } as const;
  }

  #write({ txn, part, wallMs }: Proposal, at: Position, hlc: Timestamp): void {
    const name = transactionName(txn);
    for (const { key, value, ttlMs, expiresAt, lease } of part.writes) {
      // These writes need no condition or context, because the reads were already validated.
      const operation =
        value === null
          ? ({ kind: 'delete', key, ifVersion: null, context: null } as const)
          : ({ kind: 'put', key, value, ifVersion: null, context: null } as const);
      const expiry =
        expiresAt === undefined ? expiryAfter(ttlMs, wallMs, lease) : { at: expiresAt };
      this.#options.keys.write({ at, hlc, operation, expiry, txn: name });
    }
  }

  /**
   * The outcome of a transaction that this partition decides, or null while it is open. An outcome never
   * changes.
   */
  decisionOn(txn: SessionRef): Decision | null {
    // Check this table first, because the session may be evicted before all partitions know the outcome.
    const row = this.decided.get(transactionName(txn));
    if (row !== undefined) return { outcome: 'committed', index: row.index, why: null };
    const known = this.#options.sessions.find(txn);
    switch (known?.kind) {
      case undefined:
        return null;
      case 'committed':
        return { outcome: 'committed', index: known.index, why: null };
      case 'aborted':
        return { outcome: 'aborted', why: known.why };
      case 'session-expired':
        return { outcome: 'gone', why: null, horizon: known.horizon };
      default:
        // The client has used this sequence number for something other than a transaction.
        return { outcome: 'gone', why: null, horizon: zeroTimestamp };
    }
  }

  /** Why the part cannot be carried out now; null: it can. */
  obstacleTo({ reads, writes, fences }: Part): AbortCause | null {
    for (const { key, version } of reads) {
      if (this.locks.writerOf(key) !== undefined) return because('locked', key);
      if (version !== null && version !== this.versionOf(key)) {
        return because('changed', key);
      }
    }
    for (const { key } of writes) {
      if (this.locks.isLocked(key)) return because('locked', key);
    }
    if (valueBytes(this.valuesOf({ reads })) > limits.transactionBytesMax) {
      return because('too-large');
    }
    for (const fence of fences) {
      if (this.fences.isOutdated(fence)) return because('fenced', fence.name);
      if (this.locks.blocks(fence)) return because('locked', fence.name);
    }
    return null;
  }

  #overload(part: Part): AbortCause | null {
    const isFull =
      this.locks.table.count >= this.#options.bounds.preparedMax ||
      this.locks.bytes + partBytes(part) > limits.preparedBytesMax;
    return isFull ? overloaded : null;
  }

  #rememberAborted(txn: SessionRef, why: AbortCause, hlc: Timestamp): Decided {
    this.#options.sessions.remember(txn, hlc, { kind: 'aborted', why });
    return { kind: 'decided', txn, values: [], outcome: 'aborted', why };
  }

  #vote({ txn, anchor, part }: Omit<PreparedRow, 'kind' | 'wallMs'>, no: AbortCause | null): Vote {
    return { kind: 'voted', txn, anchor, no, values: no === null ? this.valuesOf(part) : [] };
  }

  valuesOf({ reads }: Pick<Part, 'reads'>): readonly ReadValue[] {
    return reads
      .filter(({ version }) => version === null)
      .map(({ key }) => {
        const item = this.#options.keys.get(key);
        if (item === null) return { key, value: null, version: null };
        return { key, ...this.#options.keys.stored(item) };
      });
  }
}

const overloaded = because('overloaded');

/**
 * The reason for voting no when the client's session already has a result for this transaction, or has
 * expired so that the partition cannot tell.
 */
function causeOf(known: Exclude<SessionLookup, null>): AbortCause {
  if (known.kind !== 'session-expired') return because('timeout');
  return { reason: 'expired', name: '', issueAfter: known.horizon };
}

/**
 * The keys that open transactions lock: those that they read are shared, those that they write are
 * exclusive. A lock is part of the replicated state and lasts until its transaction is resolved.
 */
class Locks {
  readonly table = new RowTable<PreparedRow>(({ txn }) => transactionName(txn));
  /** The transaction that writes each key. */
  readonly #writers = new Map<string, string>();
  /** How many transactions only read each key. */
  readonly #readers = new Map<string, number>();
  #bytes = 0;

  /** The approximate size of all parts. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.table.count === 0;
  }

  get keys(): readonly string[] {
    return [...this.#writers.keys(), ...this.#readers.keys()];
  }

  isLocked(key: string): boolean {
    return this.#writers.has(key) || this.#readers.has(key);
  }

  /** The transaction that may be about to change the key; undefined when there is none. */
  writerOf(key: string): string | undefined {
    return this.#writers.get(key);
  }

  /** The transactions that may be about to change keys with this prefix. */
  writersWith(prefix: string): readonly string[] {
    const writers = new Set<string>();
    for (const [key, writer] of this.#writers) if (key.startsWith(prefix)) writers.add(writer);
    return [...writers];
  }

  /**
   * True when an earlier holder of the same lock has an open transaction. It may still write here,
   * so the later holder must wait.
   */
  blocks({ name, token }: Fence): boolean {
    for (const { part } of this.table.rows()) {
      if (part.fences.some((fence) => fence.name === name && fence.token < token)) return true;
    }
    return false;
  }

  add(row: PreparedRow): void {
    this.table.set(row);
    this.#index(row);
  }

  remove(row: PreparedRow): void {
    this.table.delete(transactionName(row.txn));
    this.#bytes -= partBytes(row.part);
    for (const { key } of row.part.writes) this.#writers.delete(key);
    for (const key of keysOnlyRead(row.part)) {
      const left = (this.#readers.get(key) ?? 0) - 1;
      if (left > 0) this.#readers.set(key, left);
      else this.#readers.delete(key);
    }
  }

  restore(rows: readonly PreparedRow[]): void {
    this.table.restore(rows);
    this.#writers.clear();
    this.#readers.clear();
    this.#bytes = 0;
    for (const row of rows) this.#index(row);
  }

  #index({ txn, part }: PreparedRow): void {
    this.#bytes += partBytes(part);
    for (const { key } of part.writes) this.#writers.set(key, transactionName(txn));
    for (const key of keysOnlyRead(part)) this.#readers.set(key, (this.#readers.get(key) ?? 0) + 1);
  }
}

/** The distinct keys that the part reads but does not write. */
function keysOnlyRead({ reads, writes }: Part): Iterable<string> {
  const keys = new Set(reads.map(({ key }) => key));
  for (const { key } of writes) keys.delete(key);
  return keys;
}

/**
 * Remembers the greatest fencing token (the mark) of each lock. A smaller token belongs to an earlier holder
 * and is refused (Burrows, Chubby, 2006, section 2.4). If there are too many locks, the one with the lowest
 * mark is evicted. Its mark becomes the `floor` for all locks without a row, so no mark ever decreases.
 */
class Fences {
  readonly table = new RowTable<MarkRow>(({ name }) => name);
  readonly #marksMax: number;
  #floor = logIndex(0);

  constructor(marksMax: number) {
    this.#marksMax = marksMax;
  }

  get floor(): LogIndex {
    return this.#floor;
  }

  markOf(name: string): LogIndex {
    return this.table.get(name)?.token ?? this.#floor;
  }

  /** True when a later holder of the lock has been active here. */
  isOutdated({ name, token }: Fence): boolean {
    return token < this.markOf(name);
  }

  raise({ name, token }: Fence): void {
    if (token <= this.markOf(name)) return;
    this.table.set({ kind: 'mark', name, token });
    if (this.table.count > this.#marksMax) this.#forgetLowest();
  }

  restore(rows: readonly MarkRow[], floor: LogIndex): void {
    this.table.restore(rows);
    this.#floor = floor;
  }

  #forgetLowest(): void {
    let lowest: MarkRow | null = null;
    for (const row of this.table.rows()) {
      // Break ties by name. Two locks cannot have the same token, but a client could invent one.
      const order =
        lowest === null ? -1 : row.token - lowest.token || (row.name < lowest.name ? -1 : 1);
      if (order < 0) lowest = row;
    }
    if (lowest === null) return;
    this.table.delete(lowest.name);
    this.#floor = logIndex(Math.max(this.#floor, lowest.token));
  }
}
