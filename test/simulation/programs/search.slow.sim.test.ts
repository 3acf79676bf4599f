// The search of `simulate` adapts to the program: the same bug is found whatever its timers are.

import assert from 'node:assert/strict';
import http from 'node:http';
import { expect, test } from 'vitest';
import { type Program, simulate, sometimes } from '../../../src/simulation/programs/simulate.ts';
import { failure } from './outcomes.ts';

const web: Program = () => http.createServer((_, response) => response.end()).listen(80);
const faultsIn = (story: readonly string[]) => story.filter((line) => line.includes(' ! '));

test.each([20, 5000, 3_600_000])(
  'a pause outlasts a lease that is renewed every %i ms',
  async (renewMs) => {
    const { details } = await failure({ faults: ['pause'] }, async ({ sleep }) => {
      for (const _ of [1, 2, 3]) {
        const expiresMs = performance.now() + 3 * renewMs;
        await sleep(renewMs);
        assert.ok(performance.now() < expiresMs, 'the lease has expired');
      }
    });
    expect(faultsIn(details.story)).toHaveLength(1);
  },
);

test('a pause outlasts the TTL of a value', async () => {
  const { message } = await failure({ faults: ['pause'] }, async ({ connect }) => {
    const db = await connect();
    await db.put('lease', 'mine', { ttlMs: 600_000 });
    assert.ok((await db.get('lease')).found, 'the lease has expired');
  });
  expect(message).toMatch(/the lease has expired/);
});

test('an outage outlasts five attempts, and the counterexample has exactly these', async () => {
  const { details } = await failure({ faults: ['lose'] }, async ({ connect }) => {
    const db = await connect();
    for (const _ of [1, 2, 3, 4, 5]) if (await db.put('a', 'x').catch(() => null)) return;
    assert.fail('gave up');
  });
  expect(faultsIn(details.story)).toHaveLength(5);
});

test('a request that occurs once among hundreds gets its faults', async () => {
  const { details } = await failure(
    { seeds: 15, faults: ['reset'], programs: { web } },
    async () => {
      const post = (path: string) =>
        fetch(`http://web/${path}`, { method: 'POST' }).catch(() => null);
      for (let at = 0; at < 200; at++) await post('poll');
      assert.ok(await post('close'), 'not closed');
    },
  );
  expect(faultsIn(details.story)).toEqual([expect.stringContaining('POST /close')]);
});

test('one message is held back while later ones pass', async () => {
  const order: unknown[] = [];
  const log: Program = () =>
    http.createServer(({ url }, response) => response.end(`${order.push(url)}`)).listen(80);
  const options = { faults: ['delay'], setup: () => order.splice(0), programs: { log } } as const;
  const { message } = await failure(options, async ({ sleep }) => {
    await Promise.all([fetch('http://log/a'), sleep(500).then(() => fetch('http://log/b'))]);
    assert.ok(order[0] === '/a', 'overtaken');
  });
  expect(message).toMatch(/GET \/a → request delayed by.*log +receives `GET \/a` after/s);
});

test('a long fault does not turn a program that polls into a hang', async () => {
  const result = await simulate(
    { seeds: 20, faults: ['crash'], timeMs: 5000, programs: { web } },
    async (world) => {
      void world.sleep(3_600_000);
      for (const _ of [1, 2])
        while (!(await fetch('http://web').catch(() => null))) await world.sleep(500);
    },
  );
  expect(result.evidence.faults?.effective.crash).toBeGreaterThan(0);
});

test('sometimes counts the seeds that reach a situation, and names one that none has reached', async () => {
  const program: Program = async () => {
    const response = await fetch('http://web').catch(() => null);
    sometimes('a request fails', response === null);
  };
  const options = { seeds: 20, programs: { web } };
  const count = (await simulate(options, program)).sometimes['a request fails'];
  expect(count).toBeGreaterThan(0);
  expect(count).toBeLessThan(20);
  expect(await failure({ ...options, faults: ['slice'] }, program)).toMatchObject({
    message: expect.stringMatching(/^none of 20 seeds reached: "a request fails"/),
    details: { verdict: 'unknown', unreached: ['a request fails'] },
  });
  expect(sometimes('outside of a simulation', false)).toBeUndefined();
});

test('state that a crash leaves behind is no failure of the program', async () => {
  let isBusy = false;
  const worker: Program = async ({ sleep }) => {
    if (isBusy) await new Promise(() => undefined);
    isBusy = true;
    await sleep(10);
    isBusy = false;
  };
  expect((await failure({ faults: ['crash'], programs: { worker } })).code).toBe(
    'not-deterministic',
  );
});

test("without a network, a timeout that nothing catches is the program's own failure", async () => {
  const worker: Program = async ({ sleep }) => {
    const signal = AbortSignal.timeout(150);
    for (const _ of [1, 2]) await sleep(50);
    signal.throwIfAborted();
  };
  expect((await failure({ faults: ['pause'], programs: { worker } })).cause.name).toBe(
    'TimeoutError',
  );
});
