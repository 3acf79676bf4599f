// Exports large collections for `dsys copy` and `dsys snapshot`. The segments of each head are read
// separately, because they do not have its prefix, and must be written before it.

import type { Db, Entry } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import {
  chainOf,
  encodeSegment,
  isInternal,
  logOfKey,
  newName,
  registrationKey,
  type Segment,
  scanSegments,
  scanVisible,
  segmentKey,
} from './effect-log.ts';
import { decodeHead, encodeHead, type LogHead } from './encoding.ts';
import { bulkTimeoutMs as timeoutMs } from './log-cache.ts';

export type ExportedEntry = Pick<Entry, 'key' | 'value' | 'text' | 'expiresAt' | 'siblings'>;

/**
 * Yields all entries. For each log, it yields the segments, the head and the registration, which must be
 * written in this order.
 */
export async function* exportEntries(
  db: Pick<Db, 'scan'>,
  prefix = '',
): AsyncGenerator<ExportedEntry> {
  for await (const entry of scanVisible(db, { prefix, timeoutMs }))
    if (!isInternal(entry.key)) yield* await withLog(db, entry);
}

async function withLog(db: Pick<Db, 'scan'>, entry: Entry): Promise<ExportedEntry[]> {
  const { key } = entry;
  const head = decodeHead(entry.value);
  if (head === null) return [entry];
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

/** The entries of the collection whose head is in `entry`, or null if `find` lacks one of its segments. */
export async function exportCollection(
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
 * more, because the destination may have received the same entries before.
 */
export async function* exportSaved<Saved extends Pick<Entry, 'key' | 'value'>>(
  read: () => AsyncIterable<Saved>,
  prefix: string,
): AsyncGenerator<Saved> {
  const names = new Map<string, string>();
  const isWanted = (key: string) => key.startsWith(prefix) && !isInternal(key);
  for await (const { key, value } of read()) {
    const head = isWanted(key) ? decodeHead(value) : null;
    if (head !== null) names.set(head.log, newName());
  }
  for await (const entry of read()) {
    const { key, value } = entry;
    if (isInternal(key)) {
      const log = names.get(logOfKey(key));
      if (log !== undefined) yield { ...entry, key: key.replace(logOfKey(key), log) };
    } else if (isWanted(key)) {
      const head = decodeHead(value);
      const log = head && names.get(head.log);
      yield head && log ? { ...entry, value: encodeHead({ ...head, log }) } : entry;
    }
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
