// A program that was paused, or busy for a while: its timeouts are over, but answers may have arrived.

import { expect, it } from 'vitest';
import type { Requests } from '../../../../src/database/client/dispatch/requests.ts';
import { OptimisticTransactions } from '../../../../src/database/client/operations/optimistic-transactions.ts';
import { startTimer } from '../../../../src/database/client/platform/real-platform.ts';

it('reads what has arrived before it ends calls', async () => {
  const happened: string[] = [];
  const timer = new Promise<void>((resolve) => {
    startTimer(1, () => {
      happened.push('time limit');
      resolve();
    });
  });
  const busyUntil = performance.now() + 120;
  while (performance.now() < busyUntil);
  setImmediate(() => happened.push('answer'));
  await timer;
  expect(happened).toEqual(['answer', 'time limit']);
});

it('does not send a transaction for whose response it has no time', async () => {
  let now = 0;
  const sent: unknown[] = [];
  const requests = {
    engine: {},
    platform: { nowMs: () => now, startTimer: () => () => undefined },
    partitions: async () => 1,
    run: async (operation: unknown) => void sent.push(operation),
  } as unknown as Requests;
  const transaction = new OptimisticTransactions(requests).run(
    (tx) => {
      tx.put('a', '1');
      now = 8000;
    },
    { timeoutMs: 2000 },
  );
  await expect(transaction).rejects.toMatchObject({ code: 'timeout', outcome: 'failed' });
  expect(sent).toEqual([]);
});
