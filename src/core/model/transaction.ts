// Transactions as data. A transaction has one part for each partition whose keys it reads or writes
// (core/transactions/coordinator.ts).

import type { ClientId, GroupId, LogIndex, Timestamp, Version } from './ids.ts';
import { limits, utf8Length } from './limits.ts';

export interface TransactionRead {
  readonly key: string;
  /**
   * The log index of the value that the client has read; 0: there was none; null: any value, which
   * the response contains.
   */
  readonly version: LogIndex | null;
}

export interface TransactionWrite {
  readonly key: string;
  /** null: delete the key. */
  readonly value: Uint8Array | null;
  /** How long the value exists; 0: without limit; null: the TTL of the key stays. */
  readonly ttlMs: number | null;
  /** Milliseconds since the epoch. Replaces `ttlMs`, from the feature level `mergedExpiry` on. */
  readonly expiresAt?: number;
  /** The value is deleted when this lease has ended. Replaces `ttlMs`. */
  readonly lease?: LogIndex;
}

/** The option of `tx.put` for `expiresAt`. It is a symbol because it is only for the Redis gateway. */
export const exactExpiry = Symbol('expiresAt');

export interface ExactExpiry {
  readonly [exactExpiry]?: number;
}

/** What a transaction does in one partition. */
export interface Part {
  readonly reads: readonly TransactionRead[];
  readonly writes: readonly TransactionWrite[];
  readonly fences: readonly Fence[];
}

export interface GroupPart {
  readonly group: GroupId;
  readonly part: Part;
}

/** The writes of a transaction in this partition have the version `index`. */
export interface WrittenPart {
  readonly group: GroupId;
  readonly index: LogIndex;
}

/** The value of a key that was read with version null. */
export interface ReadValue {
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly version: Version | null;
  /** Milliseconds since the epoch. Absent: it does not expire. */
  readonly expiresAt?: number;
  /** The other concurrent values, if there are any. */
  readonly siblings?: readonly Uint8Array[];
}

export type TransactionOutcome = 'committed' | 'aborted';

/** Why a transaction was aborted. `name` is a key or a lock; empty when no single one is the cause. */
export interface AbortCause {
  readonly reason: /** The key has another version than the one that was read. */
    | 'changed'
    /** Another transaction is using the key. */
    | 'locked'
    /** A later holder of the lock has been active. */
    | 'fenced'
    /** The partition has too many open transactions. */
    | 'overloaded'
    /** A partition did not answer in time, or the coordinator was lost. */
    | 'timeout'
    /** The values that were read are larger than what a transaction may write. */
    | 'too-large'
    /** The client's session has expired in a partition, which cannot tell if this is a duplicate. */
    | 'expired';
  readonly name: string;
  /** Only for `expired`: a transaction that is issued after this time cannot be a duplicate. */
  readonly issueAfter: Timestamp | null;
}

/** Creates the cause of an abort. */
export function because(reason: AbortCause['reason'], name = ''): AbortCause {
  return { reason, name, issueAfter: null };
}

/** Names a transaction. All attempts to commit it have the same session. */
export type TransactionRef = { readonly clientId: ClientId; readonly seq: number };

export function transactionName({ clientId, seq }: TransactionRef): string {
  return `${clientId}/${seq}`;
}

const entryBytes = 16;

/** The approximate size of the part on the wire. */
export function partBytes({ reads, writes, fences }: Part): number {
  let bytes = entryBytes;
  for (const { key } of reads) bytes += entryBytes + utf8Length(key);
  for (const { key, value } of writes) {
    bytes += entryBytes + utf8Length(key) + (value?.length ?? 0);
  }
  for (const { name } of fences) bytes += entryBytes + utf8Length(name);
  return bytes;
}

/** The size of the values that a transaction has read. */
export function valueBytes(values: readonly ReadValue[]): number {
  return values.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

/** Estimates the encoded size. A version has a few hundred bytes at most. */
export function wireBytes(
  values: readonly Pick<ReadValue, 'key' | 'value' | 'siblings'>[],
): number {
  let bytes = 0;
  for (const { key, value, siblings = [] } of values) {
    bytes += 256 + 3 * key.length + (value?.length ?? 0);
    for (const sibling of siblings) bytes += sibling.length;
  }
  return bytes;
}

/** The size of their other concurrent values. */
export function siblingBytes(values: readonly Pick<ReadValue, 'siblings'>[]): number {
  return values
    .flatMap(({ siblings = [] }) => siblings)
    .reduce((sum, { length }) => sum + length, 0);
}

/**
 * True if the values are too large for one response. The leader checks this before it proposes an entry,
 * because nodes of the last release would apply the entry without the check.
 */
export function exceedsFrame(values: readonly ReadValue[]): boolean {
  return siblingBytes(values) > limits.siblingsMax * limits.valueBytesMax;
}

/**
 * True if the transaction only reads and accepts any version, so that it takes a consistent snapshot of its
 * keys.
 */
export function isSnapshot(parts: readonly Pick<GroupPart, 'part'>[]): boolean {
  return parts.every(
    ({ part }) => part.writes.length === 0 && part.reads.every(({ version }) => version === null),
  );
}

/**
 * Proves that its bearer held the lock `name`. Later holders have greater tokens.
 */
export interface Fence {
  readonly name: string;
  readonly token: LogIndex;
}
