// Reads keys for the table and the form of the web UI. These reads are not the user's operations, so neither
// the nodes nor `dsys record` record them.

import { dirname } from 'node:path';
import {
  formatTimeLeft,
  type KeyListing,
  type KeyQuery,
  type KeyRoute,
  type ListedKey,
} from '../../core/model/key-listing.ts';
import { uncountedIdMin } from '../../core/model/operation.ts';
import type { Db, Entry } from '../../database/client/api.ts';
import { openUnrecorded } from '../../database/client/open-client.ts';
import { sum } from '../../foundation/arrays.ts';
import { DsysError } from '../../foundation/errors.ts';
import { readJump } from '../../foundation/home/clock-file.ts';
import { count, shortened } from '../../foundation/phrases.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type Cluster, rereadCluster } from '../cluster.ts';
import { findRedisType, scanUserEntries } from '../data/user-entries.ts';
import { faultsIfReadable } from '../faults/faults.ts';

const excerptLengthMax = 100;
/** Even with JSON escapes and the longest key, such a value fits into a request of the page. */
const editedBytesMax = 16 << 10;
/** A text field turns CRLF into LF, and does not show other control characters. */
const controlCharacter = /[^\P{Cc}\n\t]/u;
/** The first scan after many writes has to sort the new keys, which can exceed the default timeout. */
const timeoutMs = 5000;

export async function readKeys(opened: Cluster, query: KeyQuery): Promise<KeyListing> {
  try {
    const cluster = rereadCluster(opened);
    const { paths } = cluster;
    const options = { cluster: paths.name, home: dirname(paths.root), name: 'dsys' };
    await using db = await openUnrecorded(options, uncountedIdMin);
    const aheadMs = readJump(paths.root).aheadMs + medianSkewMs(cluster);
    if ('key' in query) return await readOne(db, query.key, query, aheadMs);
    const rows: ListedKey[] = [];
    const range = { ...query, limit: query.limit + 1, timeoutMs };
    for await (const entry of scanUserEntries(db, range)) {
      if (rows.length === query.limit) return { rows, hasMore: true };
      rows.push(summarize(entry, aheadMs));
    }
    return { rows, hasMore: false };
  } catch (cause) {
    if (cause instanceof DsysError) return { error: cause.message };
    throw cause;
  }
}

/** Expiry times follow the clocks of a majority. */
function medianSkewMs(cluster: Cluster): number {
  const skews = faultsIfReadable(cluster).flatMap(({ effect }) =>
    effect.kind === 'skew' ? effect : [],
  );
  const offsets = cluster.nodes.map((name) =>
    sum(skews.filter(({ node }) => node === name).map(({ ms }) => ms)),
  );
  return offsets.sort((a, b) => a - b)[offsets.length >> 1] ?? 0;
}

async function readOne(
  db: Db,
  key: string,
  { via, level }: KeyRoute,
  aheadMs: number,
): Promise<KeyListing> {
  const read = await db.get(key, { timeoutMs, consistency: level, ...(via !== '' && { via }) });
  const { value, version, text, siblings } = read;
  if (value === null || version === null) return { rows: [], via: read.via };
  const isEditable =
    text !== null && !siblings && value.length <= editedBytesMax && !controlCharacter.test(text);
  const row = summarize({ ...read, key, value, version }, aheadMs);
  return { rows: [{ ...row, ...(isEditable && { text }) }], via: read.via };
}

function summarize(entry: Omit<Entry, 'json'>, aheadMs: number): ListedKey {
  const { key, text, siblings, version } = entry;
  const expiresAt = entry.expiresAt ? entry.expiresAt.getTime() - aheadMs : null;
  return {
    key,
    excerpt: text === null || siblings ? null : shortened(text, excerptLengthMax),
    description: describe(entry),
    version: version.index,
    expiresAt,
    ttl: expiresAt === null ? '' : formatTimeLeft(expiresAt - wallMs()),
  };
}

function describe({ value, text, siblings }: Omit<Entry, 'json'>): string {
  if (siblings) return `${siblings.length} concurrent values`;
  const type = findRedisType({ value });
  if (type !== null) return `a Redis ${type}`;
  const size = count(value.length, 'byte');
  if (text === null) return `binary data (${size})`;
  return controlCharacter.test(text) ? 'text with CR or control characters' : `${size} of text`;
}
