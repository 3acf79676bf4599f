// Finds out when the keys of a node fill its heap, so that it refuses writes instead of crashing. Only live
// objects count, so a heap that looks full is measured again after a garbage collection.

import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { measureMemory } from 'node:vm';
import { type Bounds, limits } from '../../core/model/limits.ts';
import type { MemoryPressure } from '../../core/model/status.ts';

/** Shares of the heap's limit. The rest is for reads, deletes, snapshots and the garbage collector. */
const shares = {
  /** With more live objects than this, the heap is full. */
  live: 0.55,
  /** Above `live`, so that a heap that is almost full is not collected all the time. */
  measured: 0.62,
  /** So little room is left that all writes stop, even before a measurement. */
  critical: 0.8,
} as const;

/** A full heap is measured again after this time, or after five times as long as the last measurement. */
const pauseMsMin = 200;

export interface Heap {
  readonly limitBytes: number;
  /** Includes garbage. */
  usedBytes(): number;
  collectGarbage(): Promise<unknown>;
}

export class HeapGuard {
  readonly #heap: Heap;
  readonly #nowMs: () => number;
  #wasFull = false;
  #measuresAt = 0;

  constructor(heap: Heap, nowMs: () => number) {
    this.#heap = heap;
    this.#nowMs = nowMs;
  }

  /** Call it often, because it also starts the measurements. */
  pressure(): MemoryPressure {
    const share = this.#usedShare();
    if (share <= shares.live) this.#wasFull = false;
    const needsMeasurement = this.#wasFull || share > shares.measured;
    if (needsMeasurement && this.#nowMs() >= this.#measuresAt) void this.#measure();
    if (share > shares.critical) return 'critical';
    return this.#wasFull ? 'full' : 'none';
  }

  async #measure(): Promise<void> {
    const startedAt = this.#nowMs();
    this.#measuresAt = Number.POSITIVE_INFINITY;
    await this.#heap.collectGarbage();
    this.#wasFull = this.#usedShare() > shares.live;
    const now = this.#nowMs();
    this.#measuresAt = this.#wasFull ? now + Math.max(pauseMsMin, 5 * (now - startedAt)) : now;
  }

  #usedShare(): number {
    return this.#heap.usedBytes() / this.#heap.limitBytes;
  }
}

/**
 * V8's old generation. After a restart, keys move to the heap only when they are first used, so
 * `unloadedBytes` counts as used too.
 */
export function processHeap(unloadedBytes: () => number): Heap {
  return {
    limitBytes: heapLimitBytes(),
    usedBytes: () =>
      getHeapSpaceStatistics()
        .filter((space) => !space.space_name.startsWith('new_'))
        .reduce((sum, space) => sum + space.space_used_size, unloadedBytes()),
    // Unlike `gc()`, this collects incrementally, so a large heap does not stall the node into an election.
    collectGarbage: () => measureMemory({ execution: 'eager' }),
  };
}

/** In a small heap, logs and changes would leave no room for keys. Their limits may differ between nodes. */
export function boundsForHeap(): Bounds {
  const share = Math.floor(heapLimitBytes() / 24);
  const names = ['logBytesMax', 'nodeLogBytesMax', 'changeBytesMax'] as const;
  const smaller = names.map((name) => [name, Math.min(limits[name], share)]);
  return { ...limits, ...Object.fromEntries(smaller) };
}

/** V8 reports only the sum of both generations, which is far too much if the old one was made small. */
function heapLimitBytes(): number {
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ');
  const chosenMb = [...options.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  return Number(chosenMb) * 2 ** 20 || getHeapStatistics().heap_size_limit;
}
