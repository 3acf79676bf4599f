// The order in which simulated events happen.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';

test('events happen by time, then in the order in which they were made, unless they are canceled', () =>
  fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(20), fc.boolean()), { size: 'medium' }),
      async (wanted) => {
        const scheduler = new Scheduler();
        const seen: number[][] = [];
        for (const [at, [ms, isKept]] of wanted.entries()) {
          const cancel = scheduler.after(ms, () => seen.push([scheduler.nowMs, at]));
          if (!isKept) cancel();
        }
        await scheduler.run(scheduler.sleep(20));
        const kept = wanted.flatMap(([ms, isKept], at) => (isKept ? [[ms, at] as const] : []));
        expect(seen).toEqual(kept.sort((a, b) => a[0] - b[0]));
      },
    ),
  ));

test('all promises of an event settle before the next one', async () => {
  const scheduler = new Scheduler();
  let steps = 0;
  void scheduler.sleep(1).then(async () => {
    while (steps < 1000) steps += await 1;
  });
  expect(await scheduler.run(scheduler.sleep(1).then(() => steps))).toBe(1000);
});

test('the events of a forgotten owner keep their time, but not their callbacks', async () => {
  const scheduler = new Scheduler();
  const dead = {};
  const ran: string[] = [];
  scheduler.after(5, () => ran.push('dead'), dead);
  scheduler.after(7, () => ran.push('alive'), {});
  scheduler.forget(dead);
  expect(scheduler.freeMs).toBe(5);
  await scheduler.run(scheduler.sleep(10));
  expect(ran).toEqual(['alive']);
});
