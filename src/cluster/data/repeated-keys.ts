// Refuses a file that has a key twice, because one of the two values would be lost. Memory does not grow with
// the file: a Bloom filter finds the keys that may have occurred before, and a second reading decides.

import { hash } from 'node:crypto';
import type { Pages } from '../../foundation/pages.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine } from './entry-lines.ts';

/** With a million different keys, one file in a hundred needs the second reading. */
const filterBits = 2 ** 27;
const hashesPerKey = 5;
const suspectsMax = 100_000;

/** Passes the pages on. Throws if a key occurs twice, at the latest after the last page. */
export async function* expectUnique(
  pages: Pages<MovedEntry>,
  readAgain: () => Pages<MovedEntry>,
): Pages<MovedEntry> {
  const filter = new Uint8Array(filterBits / 8);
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

/** Returns true if the key is certainly new. */
function addTo(filter: Uint8Array, key: string): boolean {
  const digest = hash('sha1', key, 'latin1');
  let isNew = false;
  for (let at = 0; at < hashesPerKey; at++) {
    let word = 0;
    for (let byte = 4 * at; byte < 4 * at + 4; byte++) word = (word << 8) | digest.charCodeAt(byte);
    const bit = word & (filterBits - 1);
    const byte = filter[bit >> 3] ?? 0;
    filter[bit >> 3] = byte | (1 << (bit & 7));
    isNew ||= filter[bit >> 3] !== byte;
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
