// What a guest sees of time and randomness, and what it is refused. The timers in this file are simulated.

import { AsyncLocalStorage } from 'node:async_hooks';
import { execSync } from 'node:child_process';
import {
  pbkdf2,
  pseudoRandomBytes,
  randomBytes,
  randomFillSync,
  randomInt,
  randomUUID,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { uptime } from 'node:os';
import { performance as imported } from 'node:perf_hooks';
import { buffer } from 'node:stream/consumers';
import { setInterval as every, setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { brotliCompress, createGunzip, gunzip, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { setTimeout as realTimeout } from '../../../src/foundation/real-time.ts';
import { Guest } from '../../../src/simulation/guest/guest.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { inRuntime } from '../../../src/simulation/runtime/runtime.ts';

function run(program: (guest: Guest, scheduler: Scheduler) => unknown, seed = 1): Promise<unknown> {
  const scheduler = new Scheduler();
  const over = new Promise((resolve, reject) => {
    const guest = new Guest({
      scheduler,
      random: seededRandom(seed),
      wallMs: () => 5000 + scheduler.nowMs,
      log: resolve,
      onError: reject,
      onRefusal: reject,
    });
    guest.after(0, () => void Promise.resolve(program(guest, scheduler)).then(resolve));
  });
  return inRuntime(() => scheduler.run(over));
}

test('callbacks come in the order of Node.js, and can be cleared and refreshed', async () => {
  const seen: string[] = [];
  const see = (what: string) => seen.push(`${what} ${performance.now()}`);
  await run(async () => {
    const late = setTimeout(see, 5, 'refreshed').unref();
    const beat = setInterval(see, 3, 'beat');
    setTimeout(() => late.refresh(), 2);
    setTimeout(see, 0, 'zero');
    clearTimeout(Number(setTimeout(see, 1, 'cleared')));
    setImmediate(see, 'immediate');
    queueMicrotask(() => see('microtask'));
    await sleep(8);
    clearInterval(beat);
    await promisify(setTimeout)(50);
  });
  expect(seen).toEqual(['microtask 0', 'immediate 0', 'zero 1', 'beat 3', 'beat 6', 'refreshed 7']);
});

test('all clocks show simulated time, but only to the guest', async () => {
  const clocks = await run(async () => {
    for await (const _ of every(1000)) if (process.uptime() === 2) break;
    class Stamp extends Date {}
    return [
      Date.now(),
      +new Stamp(),
      +new Date(7),
      process.hrtime([1, 0]),
      process.hrtime.bigint(),
    ];
  });
  expect(clocks).toEqual([7000, 7000, 7, [1, 0], 2_000_000_000n]);
  expect(new Date().getFullYear()).toBeGreaterThan(2024);
  expect(new Date().constructor).toBe(Date);
});

const seconds = new Intl.DateTimeFormat('en', {
  second: 'numeric',
  year: 'numeric',
  timeZone: 'UTC',
});
const { format } = seconds;

test.each<[() => unknown, unknown]>([
  [() => seconds.format(), format(7000)],
  [() => seconds.formatToParts(), seconds.formatToParts(7000)],
  [() => Temporal.Now.instant().epochMilliseconds, 7000],
  [() => uptime(), 2],
  [() => imported.now() + imported.timeOrigin, 7000],
  [() => performance.toJSON().nodeTiming.duration, 2000],
  [() => performance.eventLoopUtilization(), { idle: 2000, active: 0, utilization: 0 }],
  [() => process.cpuUsage(), { user: 0, system: 0 }],
  [() => process.resourceUsage().userCPUTime, 0],
  [() => new File([], 'a').lastModified, 7000],
  [() => sleep(5, new Event('a')).then((event) => event.timeStamp), 2000],
])('%s shows simulated time', async (read, shown) => {
  expect(await run(() => sleep(2000).then(read))).toEqual(shown);
});

test('marks and measures belong to their guest', async () => {
  const measured = async () => {
    await sleep(5);
    performance.mark('start');
    await sleep(20);
    performance.measure('work', 'start');
    return performance.getEntries().map((entry) => [entry.name, entry.startTime, entry.duration]);
  };
  await run(measured);
  expect((await run(measured)) as unknown[]).toEqual([
    ['start', 5, 0],
    ['work', 5, 20],
  ]);
  expect(performance.getEntriesByName('start')).toEqual([]);
});

const zipped = gzipSync(Buffer.alloc(100_000, 'abc'));

test.each<() => Promise<unknown>>([
  () => promisify(pbkdf2)('a', 'b', 2000, 8, 'sha1'),
  () => crypto.subtle.digest('SHA-1', new Uint8Array(1)).then(Buffer.from),
  () => crypto.subtle.digest('unknown', new Uint8Array(1)),
  () => promisify(brotliCompress)('abc'),
  () => promisify(gunzip)('not gzip'),
  () => buffer(createGunzip().end(zipped)).then((bytes) => bytes.toString()),
])('%s has its real result, and takes no time', async (work) => {
  const outcome = () => work().catch(String);
  const timed = async () => [await Promise.race([outcome(), sleep(1)]), performance.now()];
  expect(await run(timed)).toEqual([await outcome(), 0]);
});

test('a signal with a timeout ends a sleep', async () => {
  const ended = () => sleep(9000, null, { signal: AbortSignal.timeout(40) });
  expect(await run(() => ended().catch((error) => [error.cause.name, performance.now()]))).toEqual([
    'TimeoutError',
    40,
  ]);
});

test('a loop of immediates lets time pass', async () => {
  const polled = run(async () => {
    while (performance.now() < 30) await new Promise(setImmediate);
    return performance.now();
  });
  expect(await polled).toBe(30);
});

test('timers keep the context of the program', async () => {
  const context = new AsyncLocalStorage();
  const found = () => new Promise((resolve) => setTimeout(() => resolve(context.getStore()), 1));
  expect(await run(() => context.run('mine', found))).toBe('mine');
});

test.each([
  () => Math.random(),
  () => randomUUID(),
  () => crypto.randomUUID(),
  () => randomInt(2 ** 40),
  () => promisify(randomBytes)(8),
  () => pseudoRandomBytes(8),
  () => randomFillSync(new Uint32Array(3), 1),
  () => crypto.getRandomValues(new Uint8Array(8)),
])('%s follows from the seed', async (draw) => {
  expect(await run(draw)).toEqual(await run(draw));
  expect(await run(draw, 2)).not.toEqual(await run(draw));
});

test('a paused guest gets its timers late', async () => {
  const woke = run(async (guest, scheduler) => {
    guest.pause();
    scheduler.after(500, () => guest.resume());
    await sleep(1);
    return performance.now();
  });
  expect(await woke).toBe(500);
});

const oops = () => {
  throw new Error('oops');
};

test.each([
  () => setTimeout(oops, 1),
  () => process.nextTick(oops),
  () => queueMicrotask(oops),
  () => Promise.resolve().then(oops),
])('the error of %s belongs to the guest', async (start) => {
  await expect(run(() => sleep(5, void start()))).rejects.toThrow('oops');
});

const spin = () => {
  while (Date.now() < 9000);
};

test.each([
  ['fs.readFileSync', () => readFileSync('package.json')],
  ['fs.promises.readFile', () => readFile('package.json')],
  ['server.listen', () => createServer().listen(0)],
  ['fetch', () => fetch('data:,')],
  ['child_process.execSync', () => execSync('true')],
  ['new Worker', () => new Worker('', { eval: true })],
  ['a real timer', () => realTimeout(() => undefined, 1)],
  ['a loop that waits for the clock', spin],
])('%s is refused with its place, even if the error is caught', async (call, use) => {
  const caught = () =>
    Promise.resolve()
      .then<unknown>(use)
      .catch(() => null);
  await expect(run(caught)).rejects.toMatchObject({
    code: 'not-simulated',
    details: {
      call,
      place: expect.stringMatching(/^test\/simulation\/runtime\/runtime.process.test.ts:\d+:\d+$/),
    },
  });
});

test('require may read a module', async () => {
  expect(await run(() => createRequire(import.meta.url)('../../../package.json').name)).toBe(
    'dsys',
  );
});
