// `simulate` reaches the code that it claims to test, and does not pass when no fault took effect.

import assert from 'node:assert/strict';
import { expect, test } from 'vitest';
import type { Db } from '../../../src/database/client/api.ts';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';
import { failure } from './outcomes.ts';

test.each<[string, (db: Db) => Promise<unknown>]>([
  ['transaction', (db) => db.transaction((tx) => tx.incr('a'))],
  ['batch', (db) => db.batch([{ put: 'a', value: '1' }])],
  ['put with a TTL', (db) => db.put('a', '1', { ttlMs: 3_600_000 })],
])('the first %s of a client can take effect and lose its response', async (_, write) => {
  const seen = new Set<string>();
  await simulate({ seeds: 12, faults: ['lose'] }, async ({ connect, heal }) => {
    const db = await connect();
    const outcome = await write(db).then(
      () => 'ok',
      ({ code }) => code,
    );
    await heal();
    seen.add(`${outcome} ${(await db.get('a')).text}`);
  });
  expect([...seen]).toContain('outcome-unknown 1');
  expect([...seen]).not.toContain('timeout null');
});

test('a payment that is repeated in the first transaction is found', async () => {
  const { message } = await failure({ seeds: 40, faults: ['lose'] }, async ({ connect, heal }) => {
    const db = await connect();
    const pay = () => db.transaction((tx) => tx.incr('p'));
    await pay().catch(pay);
    await heal();
    assert.equal((await db.get('p')).text, '1', 'paid twice');
  });
  expect(message).toMatch(/paid twice.*the response to `transaction \[incr p\]` is lost/s);
});

test('a call that only an error handler makes gets faults, and its seed fails alone too', async () => {
  const program: Program = async ({ connect, heal }) => {
    const db = await connect();
    await db.put('order', 'x').catch(() => db.incr('refunds').catch(() => db.incr('refunds')));
    await heal();
    assert.ok(Number((await db.get('refunds')).text) < 2, 'refunded twice');
  };
  const { message, details } = await failure({ seeds: 30, faults: ['lose'] }, program);
  expect(message).toMatch(/refunded twice.*`put order "x"` is lost.*`incr refunds` is lost/s);
  const alone = await failure({ seed: details.seed, faults: ['lose'] }, program);
  expect(alone.details.traceHash).toBe(details.traceHash);
});

/** Sends a mail through a stub, and notes that afterwards. `isAtomic`: without a timer in between. */
function mailer(isAtomic: boolean): [SimulateOptions, Program] {
  const state = { mails: 0, isSent: false };
  const setup = () => Object.assign(state, { mails: 0, isSent: false });
  const worker: Program = async ({ sleep }) => {
    await sleep(100);
    if (state.isSent) return;
    state.mails += 1;
    if (!isAtomic) await sleep(100);
    state.isSent = true;
  };
  const check: Program = async ({ finished }) => {
    await finished();
    assert.equal(state.mails, 1, 'sent twice');
  };
  return [{ seeds: 30, setup, programs: { worker } }, check];
}

test('a program that only uses timers crashes between them', async () => {
  expect((await failure(...mailer(false))).message).toMatch(
    /sent twice.*worker +crashes before its timer of 100 ms fires/s,
  );
  const { evidence } = await simulate(...mailer(true));
  expect(Object.keys(evidence.faults?.effective ?? {}).sort()).toEqual(['crash', 'pause', 'skew']);
});

test('a timer fires late in a paused program', async () => {
  const waited = new Set<number>();
  await simulate({ seeds: 10, faults: ['pause'] }, async ({ sleep }) => {
    const startMs = performance.now();
    await sleep(100);
    waited.add(performance.now() - startMs);
  });
  expect(Math.min(...waited)).toBe(100);
  expect(Math.max(...waited)).toBeGreaterThan(1000);
});

test.each<[string, (cause: unknown) => Error]>([
  ['cause', (cause) => new Error('could not save', { cause: new Error('inner', { cause }) })],
  ['errors', (cause) => new AggregateError([cause], 'could not save')],
])('an error that wraps a timeout in %s restarts the program', async (_, wrap) => {
  const shop: Program = async ({ connect }) => {
    const db = await connect();
    await db.put('a', '1').catch((cause) => Promise.reject(wrap(cause)));
  };
  const options = { seeds: 5, faults: ['lose'], programs: { shop } } as const;
  expect((await simulate(options)).evidence.faults?.effective.lose).toBeGreaterThan(0);
  expect((await failure({ ...options, strict: true })).message).toMatch(/could not save/);
});

test('an error whose causes are circular, or partly no fault, is a failure', async () => {
  const shop: Program = async ({ connect }) => {
    await (await connect()).put('a', '1').catch((cause) => {
      const bug = new Error('bug');
      bug.cause = bug;
      throw new AggregateError([cause, bug], 'two reasons');
    });
  };
  const { message } = await failure({ faults: ['lose'], programs: { shop } });
  expect(message).toMatch(/two reasons/);
});

test('faults that can hit nothing do not pass', async () => {
  const { message, details } = await failure({ seeds: 5, faults: ['crash'] }, async (world) =>
    (await world.connect()).put('a', '1'),
  );
  expect(message).toMatch(/^none of the requested faults took effect .*\(crash\)/);
  expect(details).toMatchObject({ verdict: 'unknown', evidence: { checked: 5 } });
});

test('one requested fault that hits nothing is enough not to pass', async () => {
  const { message, details } = await failure(
    { seeds: 5, faults: ['delay', 'crash'] },
    async (world) => (await world.connect()).put('a', '1').catch(() => undefined),
  );
  expect(message).toMatch(/^some of the requested faults never took effect .*\(crash\)/);
  expect(details).toMatchObject({ verdict: 'unknown' });
});

test('the calls of setup, and calls that are refused, are no evidence', async () => {
  const setup: Program = async ({ connect }) => (await connect()).put('a', '1');
  const { message } = await failure({ seeds: 5, faults: [], setup }, async ({ connect }) =>
    (await connect()).get('').catch(() => undefined),
  );
  expect(message).toMatch(/^nothing was tested/);
});

test('a fault that loses no frame is neither counted nor told', async () => {
  const { message } = await failure({ seeds: 5, faults: ['lose'] }, async ({ connect }) =>
    (await connect()).transaction(() => 'reads and writes nothing'),
  );
  expect(message).toMatch(/^none of the requested faults took effect/);
});
