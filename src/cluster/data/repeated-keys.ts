// Refuses a file that has a key twice, because one of the two values would be lost. Memory does not grow with
// the file: a Bloom filter finds the keys that may have occurred before, and a second reading decides.

import { hash } from 'node:crypto';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine } from './entry-lines.ts';

/** With ten million keys, about one in a hundred is suspected without reason. */
const filterBits = 2 ** 27;
const hashesPerKey = 3;
const suspectsMax = 100_000;

/** Passes each entry to `visit`. Rejects if a key occurs twice. */
export async function visitUnique(
  read: () => AsyncIterable<MovedEntry>,
  visit: (entry: MovedEntry) => void,
): Promise<void> {
  const filter = new Uint8Array(filterBits / 8);
  const suspects = new Set<string>();
  for await (const entry of read()) {
    visit(entry);
    if (!addTo(filter, entry.key)) suspects.add(entry.key);
    if (suspects.size === suspectsMax) {
      await refuseRepeats(suspects, read());
      suspects.clear();
    }
  }
  if (suspects.size > 0) await refuseRepeats(suspects, read());
}

/** Returns true if the key is certainly new. */
function addTo(filter: Uint8Array, key: string): boolean {
  const digest = hash('sha1', key);
  let isNew = false;
  for (let at = 0; at < hashesPerKey; at++) {
    const bit = Number.parseInt(digest.slice(8 * at, 8 * at + 8), 16) % filterBits;
    const byte = filter[bit >> 3] ?? 0;
    filter[bit >> 3] = byte | (1 << (bit & 7));
    isNew ||= filter[bit >> 3] !== byte;
  }
  return isNew;
}

async function refuseRepeats(
  suspects: ReadonlySet<string>,
  entries: AsyncIterable<MovedEntry>,
): Promise<void> {
  const lines = new Map<string, number>();
  for await (const { key, line = 0 } of entries) {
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
