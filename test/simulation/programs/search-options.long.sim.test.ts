// The options that steer a search of `simulate`, its coverage, `eventually`, and what counterexamples keep.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import net from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import {
  type Program,
  type SimulateFailure,
  simulate,
  type World,
} from '../../../src/simulation/programs/simulate.ts';
import { CoverageCounts } from '../../../src/simulation/programs/verdicts/coverage.ts';
import { failure, out } from './outcomes.ts';

afterEach(() => void vi.restoreAllMocks());

function captureStderr(): string[] {
  const written: string[] = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => written.push(String(text)) > 0);
  return written;
}

/** Has two bugs that fail the same assertion, and a third that fails another. */
const careless: Program = ({ dir, starts }) => {
  assert.equal(starts, 1, 'started twice');
  try {
    fs.writeFileSync(`${dir}/a`, 'a');
  } catch {
    assert.fail('not saved');
  }
};
const carelessOptions = {
  programs: { careless },
  faults: ['crash', 'disk-full', 'disk-error'],
  seeds: 40,
} as const;

test('keepGoing reports one shrunk example of each kind of failure, with its count', async () => {
  const { message, details } = await failure({ ...carelessOptions, keepGoing: true });
  const failures: SimulateFailure[] = details.failures;
  const kinds = failures.map(({ message, faults }) => `${message.split('\n')[0]}: ${faults}`);
  expect(kinds.sort()).toEqual([
    'not saved: disk-error',
    'not saved: disk-full',
    'started twice: crash',
  ]);
  const failed = failures.reduce((sum, { count }) => sum + count, 0);
  expect(message).toMatch(new RegExp(`^${failed} of 40 seeds fail, in 3 ways\n`));
  for (const { seed, story, replay } of failures) {
    expect(message).toContain([...story, `saved as ${replay}`].join('\n'));
    expect(JSON.parse(fs.readFileSync(replay, 'utf8')).plan).toMatchObject({
      seed: `${seed}`,
      faults: [{}],
    });
  }
  const first = await failure(carelessOptions);
  expect(first.details).toMatchObject({
    seed: details.seed,
    seeds: details.seed,
    traceHash: details.traceHash,
  });
});

test('exceptFaults leaves faults out, and coverage shows which were injected where', async () => {
  const programs = { app: ({ dir }: World) => fs.writeFileSync(`${dir}/a`, 'a') };
  const { coverage, evidence, seeds, runs } = await simulate({
    programs,
    exceptFaults: ['crash'],
    seeds: 30,
  });
  const points = Object.values(coverage.points);
  expect(points.flatMap(({ possibleFaults }) => possibleFaults)).toContain('crash');
  const injected = new Set(points.flatMap(({ faults }) => Object.keys(faults)));
  expect([...injected].sort()).toEqual(['disk-error', 'disk-full', 'pause', 'power-cut', 'skew']);
  expect(Object.keys(evidence.faults?.effective ?? {}).sort()).toEqual([...injected].sort());
  // The run without faults, and the first and the 26th seed, run twice. Each seed allows one extension.
  expect(seeds).toBe(30);
  expect(runs).toBeGreaterThan(34);
  expect(runs).toBeLessThanOrEqual(34 + 30);
});

test('budgetMs ends the search, after at least one seed', async () => {
  const { performance } = await import('node:perf_hooks');
  let seeds = 0;
  const count: Program = ({ seed, sleep }) => sleep(1).then(() => (seeds = seed));
  // Each seed takes a second of the clock that the budget is measured with.
  vi.spyOn(performance, 'now').mockImplementation(() => 1000 * seeds);
  const seedsWith = async (options: object) => {
    seeds = 0;
    return (await simulate({ faults: [], ...options }, count)).seeds;
  };
  expect(await seedsWith({ budgetMs: 149_500 })).toBe(150);
  expect(await seedsWith({ budgetMs: 149_500, seeds: 7 })).toBe(7);
  expect(await seedsWith({ budgetMs: 1 })).toBe(1);
});

test('a budget that ends the search before each fault was tried gets a warning', async () => {
  const { performance } = await import('node:perf_hooks');
  let seeds = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => 1000 * seeds);
  const written = captureStderr();
  const isGrowing = async (budgetMs: number) => {
    seeds = 0;
    const { coverage } = await simulate({ faults: ['pause'], budgetMs }, async (world) => {
      seeds = world.seed;
      await world.sleep(10);
    });
    return coverage.isStillGrowing;
  };
  expect([await isGrowing(1), await isGrowing(30_000)]).toEqual([true, false]);
  expect(written.filter((line) => line.includes('budgetMs'))).toEqual([
    expect.stringMatching(/raise budgetMs, which ended it after 1 of \d+ seeds/),
  ]);
});

test('a terminal gets a progress line, which is erased at the end', async () => {
  const { performance } = await import('node:perf_hooks');
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  vi.stubEnv('TERM', 'xterm');
  const written = captureStderr();
  const search = () =>
    simulate({ faults: [], seeds: 3 }, ({ sleep }) => sleep(1).then(() => (nowMs += 1000)));
  for (const isTTY of [false, true]) {
    Object.defineProperty(process.stderr, 'isTTY', { value: isTTY, configurable: true });
    await search();
    expect(written.length > 0).toBe(isTTY);
  }
  Reflect.deleteProperty(process.stderr, 'isTTY');
  expect(written.slice(-2)).toEqual([
    '\r\x1b[Ksimulate: 2 of 3 seeds, 1.0 runs per second',
    '\r\x1b[K',
  ]);
});

test.each([
  [19, 'app: write', true],
  [18, 'app: write', false],
  [19, 'app: timer 7', false],
])(
  'in 20 seeds, a point that is new in seed %i (%s) gives a warning: %s',
  (first, name, isWarned) => {
    const counts = new CoverageCounts();
    const point = {
      name,
      isWrite: false,
      startCount: 0,
      count: 1,
      weight: 1,
      kinds: [],
      injected: [],
      bytesMin: null,
    };
    for (let seed = 1; seed <= 20; seed++)
      counts.add({ verdict: 'valid', points: seed < first ? {} : { [name]: point } }, seed);
    expect([counts.format(false).length > 0, counts.coverage.isStillGrowing]).toEqual([
      isWarned,
      isWarned,
    ]);
  },
);

test.each([
  [{ budgetMs: 0 }],
  [{ keepGoing: 'yes' }],
  [{ exceptFaults: 'crash' }],
  [{ exceptFaults: ['crsh'] }],
  [{ faults: ['reset'], exceptFaults: ['reset'] }],
])('%j is refused', async (options) =>
  expect((await failure(options as never, () => undefined)).code).toBe('invalid-argument'),
);

test('eventually waits through faults and errors for a condition that becomes true', async () => {
  let done = 0;
  const worker = ({ sleep }: World) => sleep(5000).then(() => done++);
  const options = { programs: { worker }, setup: () => (done = 0), seeds: 30, out };
  const { undecided } = await simulate(options, async ({ eventually }) => {
    await eventually('the job is done', async () => assert.ok(done > 0) ?? true);
    assert.equal(done, 1);
  });
  expect(undecided).toBe(0);
});

test.each([
  ['is false', () => 0, 'returns 0'],
  ['only asserts', () => assert.ok(true), 'returns undefined'],
  ['throws', () => assert.fail('2 jobs are left'), 'throws: 2 jobs are left'],
  ['hangs', () => new Promise(() => undefined), 'has not returned'],
])('eventually fails if its condition %s, even without await', async (_, condition, latest) => {
  const { message } = await failure(
    { seeds: 1 },
    ({ eventually }) => void eventually('all done', condition),
  );
  expect(message).toContain(`seed 0: "all done" never becomes true; its check ${latest}\n`);
  expect(message).toMatch(/✖ test .*\(test.*search-options.*:\d+\)/);
});

test('eventually does not hide a mistake in its condition', async () => {
  const { message } = await failure({ seeds: 1 }, ({ eventually }) =>
    eventually('x', () => JSON.parse('null').size),
  );
  expect(message).toMatch(/^seed 1: Cannot read properties of null/);
});

test('the counterexample of a hang keeps a rare step between keep-alives', async () => {
  const server = () => net.createServer((socket) => socket.resume()).listen(80);
  const options = { programs: { server }, faults: [], seeds: 1 };
  const { details } = await failure(options, async ({ eventually, sleep }) => {
    const first = net.connect(80, 'server');
    const second = net.connect(80, 'server');
    const ping = async (): Promise<unknown> => {
      await sleep(1000);
      first.write(Buffer.from([0xc0, 0]));
      return ping();
    };
    void ping();
    await sleep(100_500);
    second.write(Buffer.from([0x62, 2, 0, 7]));
    await eventually('acknowledged', () => false);
  });
  expect(
    details.story.map((line: string) => line.slice(12).replace(/ \(test.*/, '')).slice(0, 4),
  ).toEqual([
    'test    sends <2 bytes: c0 00> to server:80',
    '… 99 more like those above',
    'test#2  sends <4 bytes: 62 02 00 07> to server:80',
    expect.stringMatching(/^… \d+ more like those above$/),
  ]);
});

test('a counterexample shows a new connection that is stuck in its handshake', async () => {
  const { Redis } = await import('ioredis');
  const { message } = await failure({ redis: true, faults: ['reset'] }, async (world) => {
    const options = { retryStrategy: null };
    const first = new Redis(world.redisUrl, options).on('error', () => undefined);
    if (await first.set('a', 1).catch(() => null)) return;
    await world.heal();
    const second = net.connect(6379, 'redis').resume();
    second.write('*4\r\n$6\r\nCLIENT\r\n$7\r\nSETINFO\r\n$7\r\nLIB-VER\r\n$5\r\nstuck\r\n');
    await new Promise(() => undefined);
  });
  expect(message).toMatch(/test#2 +CLIENT SETINFO LIB-VER stuck → OK/);
});
