// A large collection is stored as a log of the effects that made it, so a change costs only its own size.
//
//   queue ─► head: log, last segment, tail          ~dsys-redis/logs/LOG ─► "queue"      (registration)
//                        ▼
//   ~dsys-redis/segments/LOG/NAME ─► the segment before it, and the next bytes of the log
//
// Only the head ever changes, in the transaction of a command. Segments have random names and are written
// before the head that refers to them, so a failed attempt leaves only garbage (garbage.ts).

import { randomBytes } from 'node:crypto';
import { precedes } from '../../core/model/key-intervals.ts';
import type { Db, Entries, RangeOptions, ScanOptions } from '../../database/client/api.ts';
import { type PagedEntry, pagesOf, sameState, scanOf } from '../../database/client/scan-pages.ts';
import { internalPrefix } from '../../database/client/validation/reserved-keys.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import type { Effect } from '../collections/collection.ts';
import type { LogHead } from './encoding.ts';
import { latin1, pack, unpack } from './packing.ts';

export const registrationPrefix = `${internalPrefix}logs/`;
/** Sorts after all internal keys, which are ASCII. */
const afterInternalKeys = `${internalPrefix}\x7f`;

export interface Segment {
  readonly name: string;
  /** The name of the previous segment; empty for the first one. */
  readonly previous: string;
  readonly bytes: string;
}

export function isInternal(key: string): boolean {
  return key.startsWith(internalPrefix);
}

export function newName(): string {
  return randomBytes(12).toString('base64url');
}

export function registrationKey(log: string): string {
  return registrationPrefix + log;
}

export function segmentKey(log: string, name = ''): string {
  return `${internalPrefix}segments/${log}/${name}`;
}

/** The log to which an internal key belongs. */
export function logOfKey(key: string): string {
  return key.split('/')[2] ?? '';
}

export function encodeSegment({ previous, bytes }: Segment): Buffer {
  return Buffer.from(pack([previous, bytes]), 'latin1');
}

export function decodeSegment(name: string, stored: Uint8Array): Segment {
  const [previous = '', bytes = ''] = unpack(latin1(stored));
  return { name, previous, bytes };
}

/** The bytes of these effects, in pieces that each fit into a segment. */
export function encodeEffects(
  effects: Iterable<Effect>,
  segmentBytesMax: number,
  before = '',
): string[] {
  const pieces: string[] = [];
  let piece = before;
  for (const effect of effects) {
    piece += pack([pack(effect)]);
    for (; piece.length > segmentBytesMax; piece = piece.slice(segmentBytesMax))
      pieces.push(piece.slice(0, segmentBytesMax));
  }
  return [...pieces, piece];
}

/** Continues the log with new segments. The first piece must begin with the tail of the head. */
export function seal(
  head: LogHead,
  pieces: readonly string[],
): { head: LogHead; segments: Segment[] } {
  let { segment, sealedBytes } = head;
  const segments = pieces.map((bytes) => {
    const previous = segment;
    segment = newName();
    sealedBytes += bytes.length;
    return { name: segment, previous, bytes };
  });
  return { head: { ...head, segment, sealedBytes, tail: '' }, segments };
}

export function sizeOfLog({ sealedBytes, tail }: LogHead): number {
  return sealedBytes + tail.length;
}

/** All segments of the log, by name, including those of failed attempts. */
export async function scanSegments(
  db: Pick<Db, 'scan'>,
  log: string,
  timeoutMs: number,
): Promise<Map<string, Segment>> {
  const prefix = segmentKey(log);
  const segments = new Map<string, Segment>();
  for await (const { key, value } of db.scan({ prefix, timeoutMs })) {
    const name = key.slice(prefix.length);
    segments.set(name, decodeSegment(name, value));
  }
  return segments;
}

/** The segments that hold the log from byte `from` on, in order; null if one of them is missing. */
export async function chainOf(
  head: LogHead,
  from: number,
  find: (name: string) => Segment | undefined | Promise<Segment | undefined>,
): Promise<{ readonly segments: Segment[]; readonly start: number } | null> {
  const segments: Segment[] = [];
  let name = head.segment;
  let start = head.sealedBytes;
  while (start > from) {
    const segment = await find(name);
    if (segment === undefined || segment.bytes === '') return null;
    segments.push(segment);
    [name, start] = [segment.previous, start - segment.bytes.length];
  }
  return { segments: segments.reverse(), start };
}

/** The two parts of a range that lie around the internal keys, or the range itself if it cannot have any. */
export function listVisibleRanges<Options extends RangeOptions>(options: Options): Options[] {
  const { prefix = '', after, before } = options;
  if (isInternal(prefix) || !internalPrefix.startsWith(prefix)) return [options];
  const isLow = before !== undefined && precedes(before, internalPrefix);
  const isHigh = after !== undefined && precedes(afterInternalKeys, after);
  return [
    { ...options, before: isLow ? before : internalPrefix },
    { ...options, after: isHigh ? after : afterInternalKeys },
  ];
}

/** A scan without the internal keys, unless its prefix asks for them. */
export function scanVisible(db: Pick<Db, 'scan'>, options: ScanOptions = {}): Entries {
  const scans = [db.scan(options)];
  return scanOf(visiblePages(db, options, scans), {
    /** Throws if any of the scans has none. */
    get cursor() {
      return scans.map(({ cursor }) => cursor)[0] ?? '';
    },
  });
}

async function* visiblePages(
  db: Pick<Db, 'scan'>,
  options: ScanOptions,
  scans: Entries[],
): AsyncGenerator<readonly PagedEntry[]> {
  const [first] = scans as [Entries];
  const { prefix = '', limit = Number.POSITIVE_INFINITY } = options;
  let count = 0;
  for await (const page of pagesOf(first)) {
    const end = isInternal(prefix) ? -1 : page.findIndex(({ key }) => isInternal(key));
    if (end >= 0) {
      yield page.slice(0, end);
      const cursor = ifPossible(() => first.cursor);
      const rest = db.scan({
        ...listVisibleRanges(options).at(options.reverse ? 0 : -1),
        limit: limit - count - end,
        ...(cursor !== null && { [sameState]: cursor }),
      });
      scans.push(rest);
      return yield* pagesOf(rest);
    }
    count += page.length;
    yield page;
  }
}
