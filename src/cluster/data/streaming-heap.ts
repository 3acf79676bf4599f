// Tunes V8 for a command through which many entries pass.

import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** A command with fewer entries keeps the flags, so that it can save its code cache (bin/code-cache.js). */
const entriesMin = 1000;
/** With half of this, most entries outlive a collection, and a scan takes half as long again. */
const youngBytesMax = 16 << 20;
let entries = 0;
let isLimited = false;

/** Must be called for each page. */
export function noteStreamed({ length }: readonly unknown[]): void {
  if (entries >= entriesMin) return;
  entries += length;
  // The first pages outlive a collection, because the heap is still small. V8 would conclude that all entries
  // do, and allocate them in the old generation. That takes a third more time, and 60 MiB.
  if (entries >= entriesMin) setFlagsFromString('--no-allocation-site-pretenuring');
}

/** Like `noteStreamed`, and keeps the heap from growing with the entries. It costs a fifth more time. */
export function limitHeap(page: readonly unknown[]): void {
  noteStreamed(page);
  if (entries < entriesMin || isLimited) return;
  const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
  isLimited = (young?.space_size ?? 0) >= youngBytesMax;
  // V8 reads --max-semi-space-size only at its start.
  if (isLimited) setFlagsFromString('--semi-space-growth-factor=1 --heap-growing-percent=50');
}
