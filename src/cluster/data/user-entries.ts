// The entries that a user sees, for scan, copy, snapshot and delete. The Redis gateway stores a large
// collection as a head at the user's key, plus segments and a registration at internal keys
// (redis/storage/effect-log.ts). Only this file knows that: it hides the internal keys, and moves them
// together with their head.

import type { Db, Entries, Entry, ScanOptions } from '../../database/client/api.ts';
import { type PagedEntry, pagesOf } from '../../database/client/scan-pages.ts';
import { isPartOfLog } from '../../database/client/validation/reserved-keys.ts';
import { argumentError, DsysError } from '../../foundation/errors.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import type { Pages } from '../../foundation/pages.ts';
import {
  chainOf,
  decodeSegment,
  encodeSegment,
  isInternal,
  listVisibleRanges,
  logOfKey,
  newName,
  registrationKey,
  registrationPrefix,
  type Segment,
  scanSegments,
  scanVisible,
  segmentKey,
} from '../../redis/storage/effect-log.ts';
import { decodeHead, encodeHead, type LogHead, typeOf } from '../../redis/storage/encoding.ts';
import { collectAllLogs } from '../../redis/storage/garbage.ts';
import { bulkTimeoutMs as timeoutMs } from '../../redis/storage/log-cache.ts';

export type ExportedEntry = Pick<Entry, 'key' | 'value' | 'text' | 'expiresAt' | 'siblings'>;

/** Only these keys are counted, and only they may be in a file that the user writes or reads. */
export function isUserKey(key: string): boolean {
  return !isInternal(key);
}

/** Such a value is useless without the other parts of its collection. */
export function isLargeCollection({ value }: Pick<Entry, 'value'>): boolean {
  return decodeHead(value) !== null;
}

/** Such as `hash`; null for a plain value. */
export function findRedisType({ value }: Pick<Entry, 'value'>): string | null {
  const type = typeOf(value);
  return type === 'string' ? null : type;
}

/** Leaves out the internal keys, unless the prefix asks for them. */
export function scanUserEntries(db: Pick<Db, 'scan'>, options: ScanOptions): Entries {
  return scanVisible(db, options);
}

/** The ranges that have the keys of `scanUserEntries`. */
export const listUserRanges = listVisibleRanges;

export async function countUserEntries(
  db: Pick<Db, 'count'>,
  options: ScanOptions,
): Promise<number> {
  const counts = await Promise.all(listUserRanges(options).map((range) => db.count(range)));
  return counts.reduce((sum, count) => sum + count);
}

/** Throws for a part of a large collection, whose other parts would be useless without it. */
export function expectDeletable(key: string): void {
  if (!isPartOfLog(key)) return;
  throw argumentError(
    `${key} is a part of a large Redis collection`,
    "delete the collection's own key; the gateway then deletes its parts",
  );
}

/** Deletes the parts of the collections whose keys were deleted. */
export function deleteUnusedParts(db: Pick<Db, 'scan' | 'del' | 'transaction'>): Promise<void> {
  return collectAllLogs(db);
}

/** Yields all entries, with the parts of each large collection. Write them in the order of `stageOf`. */
export async function* exportEntries(
  db: Pick<Db, 'scan'>,
  prefix = '',
): AsyncGenerator<ExportedEntry[]> {
  for await (const page of pagesOf(scanVisible(db, { prefix, timeoutMs }))) {
    const entries = page.filter(({ key }) => isUserKey(key));
    if (!entries.some(isLargeCollection)) yield entries;
    else for (const entry of entries) yield await withLog(db, entry);
  }
}

async function withLog(db: Pick<Db, 'scan'>, entry: PagedEntry): Promise<ExportedEntry[]> {
  const { key } = entry;
  const head = decodeHead(entry.value);
  if (head === null) return [entry];
  // The segments do not have the prefix of their head, so they need a scan of their own.
  const stored = await scanSegments(db, head.log, timeoutMs);
  const entries = await exportCollection(entry, head, (name) => stored.get(name));
  if (entries !== null) return entries;
  // Unless `db` shows one point in time, a checkpoint may have replaced the log meanwhile.
  for await (const again of db.scan({ prefix: key, limit: 1, timeoutMs })) {
    if (again.key !== key) break;
    if (again.version.index === entry.version.index) throw damaged(key);
    return withLog(db, again);
  }
  return [];
}

/** The same for an entry from a disk, whose other keys `read` returns. Null if one of its parts is lost. */
export async function exportRescued(
  entry: ExportedEntry,
  read: (key: string) => Uint8Array | null | undefined,
): Promise<ExportedEntry[] | null> {
  if (isInternal(entry.key)) return [];
  const head = decodeHead(entry.value);
  if (head === null) return [entry];
  return exportCollection(entry, head, (name) => {
    const segment = read(segmentKey(head.log, name));
    return segment ? decodeSegment(name, segment) : undefined;
  });
}

/** The entries of the collection whose head is in `entry`, or null if `find` lacks one of its segments. */
async function exportCollection(
  entry: ExportedEntry,
  head: LogHead,
  find: (name: string) => Segment | undefined,
): Promise<ExportedEntry[] | null> {
  const { key } = entry;
  const chain = await chainOf(head, 0, find);
  if (chain === null) return null;
  // Give the copied log a new name. A gateway of the destination cluster may have cached a later state under
  // the old name, and would use that instead of the copy.
  const log = newName();
  return [
    ...chain.segments.map((each) => ({
      key: segmentKey(log, each.name),
      value: encodeSegment(each),
      text: null,
    })),
    { ...entry, value: encodeHead({ ...head, log }) },
    { key: registrationKey(log), value: Buffer.from(key), text: key },
  ];
}

/**
 * Selects the keys with this prefix from entries that were exported earlier. Their logs get new names once
 * more, because the destination may have received the same entries before. It takes two readings, because the
 * segments of a log come before its head.
 */
export async function* exportSaved<Saved extends Pick<Entry, 'key' | 'value'>>(
  [first, second]: readonly [Pages<Saved>, Pages<Saved>],
  prefix: string,
): AsyncGenerator<Saved[]> {
  const names = new Map<string, string>();
  const isWanted = (key: string) => key.startsWith(prefix) && !isInternal(key);
  for await (const page of first)
    for (const { key, value } of page) {
      const head = isWanted(key) ? decodeHead(value) : null;
      if (head !== null) names.set(head.log, newName());
    }
  const select = (entry: Saved): Saved | [] => {
    const { key, value } = entry;
    if (isInternal(key)) {
      const log = names.get(logOfKey(key));
      return log === undefined ? [] : { ...entry, key: key.replace(logOfKey(key), log) };
    }
    if (!isWanted(key)) return [];
    const head = decodeHead(value);
    const log = head && names.get(head.log);
    return head && log ? { ...entry, value: encodeHead({ ...head, log }) } : entry;
  };
  for await (const page of second) yield page.flatMap(select);
}

/**
 * Exported entries are written in three stages, each in any order. The segments of a collection must be
 * written before its head, and the head before its registration.
 */
export function stageOf(entry: Pick<Entry, 'key' | 'value'>): number {
  if (entry.key.startsWith(registrationPrefix)) return 2;
  return isLargeCollection(entry) ? 1 : 0;
}

/** Finds the large collections in a file that lack some of their segments, which no header counts. */
export class CollectionCheck {
  readonly #heads = new Map<string, LogHead>();
  /** By log. */
  readonly #bytes = new Map<string, number>();

  add({ key, value }: Pick<Entry, 'key' | 'value'>): void {
    const head = isInternal(key) ? null : decodeHead(value);
    if (head !== null) this.#heads.set(key, head);
    if (!isInternal(key) || key.startsWith(registrationPrefix)) return;
    const log = logOfKey(key);
    const bytes = ifPossible(() => decodeSegment('', value).bytes.length) ?? 0;
    this.#bytes.set(log, (this.#bytes.get(log) ?? 0) + bytes);
  }

  findIncomplete(): string | undefined {
    return this.#heads
      .entries()
      .find(([, { log, sealedBytes }]) => (this.#bytes.get(log) ?? 0) < sealedBytes)?.[0];
  }
}

function damaged(key: string): DsysError {
  return new DsysError({
    code: 'storage-corrupt',
    message: `parts of the Redis collection ${key} were deleted from the store`,
    hint: 'delete that key, then try again',
    details: { key },
  });
}
