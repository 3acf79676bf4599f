// Assigns keys to partitions, as src/foundation/wire/key-hash.ts does with the means of Node.

import murmurhash from 'murmurhash';

export function partitionOfKey(key: string, partitions: number): number {
  return 1 + (murmurhash.v3(key, 0) % Math.max(1, partitions));
}
