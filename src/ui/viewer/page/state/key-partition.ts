// Assigns keys to partitions in the browser, as src/foundation/wire/key-hash.ts does with Node.js APIs.

import murmurhash from 'murmurhash';

export function partitionOfKey(key: string, partitions: number): number {
  return 1 + (murmurhash.v3(key, 0) % Math.max(1, partitions));
}
