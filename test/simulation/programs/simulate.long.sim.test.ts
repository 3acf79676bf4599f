// `simulate` of dsys/sim: its faults really happen, and its verdicts are honest.

import { expect, test, vi } from 'vitest';
import { connect } from '../../../src/database/client/connect.ts';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';
import { failure } from './outcomes.ts';

const mistakes = await import(
  new URL('../../../templates/samples/mistakes.mjs', import.meta.url).href
);

test.each([
  ['payment', /`incr payments` is (lost|delayed).*outcome-unknown.*paid twice/s],
  ['lock', /is paused for .* token .*is on the list/s],
  ['readModifyWrite', /! .*is on the list/s],
  ['watch', /! .*missed the change/s],
  ['cache', /its clock jumps by -.*older than/s],
  ['queue', /crashes.*starts again.*is lost/s],
])('the mistake %s is found, and its corrected twin passes', async (name, story) => {
  const [[options, wrong], [twinOptions, twin]] = [false, true].map(mistakes[name]) as [
    [object, Program],
    [object, Program],
  ];
  const { message, details } = await failure({ ...options, seeds: 200 }, wrong);
  expect(message).toMatch(story);
  expect(details.story.length).toBeGreaterThan(0);
  expect((await failure({ ...options, seed: details.seed }, wrong)).details.story).toEqual(
    details.story,
  );
  expect(await simulate({ ...twinOptions, seeds: 30 }, twin)).toMatchObject({
    seeds: 30,
    undecided: 0,
  });
});

test.each([
  ['lose', ['ok x x', 'outcome-unknown null null', 'outcome-unknown x x']],
  ['delay', ['outcome-unknown null x']],
] as const)('with the fault %s, a write and two later reads see %j', async (fault, expected) => {
  const seen = new Set<string>();
  await simulate({ seeds: 20, faults: [fault] }, async ({ heal, sleep }) => {
    const db = await connect();
    const outcome = await db.put('a', 'x').then(
      () => 'ok',
      ({ code }) => code,
    );
    await heal();
    const { text } = await db.get('a');
    await sleep(1000);
    seen.add(`${outcome} ${text} ${(await db.get('a')).text}`);
  });
  expect([...seen]).toEqual(expect.arrayContaining([...expected]));
});

test.each(['kill', 'split', 'slow'] as const)(
  'a program feels the fault %s of the cluster',
  async (fault) => {
    const { message } = await failure({ faults: [fault] }, async () => {
      await (await connect()).put('a', 'x', { consistency: 'all' }).catch(() => expect.fail());
      expect(performance.now()).toBeLessThan(150);
    });
    expect(message).toMatch(new RegExp(`! +${fault} node`));
  },
);

test('a crashed program runs no finally, and starts again; its lock and its value expire', async () => {
  const holder: Program = async ({ starts, crash }) => {
    if (starts > 1) return;
    const db = await connect();
    await db.put('a', 'x', { ttlMs: 2000, fence: await db.elect('boss', 'me', { ttlMs: 1000 }) });
    await crash().finally(() => expect.fail('it has survived'));
  };
  await simulate(
    { seeds: 2, faults: [], strict: true, programs: { holder } },
    async ({ finished, crash }) => {
      await finished();
      const db = await connect();
      expect((await db.get('a')).text).toBe('x');
      await crash('leader');
      for await (const boss of db.observe('boss')) if (boss === null) break;
      await using _ = await db.lock('boss');
      expect((await db.get('a')).text).toBeNull();
    },
  );
});

test('an error that a fault causes proves nothing, unless the test is strict', async () => {
  const careless = async () => (await connect()).put('a', 'x');
  expect((await simulate({ seeds: 20 }, careless)).undecided).toBeGreaterThan(0);
  expect((await failure({ strict: true }, careless)).cause.code).toBe('outcome-unknown');
  expect((await failure({ seeds: 5, faults: ['lose'] }, careless)).message).toMatch(
    /^5 of 5 runs prove nothing/,
  );
});

test('a test that never ends is told what it waits for', async () => {
  const { message } = await failure({ timeMs: 1000, faults: [] }, async () =>
    (await connect()).watch({ key: 'a' }).next(),
  );
  expect(message).toMatch(/not ended after 1 s.*still waits for `watch a`/s);
});

test('a rejection that nobody handles fails the run, and logs are in its story', async () => {
  const { message } = await failure({}, () => {
    console.log('about %d', 7);
    void Promise.reject(new Error('forgotten'));
  });
  expect(message).toMatch(/logs: about 7\n.*✖ test +forgotten \(test\/sim/);
});

test('state from an earlier run is reported with the first difference', async () => {
  let runs = 0;
  const { code, message } = await failure({}, async () =>
    (await connect()).put(`order:${++runs}`, 'x'),
  );
  expect(code).toBe('not-deterministic');
  expect(message).toMatch(/first run .*order:2 .*\n.*second run .*order:3 /);
});

test('a long sleep is skipped, and values expire on time', async () => {
  const day = 86_400_000;
  await simulate({ seeds: 3, faults: [], timeMs: 20_000 }, async ({ sleep }) => {
    const db = await connect();
    await db.put('a', 'x', { ttlMs: day });
    await sleep(day - 5000);
    expect(Math.round((Number((await db.get('a')).expiresAt) - Date.now()) / 1000)).toBe(5);
    await sleep(6000);
    expect((await db.get('a')).found).toBe(false);
    expect(performance.timeOrigin + performance.now()).toBe(Date.now());
  });
});

test('a promise from outside, and a client from an earlier run, are named', async () => {
  expect((await failure({}, () => new Promise(() => undefined))).message).toMatch(
    /nothing in the simulation will settle/,
  );
  let kept: ReturnType<typeof connect> | undefined;
  const { message } = await failure({}, async () => {
    kept ??= connect();
    await (await kept).get('a');
  });
  expect(message).toMatch(/^a client from an earlier run/);
});

test('the trace is the same beside other simulations, and with fake timers', async () => {
  const [options, program] = mistakes.queue(true);
  const trace = async (seed = 1) =>
    (await simulate({ ...options, seed, seeds: 4 }, program)).traceHash;
  const alone = await trace();
  const other = await trace(9);
  expect(other).not.toBe(alone);
  expect(await Promise.all([trace(), trace(9)])).toEqual([alone, other]);
  vi.useFakeTimers();
  expect(await trace().finally(() => vi.useRealTimers())).toBe(alone);
});

test.each([
  [{ seeds: 0 }, /seeds must be a whole number/],
  [{ sedes: 5 }, /did you mean seed/],
  [{ faults: ['loose'] }, /did you mean lose/],
  [{ programs: { shop: 7 } }, /shop must be a function or/],
  [{ programs: { leader: () => 1 } }, /name of a program/],
])('the options %j are refused', async (options, message) => {
  await expect(simulate(options as SimulateOptions, () => undefined)).rejects.toThrow(message);
});

test('an argument of the wrong type is named as in a real cluster', async () => {
  const error = await failure({ seeds: 1 }, async () => {
    await (await connect()).batch({ get: 'k' } as never);
  });
  expect(error.message).toContain('batch: operations must be an array, not an object');
});

test('a program can store objects and set a default level, and its trace shows both', async () => {
  const { message } = await failure({ seeds: 1, faults: [] }, async () => {
    const db = await connect({ consistency: 'all' });
    await db.put('a', [1]);
    await db.transaction(async (tx) => tx.put('b', [(await tx.get('a')).json()]));
    process.env.DSYS_CONSISTENCY = 'one';
    await (await connect()).get('a');
    throw new Error('show the trace');
  });
  expect(message).toMatch(/put a .*\[1\].*all/);
  expect(message).toContain('[[1]]');
  expect(message).toMatch(/get a .*one/);
});
