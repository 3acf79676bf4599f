// Reads keys for the table and the form of the web UI. These reads are not the user's operations, so neither
// the nodes nor `dsys record` record them.

import { dirname } from 'node:path';
import type { KeyListing, KeyQuery, ListedKey } from '../../core/model/key-listing.ts';
import { uncountedIdMin } from '../../core/model/operation.ts';
import type { Db, Entry } from '../../database/client/api.ts';
import { openUnrecorded } from '../../database/client/open-client.ts';
import { DsysError } from '../../foundation/errors.ts';
import { readJump } from '../../foundation/home/clock-file.ts';
import { count, shortened } from '../../foundation/phrases.ts';
import type { Cluster } from '../cluster.ts';
import { findRedisType, scanUserEntries } from '../data/user-entries.ts';

const excerptLengthMax = 100;
/** Even with JSON escapes and the longest key, such a value fits into a request of the page. */
const editedBytesMax = 16 << 10;
/** A text field turns CRLF into LF, and does not show other control characters. */
const controlCharacter = /[^\P{Cc}\n\t]/u;
/** The first scan after many writes has to sort the new keys, which can exceed the default timeout. */
const timeoutMs = 5000;

export async function readKeys({ paths }: Cluster, query: KeyQuery): Promise<KeyListing> {
  try {
    const options = { cluster: paths.name, home: dirname(paths.root), name: 'dsys' };
    await using db = await openUnrecorded(options, uncountedIdMin);
    const { aheadMs } = readJump(paths.root);
    if ('key' in query) return { rows: await readOne(db, query.key, aheadMs) };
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

async function readOne(db: Db, key: string, aheadMs: number): Promise<ListedKey[]> {
  const read = await db.get(key, { timeoutMs });
  const { value, version, text, siblings } = read;
  if (value === null || version === null) return [];
  const isEditable =
    text !== null && !siblings && value.length <= editedBytesMax && !controlCharacter.test(text);
  return [{ ...summarize({ ...read, key, value, version }, aheadMs), ...(isEditable && { text }) }];
}

function summarize(entry: Omit<Entry, 'json'>, aheadMs: number): ListedKey {
  const { key, text, siblings, version, expiresAt } = entry;
  return {
    key,
    excerpt: text === null || siblings ? null : shortened(text, excerptLengthMax),
    description: describe(entry),
    version: version.index,
    expiresAt: expiresAt ? expiresAt.getTime() - aheadMs : null,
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
