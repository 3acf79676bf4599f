// The order in which simulated events happen.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Agenda } from '../../../src/simulation/runtime/scheduler.ts';

test('events happen by time, then in the order in which they were made, unless they are canceled', () =>
  fc.assert(
    fc.asyncProperty(
      fc.array(fc.tuple(fc.nat(20), fc.boolean()), { size: 'medium' }),
      async (wanted) => {
        const agenda = new Agenda();
        const seen: number[][] = [];
        for (const [at, [ms, isKept]] of wanted.entries()) {
          const cancel = agenda.after(ms, () => seen.push([agenda.nowMs, at]));
          if (!isKept) cancel();
        }
        await agenda.run(agenda.sleep(20));
        const kept = wanted.flatMap(([ms, isKept], at) => (isKept ? [[ms, at] as const] : []));
        expect(seen).toEqual(kept.sort((a, b) => a[0] - b[0]));
      },
    ),
  ));

test('all promises of an event settle before the next one', async () => {
  const agenda = new Agenda();
  let steps = 0;
  void agenda.sleep(1).then(async () => {
    while (steps < 1000) steps += await 1;
  });
  expect(await agenda.run(agenda.sleep(1).then(() => steps))).toBe(1000);
});
