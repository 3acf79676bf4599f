// How keys, versions and locks of dsys are stored in etcd.

import { isUtf8 } from 'node:buffer';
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
import type { KeyValue, ResponseHeader } from './rpc.ts';

/** Keys with this prefix are locks. Scans skip them. */
export const lockPrefix = '_dsys/locks/';

export const bytesOf = (text: string): Buffer => Buffer.from(text);
export const lockKey = (name: string): string => lockPrefix + name;
export const lockRange = { key: bytesOf(lockPrefix), rangeEnd: endOfPrefix(lockPrefix) };

/** The mark in the name of a key that is not UTF-8: the bytes `id`, 255 are called `id�0xff`. */
export const bytesMark = '\ufffd0x';

const namePattern = /^(.*)\ufffd0x((?:[0-9a-f]{2})+)(\0?)$/s;

/** A text that looks like such a name gets one too, so that no two keys have the same. */
export function keyText(key: Buffer): string {
  const text = key.toString();
  const start = isUtf8(key) ? namePattern.exec(text)?.[1] : validStartOf(key);
  if (start === undefined) return text;
  return start + bytesMark + key.toString('hex', Buffer.byteLength(start));
}

/** The longest text with which the key begins. */
function validStartOf(key: Buffer): string {
  // Decoding replaces an invalid byte, so the two first differ within that replacement.
  const decoded = bytesOf(key.toString());
  let end = decoded.findIndex((byte, at) => byte !== key[at]);
  while (!isUtf8(key.subarray(0, end))) end--;
  return key.toString('utf8', 0, end);
}

/** The inverse of `keyText`. A null character after a name gives the next key, as it does after text. */
export function keyBytes(key: string): Buffer {
  const [, start = '', hex, next = ''] = namePattern.exec(key) ?? [];
  if (hex === undefined) return bytesOf(key);
  const bytes = Buffer.concat([bytesOf(start), Buffer.from(hex, 'hex')]);
  return keyText(bytes) + next === key ? Buffer.concat([bytes, bytesOf(next)]) : bytesOf(key);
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
  return { key: keyBytes(from || '\0'), rangeEnd: keyBytes(before ?? '\0') };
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
