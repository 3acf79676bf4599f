// Refuses a file that has a key twice, because one of the two values would be lost. Memory does not grow with
// the file: a Bloom filter finds the keys that may have occurred before, and a second reading decides.

import { hash } from 'node:crypto';
import type { Pages } from '../../foundation/pages.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine } from './entry-lines.ts';

/** With a million different keys, one file in thousands needs the second reading. */
const filterBytes = 16 << 20;
const blockBytes = 128;
const hashesPerKey = 8;
const suspectsMax = 100_000;

/** Passes the pages on. Throws if a key occurs twice, at the latest after the last page. */
export async function* expectUnique(
  pages: Pages<MovedEntry>,
  readAgain: () => Pages<MovedEntry>,
): Pages<MovedEntry> {
  const filter = new Uint8Array(filterBytes);
  const suspects = new Set<string>();
  for await (const page of pages) {
    for (const { key } of page) if (!addTo(filter, key)) suspects.add(key);
    if (suspects.size >= suspectsMax) {
      await refuseRepeats(suspects, readAgain());
      suspects.clear();
    }
    yield page;
  }
  if (suspects.size > 0) await refuseRepeats(suspects, readAgain());
}

/** Returns true if the key is certainly new. Its bits are in one block, so that it misses the cache once. */
function addTo(filter: Uint8Array, key: string): boolean {
  const digest = hash('sha1', key, 'latin1');
  const number = (at: number) => (digest.charCodeAt(2 * at) << 8) | digest.charCodeAt(2 * at + 1);
  const block = ((number(0) * 2 ** 16 + number(1)) % (filterBytes / blockBytes)) * blockBytes;
  let isNew = false;
  for (let at = 2; at < 2 + hashesPerKey; at++) {
    const bit = number(at) % (8 * blockBytes);
    const place = block + (bit >> 3);
    const byte = filter[place] ?? 0;
    filter[place] = byte | (1 << (bit & 7));
    isNew ||= filter[place] !== byte;
  }
  return isNew;
}

async function refuseRepeats(
  suspects: ReadonlySet<string>,
  pages: Pages<MovedEntry>,
): Promise<void> {
  const lines = new Map<string, number>();
  for await (const page of pages)
    for (const { key, line = 0 } of page) {
      const first = lines.get(key);
      if (first !== undefined)
        throw badLine(
          line,
          `repeats the key of line ${first}: ${nameOf({ key })}`,
          'delete one of the two',
        );
      if (suspects.has(key)) lines.set(key, line);
    }
}
