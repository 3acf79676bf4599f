// Tests how writes that exist only on a lost disk are merged into the cluster: in batches of
// limited size.

import { expect, it } from 'vitest';
import { sendRecovered } from '../../../src/cluster/membership/removed-node-writes.ts';
import { logIndex, type Origin } from '../../../src/core/model/ids.ts';
import type { TentativeWrite } from '../../../src/core/model/operation.ts';

function writesOf(count: number, bytes: number): TentativeWrite[] {
  const value = new Uint8Array(bytes);
  return Array.from({ length: count }, (_, i) => ({
    dot: { origin: 'node4@00000000.1#1' as Origin, counter: i + 1 },
    key: `key ${i}`,
    value,
    context: {},
    hlc: { wallMs: 1, logical: 0 },
    appliedAt: logIndex(0),
  }));
}

/** The number of concurrent writes, recorded each time when the cluster had merged all of them. */
async function portionsOf(writes: readonly TentativeWrite[]): Promise<number[]> {
  const portions: number[] = [];
  let open = 0;
  const handIn = async (): Promise<void> => {
    open += 1;
    await new Promise((resolve) => setImmediate(resolve));
    if (open > 0) portions.push(open);
    open = 0;
  };
  await sendRecovered({ handIn }, writes);
  return portions;
}

it('merges thousands of small writes in a few batches', async () => {
  expect(await portionsOf(writesOf(5000, 10))).toEqual([2048, 2048, 904]);
});

it('merges a few large writes at once', async () => {
  expect(await portionsOf(writesOf(10, 256 << 10))).toEqual([4, 4, 2]);
});
