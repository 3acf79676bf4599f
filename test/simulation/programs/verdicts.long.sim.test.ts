// The rules of verdicts, what a pass says, and where a search spends its runs.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out, outcomes } from './outcomes.ts';

const ignore = (): void => undefined;
const web: Program = () => http.createServer((_, response) => response.end()).listen(80);
const post = (path = '/') => fetch(`http://web${path}`, { method: 'POST' });
const resets = { out, seeds: 6, faults: ['reset'] } as const;

let said: string;
beforeEach(() => {
  said = '';
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    said += text;
    return true;
  });
});
afterEach(() => vi.restoreAllMocks());

function fileWith(name: string, source: string) {
  writeFileSync(join(out, name), source);
  return { file: join(out, name) };
}

/** Options with a job that ends with this error if its request fails. */
function failingWith(createError: (cause: unknown) => unknown) {
  const job: Program = () => post().catch((cause) => Promise.reject(createError(cause)));
  return { ...resets, programs: { web, job } };
}

describe('expectedErrors', () => {
  const options = failingWith(() =>
    Object.assign(new Error('the bank is down', { cause: new Error('inner') }), { code: 'DOWN' }),
  );

  test.each(['bank is', 'DOWN', /^the bank/g, /^DO/])(
    'excuses what matches %s',
    async (pattern) => {
      const { excusedCrashes } = await simulate({ ...options, expectedErrors: [pattern] });
      expect(excusedCrashes).toBeGreaterThan(1);
      expect(said).not.toContain('expectedErrors');
    },
  );

  test('excuses no other error, and says how to accept it', async () => {
    const { message } = await failure({ ...options, expectedErrors: ['inner', 'DO'] });
    expect(message).toContain("add 'the bank is down' to expectedErrors");
    expect(said).toMatch(/^simulate is shrinking seed \d+, which fails with: the bank is down\n/);
    expect((await failure({ ...options, expectedErrors: [] })).details.verdict).toBe('invalid');
  });

  test('excuses nothing without a fault', async () => {
    const job: Program = ({ starts, sleep }) => sleep(5).then(() => assert.ok(starts > 1, 'down'));
    const error = await failure({
      seeds: 2,
      faults: [],
      programs: { job },
      expectedErrors: ['down'],
    });
    expect(error.details.verdict).toBe('invalid');
  });

  test('does not excuse a program that never recovers', async () => {
    const job: Program = ({ starts }) => (starts === 1 ? post() : assert.fail('down'));
    const { message } = await failure({ ...resets, programs: { web, job }, expectedErrors: [/./] });
    expect(message).toMatch(/^seed \d+: down/);
  });

  test('does not excuse an assertion that only quotes the error', async () => {
    const options = { ...resets, programs: { web }, expectedErrors: ['fetch failed', /failed/] };
    const run = () => post().catch(({ message }) => assert.deepEqual([message], []));
    expect((await failure(options, run)).details.verdict).toBe('invalid');
  });

  test('does not excuse a request of the test that fails after heal', async () => {
    const broken: Program = (world) =>
      world.starts === 1
        ? web(world)
        : http.createServer(({ socket }) => socket.destroy()).listen(80);
    const options = {
      seeds: 1,
      faults: [],
      programs: { web: broken },
      expectedErrors: ['fetch failed'],
    };
    const { details } = await failure(options, ({ crash, heal }) =>
      crash('web')
        .then(heal)
        .then(() => post()),
    );
    expect(details.verdict).toBe('invalid');
  });

  test('knows an exit by its exact code, and never accepts an await that hangs', async () => {
    const exiting = (name: string, end: string) => {
      const source = `await fetch('http://web').catch(() => {});
        const fs = await import('node:fs'), mark = process.env.DSYS_DIR + '/starts';
        fs.appendFileSync(mark, '.');
        if (fs.readFileSync(mark).length === 2) ${end}; else setInterval(() => {}, 1000);`;
      return { out, seeds: 1, faults: [], programs: { web, job: fileWith(name, source) } };
    };
    const run: Program = ({ sleep, crash }) =>
      sleep(100)
        .then(() => crash('job'))
        .then(() => sleep(20_000));
    const ten = exiting('ten.mjs', 'process.exit(10)');
    expect((await simulate({ ...ten, expectedErrors: ['exit code 10'] }, run)).excusedCrashes).toBe(
      1,
    );
    expect((await failure({ ...ten, expectedErrors: ['exit code 1'] }, run)).message).toContain(
      'code 10',
    );
    const hanging = exiting('hang.mjs', 'await new Promise(() => {})');
    expect((await failure({ ...hanging, expectedErrors: [/./] }, run)).message).toContain(
      'code 13',
    );
  });

  test.each([
    { expectedErrors: 'x' },
    { expectedErrors: [''] },
    { expectedErrors: ['x'], strict: true },
  ])('refuses %o', async (given) =>
    expect((await failure(given as never, ignore)).code).toBe('invalid-argument'),
  );
});

describe("an error of the program's own after a fault", () => {
  test('is also an exit after a condition, even in the handler of the fault', async () => {
    const exiting = (name: string, condition: string) => {
      const source = `await fetch('http://web').catch(() => { ${condition} process.exit(1); });`;
      return { ...resets, programs: { web, job: fileWith(name, source) } };
    };
    expect((await simulate(exiting('always.mjs', ''))).excusedCrashes).toBeGreaterThan(0);
    const { details } = await failure(exiting('checked.mjs', 'if (process.pid)'));
    expect(details).toMatchObject({ verdict: 'unknown', excused: [{ program: 'job' }] });
  });

  test('is not accepted by a code that it has only copied', async () => {
    const copy = () => Object.assign(new Error('money is lost'), { code: 'ECONNRESET' });
    expect((await failure(failingWith(copy))).message).toContain("Errors: ['money is lost']");
  });

  test.each<[string, (cause: unknown) => unknown]>([
    ['an error', () => new Error('money is lost')],
    [
      'one with a cause, after a condition',
      (cause) => cause && new Error('money is lost', { cause }),
    ],
    ['a wrapped one', () => new Error('failed', { cause: new Error('money is lost') })],
    ['a string', () => 'money is lost'],
  ])('leaves no verdict until expectedErrors has it: %s', async (_, createError) => {
    const options = failingWith(createError);
    const { message, details } = await failure(options);
    expect(details.verdict).toBe('unknown');
    expect(message).toMatch(/^job has ended after a fault.*money is lost.*dsys replay/s);
    const expectedErrors = runInNewContext(String(/expectedErrors: (.*)/.exec(message)?.[1]));
    expect((await simulate({ ...options, expectedErrors })).excusedCrashes).toBeGreaterThan(0);
  });
});

describe('a pass', () => {
  test.each<[string, (cause: unknown) => unknown]>([
    [
      'ids',
      (cause) => new Error(`order ${crypto.randomUUID()} (a/b) failed\nsecond line`, { cause }),
    ],
    ['quotes', (cause) => new Error(`can't read "C:\\x"`, { cause })],
    ['no message', (cause) => new Error('', { cause })],
  ])('prints the expectedErrors that accept its excuses: %s', async (_, createError) => {
    const options = failingWith(createError);
    const { excused, excusedCrashes, traceHash } = await simulate(options);
    expect(excused).toMatchObject([{ program: 'job', count: excusedCrashes, faults: ['reset'] }]);
    expect(said).toContain(`dsys replay ${excused[0]?.replay}`);
    expect(said).toContain('/verdicts.long.sim.test.ts:');
    expect(said).not.toContain('\\x20');
    const expectedErrors = runInNewContext(String(/expectedErrors: (.*)/.exec(said)?.[1]));
    expect(await simulate({ ...options, expectedErrors })).toMatchObject({ traceHash });
  });

  test('stays one if its replay files cannot be written', async () => {
    const options = { ...failingWith((cause) => cause), out: fileWith('taken', '').file };
    expect((await simulate(options)).excused).toMatchObject([{ replay: null }]);
  });

  test('says how many seeds try the remaining pairs, with a point for each route', async () => {
    const paths = ['/v1/orders', '/v1/orders/7/pay', '/v1/orders/8/pay?x', '/v1/users/9'];
    const run = () => Promise.allSettled(paths.map(post));
    const options = { ...resets, programs: { web } };
    const { coverage } = await simulate({ ...options, seeds: 1 }, run);
    expect(Object.keys(coverage.points)).toContain('test: POST /v1/orders/*/pay to web:80');
    expect(said).toMatch(/^simulate tried [1-5] of 6 pairs.*\n.*pass seeds: \d+\n$/);
    const seeds = Number(/seeds: (\d+)/.exec(said)?.[1]);
    expect((await simulate({ ...options, seeds }, run)).coverage).toMatchObject({
      pairs: 6,
      triedPairs: 6,
    });
  });

  test('needs verdicts from the own runs of its seeds', async () => {
    const error = await failure({ seeds: 3, faults: ['reset', 'delay'], programs: { web } }, () =>
      post(),
    );
    expect(error.message).toMatch(/^3 of 3 runs prove nothing/);
  });

  test('needs each route to work without faults', async () => {
    const serving = (status: number) => {
      const respond: http.RequestListener = async ({ url }, response) => {
        if (url === '/orders')
          await fetch('https://payments.test').catch(() => response.writeHead(status));
        if (url === '/busy') response.writeHead(503);
        response.end();
      };
      return { ...resets, programs: { web: () => http.createServer(respond).listen(80) } };
    };
    const run = async () => {
      for (const path of ['/orders', '/busy', '/health']) await post(path).catch(ignore);
    };
    const { message } = await failure(serving(500), run);
    expect(message).toMatch(
      /^every POST \/orders to web:80 fails.* cannot find the host payments.test/,
    );
    await simulate(serving(202), run);
  });
});

test('a deadline does not hide a hang that begins late', async () => {
  const server = () =>
    net.createServer((socket) => socket.on('error', ignore).end('ok')).listen(80);
  const call = () =>
    new Promise((done) => net.connect(80, 'server').on('error', ignore).on('data', done));
  const { message } = await failure({ ...resets, programs: { server } }, ({ sleep }) =>
    Promise.race([
      sleep(10_000).then(call),
      sleep(60_000).then(() => Promise.reject(new Error('stuck'))),
    ]),
  );
  expect(message).toMatch(/^seed \d+: stuck/);
});

describe('withoutFaults', () => {
  test('waits for servers but not for workers, and lets faults resume', async () => {
    const slow: Program = (world) => world.sleep(2000).then(() => web(world));
    const worker: Program = ({ sleep }) => sleep(3_600_000);
    const waits: number[] = [];
    const works = () => post('/pay').then(Boolean, () => false);
    const seen = await outcomes(
      { seeds: 12, strict: true, programs: { web: slow, worker } },
      async (world) => {
        const { status } = await world.withoutFaults(() => post('/login'));
        if (world.seed !== 0) waits.push(performance.now());
        return [status, await works()];
      },
    );
    expect(seen).toEqual(['200,false', '200,true']);
    expect(Math.max(...waits)).toBeLessThan(3000);
  });

  test('ends active faults, and does not undo heal', async () => {
    const options = {
      seeds: 12,
      strict: true,
      faults: ['crash', 'refuse'],
      programs: { web },
    } as const;
    const seen = await outcomes(options, async ({ withoutFaults, heal }) => {
      const first = await post().catch(ignore);
      await withoutFaults(() => post().then(heal));
      return [first?.status, (await post()).status];
    });
    expect(seen).toEqual([',200', '200,200']);
  });

  test('lets the faults of the cluster resume', async () => {
    const seen = await outcomes(
      { seeds: 4, faults: ['kill'] },
      async ({ withoutFaults, connect, sleep }) => {
        const db = await withoutFaults(connect);
        const watchNodes = async () => {
          for (let polls = 0; polls < 5; polls++) {
            const written = db.incr('n').catch(ignore);
            await sleep(50);
            const nodes = await db.status();
            await written;
            if (nodes.some(({ ok }) => !ok)) return 'down';
          }
          return 'up';
        };
        return [await withoutFaults(watchNodes), await watchNodes()];
      },
    );
    expect(seen).toContain('up,down');
    expect(seen.join(' ')).not.toContain('down,');
  });
});

test('a file that needs a refusing server is restarted only a few times', async () => {
  const job = fileWith('job.mjs', "await fetch('http://web');");
  const { excusedCrashes, runs } = await simulate({
    out,
    seeds: 8,
    faults: ['refuse'],
    programs: { web, job },
  });
  expect(excusedCrashes).toBeGreaterThan(0);
  expect(excusedCrashes).toBeLessThanOrEqual(3 * runs);
});

test('a large service gets most of its faults in requests that write, and some in its start', async () => {
  const names = [...'abcdefghij'].flatMap((a) => [...'abcd'].map((b) => a + b));
  const api: Program = async (world) => {
    for (const name of names) await fetch(`http://web/start/${name}`).catch(ignore);
    web(world);
  };
  const { coverage } = await simulate(
    { ...resets, seeds: 16, programs: { web, api } },
    async (world) => {
      await world.finished();
      for (const name of names.slice(0, 20)) await fetch(`http://api/read/${name}`).catch(ignore);
      for (const name of names.slice(0, 3))
        await fetch(`http://api/write/${name}`, { method: 'PUT' }).catch(ignore);
    },
  );
  const hit = (part: string) =>
    Object.entries(coverage.points).filter(
      ([name, { faults }]) => name.includes(part) && faults.reset,
    );
  expect(hit('/write')).toHaveLength(6);
  expect(hit('/start').length).toBeGreaterThan(0);
});
