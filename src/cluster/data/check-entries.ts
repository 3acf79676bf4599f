// What a copy does before its first write, and all of a dry run: checks every entry against the destination,
// and counts the keys that it would overwrite. Nothing is changed.

import type { Db } from '../../database/client/api.ts';
import type { WriteCheck } from '../../database/etcd/write-check.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Pages } from '../../foundation/pages.ts';
import type { WaitProgress } from '../wait-until.ts';
import { type Destination, sendOrSplit, timeoutMs } from './bulk-writer.ts';
import {
  checkEntry,
  hasExpired,
  type MovedEntry,
  type NamedKey,
  type StoreRules,
} from './entry.ts';
import type { EntrySpool } from './entry-spool.ts';
import { Remarks } from './remarks.ts';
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

/** A destination that has at most this many keys, and no more than the source, is listed instead of read. */
const listedMax = 50_000;

/** Applies the rules that need no request, in the order of the source, so an error names the first. */
export class EntryCheck {
  readonly remarks = new Remarks();
  readonly #rules: StoreRules;
  #entries = 0;
  #largest: MovedEntry | undefined;
  /** It is thrown later, because errors of the source come first. */
  #refusal: unknown = null;

  constructor(rules: StoreRules) {
    this.#rules = rules;
  }

  async *inspect(pages: Pages<MovedEntry>): Pages<MovedEntry> {
    for await (const page of pages) {
      for (const entry of page) if (this.#refusal === null) this.#check(entry);
      this.#entries += page.length;
      yield page;
    }
  }

  /** Asks the destination about the entries that `inspect` has passed to the spool. */
  async finish(
    { batches }: EntrySpool,
    { db, check }: CheckedDestination,
    { prefix, progress }: { readonly prefix: string; readonly progress: WaitProgress },
  ): Promise<Counts> {
    const listed = await ifPermitted(listKeys(db, prefix, Math.min(this.#entries, listedMax)));
    if (this.#refusal !== null) throw this.#refusal;
    const exists = async ({ key }: NamedKey) => (await db.get(key, { timeoutMs })).found;
    let keys = 0;
    let overwritten: number | null = 0;
    for await (const all of batches) {
      const batch = all.filter((entry) => !hasExpired(entry));
      if (check && batch.length > 0)
        await sendOrSplit(batch, (part) => check.checkPermission(part.map(({ key }) => key)));
      const visible = batch.filter(({ key }) => isUserKey(key));
      keys += visible.length;
      progress.begin(`checking the keys: ${keys}`);
      if (overwritten === null) continue;
      const found: boolean[] | null = listed
        ? visible.map(({ key }) => listed.has(key))
        : await ifPermitted(Promise.all(visible.map(exists)));
      overwritten = found && overwritten + found.filter(Boolean).length;
    }
    const largest = this.#largest;
    if (check && largest) await sendOrSplit([largest], () => check.checkSize(sizeOf(largest)));
    return { keys, overwritten };
  }

  #check(entry: MovedEntry): void {
    try {
      checkEntry(entry, this.#rules);
    } catch (cause) {
      this.#refusal = cause;
    }
    if (!this.remarks.admit(entry, this.#rules)) return;
    if (this.#largest === undefined || sizeOf(entry) > sizeOf(this.#largest)) this.#largest = entry;
  }
}

function sizeOf({ key, value }: MovedEntry): number {
  return Buffer.byteLength(key) + value.length;
}

/** Null if there are too many keys. */
async function listKeys(db: Pick<Db, 'scan'>, prefix: string, countMax: number) {
  const keys = new Set<string>();
  for await (const { key } of db.scan({ prefix, limit: countMax + 1, timeoutMs })) keys.add(key);
  return keys.size <= countMax ? keys : null;
}

/** A user of etcd may be allowed to write keys, but not to read them. */
function ifPermitted<Value>(read: Promise<Value>): Promise<Value | null> {
  return read.catch((cause: unknown) => {
    if (cause instanceof DsysError && cause.code === 'unauthorized') return null;
    throw cause;
  });
}
