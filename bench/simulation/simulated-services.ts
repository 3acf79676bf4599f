// What the benchmarks of simulated services share.

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { outside } from '../../src/simulation/guest/guest.ts';
import type { World } from '../../src/simulation/programs/simulate.ts';

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

/** A simulated program sees a heap of constant size, so this measures outside of the simulation. */
export function heapMiB(): number {
  collectGarbage();
  return outside(getHeapStatistics).used_heap_size / 2 ** 20;
}

/** Returns true if the response is `ok`. */
export async function post(url: string): Promise<boolean> {
  const response = await fetch(url, { method: 'POST', body: '{}' }).catch(() => null);
  return (await response?.text().catch(() => null)) === 'ok';
}

/** Places the orders at the host `shop`, and repeats each until it succeeds. */
export async function placeOrders(count: number, { sleep }: World): Promise<void> {
  for (let order = 0; order < count; order++)
    for (let waitMs = 100; !(await post(`http://shop/orders/${order}`)); waitMs *= 1.5)
      await sleep(waitMs);
}
