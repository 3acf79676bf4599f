// Assigns keys to partitions in the browser, as src/foundation/wire/key-hash.ts does with Node.js APIs.

import murmurhash from 'murmurhash';

export function hashText(text: string): number {
  return murmurhash.v3(text, 0);
}

export function partitionOfKey(key: string, partitions: number): number {
  return 1 + (hashText(key) % Math.max(1, partitions));
}
