// How keys, versions and locks of dsys are stored in etcd.

import {
  type LogIndex,
  logIndex,
  logOrigin,
  term,
  type Version,
  zeroTimestamp,
} from '../../core/model/ids.ts';
import { contains, type Interval, intervalOf } from '../../core/model/key-intervals.ts';
import type { KeyRange } from '../../core/model/key-range.ts';
import { DsysError } from '../../foundation/errors.ts';
import { textOf } from '../client/dispatch/requests.ts';
import type { KeyValue, ResponseHeader } from './rpc.ts';

/** Keys with this prefix are locks. Scans skip them. */
export const lockPrefix = '_dsys/locks/';

export const bytesOf = (text: string): Buffer => Buffer.from(text);
export const lockKey = (name: string): string => lockPrefix + name;
export const lockRange = { key: bytesOf(lockPrefix), rangeEnd: endOfPrefix(lockPrefix) };

/** null: another program has written a key that is not text. */
export function lockNameIn(key: Buffer): string | null {
  return textOf(key)?.slice(lockPrefix.length) ?? null;
}

/** Decodes a key. Throws if it is not text, because dsys supports only text keys. */
export function keyText(key: Buffer): string {
  const text = textOf(key);
  if (text !== null) return text;
  throw new DsysError({
    code: 'unsupported',
    message: `the etcd cluster has a key that is not text: ${key.toString('hex')} (hexadecimal)`,
    hint: 'use a prefix that this key does not have',
  });
}

export function isReserved(key: Buffer | string): boolean {
  return key.toString().startsWith(lockPrefix);
}

/** The first key after all keys with this prefix; a zero byte stands for the end of all keys. */
export function endOfPrefix(prefix: string): Buffer {
  const end = bytesOf(prefix);
  // UTF-8 has no byte 255, so the last one can always be increased.
  const last = end.length - 1;
  if (last < 0) return Buffer.of(0);
  end[last] = (end[last] ?? 0) + 1;
  return end;
}

/**
 * A zero byte stands for the first key. As an end, it stands for the end of all keys, not for an empty range.
 */
export function rangeOf({ from, before }: Interval): { key: Buffer; rangeEnd: Buffer } {
  if (before === '\0') return { key: Buffer.of(1), rangeEnd: Buffer.of(1) };
  return { key: bytesOf(from || '\0'), rangeEnd: bytesOf(before ?? '\0') };
}

/** The first part of a range that cannot contain locks, and the key at which the rest begins, if any. */
export function rangeWithoutLocks(range: KeyRange) {
  const interval = intervalOf(range);
  if (isReserved(interval.from))
    return { ...rangeOf(interval), key: lockRange.rangeEnd, rest: null };
  if (!contains(interval, lockPrefix)) return { ...rangeOf(interval), rest: null };
  return { ...rangeOf({ ...interval, before: lockPrefix }), rest: lockPrefix };
}

/** The version of a missing key. It has index 0, but still shows the revision of the response. */
export function missingAt(header: ResponseHeader | undefined): Version {
  return { ...versionAt(header?.revision ?? 0n), index: logIndex(0) };
}

/**
 * Converts a revision to a version. etcd does not record when a change was made, so the timestamp is zero.
 */
export function versionAt(revision: bigint): Version {
  const index = logIndex(Number(revision));
  return {
    index,
    term: term(0),
    vector: { [logOrigin]: index },
    hlc: zeroTimestamp,
  };
}

export function versionOf({ modRevision }: Pick<KeyValue, 'modRevision'>): Version {
  return versionAt(modRevision);
}

export function revisionIn(header: ResponseHeader | undefined): LogIndex {
  return logIndex(Number(header?.revision ?? 0n));
}
