// Tunes V8 for a command through which many entries pass.

import { setFlagsFromString } from 'node:v8';

/** A command with fewer entries keeps the flags, so that it can save its code cache (bin/code-cache.js). */
const entriesMin = 1000;
let entries = 0;

/** Must be called for each page. */
export function noteStreamed({ length }: readonly unknown[]): void {
  if (entries >= entriesMin) return;
  entries += length;
  // The first pages outlive a collection, because the heap is still small. V8 would conclude that all entries
  // do, and allocate them in the old generation. That takes a third more time, and 60 MiB.
  if (entries >= entriesMin) setFlagsFromString('--no-allocation-site-pretenuring');
}
