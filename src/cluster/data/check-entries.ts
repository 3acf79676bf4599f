// The first pass of a copy, and all of a dry run: checks every entry against the destination, and counts the
// keys that it would overwrite. Nothing is changed.

import type { Db } from '../../database/client/api.ts';
import type { WriteCheck } from '../../database/etcd/write-check.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Pages } from '../../foundation/pages.ts';
import { type Destination, sendOrSplit, timeoutMs, type Writing } from './bulk-writer.ts';
import { checkEntry, type MovedEntry, type NamedKey } from './entry.ts';
import { batchKeysMax } from './partition-batches.ts';
import { isUserKey } from './user-entries.ts';

export interface Counts {
  readonly keys: number;
  /** How many of these keys the destination had before the copy. Null if the user may not read them. */
  readonly overwritten: number | null;
}

export interface CheckedDestination extends Destination {
  readonly db: Destination['db'] & Pick<Db, 'scan'>;
  /** Only etcd has rules that dsys cannot know. */
  readonly check?: WriteCheck;
}

/** A destination with fewer keys is listed once, which saves a read for each entry. */
const listedMax = 1000;

export async function checkEntries(
  pages: Pages<MovedEntry>,
  to: CheckedDestination,
  checking: Pick<Writing, 'remarks' | 'progress'> & { readonly prefix: string },
): Promise<Counts> {
  const { remarks, progress, prefix } = checking;
  const { db, check } = to;
  const listed = await ifPermitted(listKeys(db, prefix));
  const exists = async ({ key }: NamedKey) =>
    listed?.has(key) ?? (await db.get(key, { timeoutMs })).found;
  let keys = 0;
  let overwritten: number | null = 0;
  let largest: MovedEntry | undefined;
  const waiting: NamedKey[] = [];
  const checkWaiting = async (): Promise<void> => {
    const batch = waiting.splice(0);
    if (check && batch.length > 0)
      await sendOrSplit(batch, (part) => check.checkPermission(part.map(({ key }) => key)));
    const visible = batch.filter(({ key }) => isUserKey(key));
    keys += visible.length;
    progress.begin(`checking the keys: ${keys}`);
    if (overwritten === null) return;
    const found = await ifPermitted(Promise.all(visible.map(exists)));
    overwritten = found && overwritten + found.filter(Boolean).length;
  };
  for await (const page of pages)
    for (const entry of page) {
      checkEntry(entry, to);
      if (!remarks.admit(entry, to)) continue;
      if (largest === undefined || sizeOf(entry) > sizeOf(largest)) largest = entry;
      if (waiting.push({ key: entry.key, line: entry.line }) === batchKeysMax) await checkWaiting();
    }
  await checkWaiting();
  if (check && largest) await sendOrSplit([largest], () => check.checkSize(sizeOf(largest)));
  return { keys, overwritten };
}

function sizeOf({ key, value }: MovedEntry): number {
  return Buffer.byteLength(key) + value.length;
}

/** Null if there are too many keys. */
async function listKeys(db: Pick<Db, 'scan'>, prefix: string): Promise<Set<string> | null> {
  const keys = new Set<string>();
  for await (const { key } of db.scan({ prefix, limit: listedMax, timeoutMs })) keys.add(key);
  return keys.size < listedMax ? keys : null;
}

/** A user of etcd may be allowed to write keys, but not to read them. A scan also fails at a binary key. */
function ifPermitted<Value>(read: Promise<Value>): Promise<Value | null> {
  return read.catch((cause: unknown) => {
    if (cause instanceof DsysError && ['unauthorized', 'unsupported'].includes(cause.code))
      return null;
    throw cause;
  });
}
