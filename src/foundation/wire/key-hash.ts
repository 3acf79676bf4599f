// Assigns keys to partitions, by MurmurHash3 (x86, 32 bits, seed 0) of their UTF-8 bytes. Any change
// here would make the keys of existing clusters unreachable.

import murmurhash from 'murmurhash';
import { type GroupId, groupId } from '../../core/model/ids.ts';

export function hashText(text: string): number {
  return murmurhash.v3(Buffer.from(text, 'utf8'), 0);
}

/** Partitions are the groups from 1. Group 0, the control group, has no keys. */
export function groupOfKey(key: string, partitions: number): GroupId {
  return groupId(1 + (hashText(key) % partitions));
}
