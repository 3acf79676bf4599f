// The option `workers`, in scripts and test runners of their own. test/harness/testing/examples.mjs adds
// jest.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { type connect, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/foundation/package.ts';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { WorkerProcess } from '../../../src/simulation/programs/workers/worker-process.ts';
import { out } from './outcomes.ts';

const shop = `
  import assert from 'node:assert/strict';
  import fs from 'node:fs';
  import http from 'node:http';
  import { simulate } from 'dsys/sim';
  const programs = { web: () => http.createServer((_, response) => response.end()).listen(80) };
  const post = (path) =>
    fetch('http://web/' + path, { method: 'POST', signal: AbortSignal.timeout(500) })
      .then(() => true, () => false);
  const order = (isBroken) => async ({ sometimes }) => {
    const isCharged = await post('charge');
    sometimes('not charged', !isCharged);
    if (!isCharged && !(await post('release'))) assert.ok(!isBroken, 'still reserved');
  };
  const outcome = (options, test) => simulate({ programs, ...options }, test)
    .catch(({ code, message, details, cause }) => {
    const { seed, seeds, runs, traceHash, story, coverage, failures } = details;
    const kinds = failures?.map(({ replay, ...kind }) => kind);
    const first = message.split('\\n')[0];
    return { code, first, cause: cause?.message, seed, seeds, runs, traceHash, story, coverage, kinds };
  });
  const report = (value) => fs.writeFileSync('report.json', JSON.stringify(value));`;

function createProject(files: Record<string, string>) {
  const cwd = mkdtempSync(join(out, 'project-'));
  for (const folder of ['node_modules', 'tmp']) mkdirSync(join(cwd, folder));
  symlinkSync(packageRoot(), join(cwd, 'node_modules/dsys'));
  symlinkSync(join(packageRoot(), 'node_modules/vitest'), join(cwd, 'node_modules/vitest'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  return { cwd, env: { ...process.env, DSYS_HOME: join(cwd, 'home'), TMPDIR: join(cwd, 'tmp') } };
}

async function reportOf(files: Record<string, string>, args: readonly string[], env = {}) {
  const project = createProject(files);
  await promisify(execFile)(process.execPath, args, {
    ...project,
    env: { ...project.env, ...env },
  });
  expect(readdirSync(project.env.TMPDIR).filter((name) => name.startsWith('dsys'))).toEqual([]);
  return JSON.parse(readFileSync(join(project.cwd, 'report.json'), 'utf8'));
}

const reportOfScript = (body: string, env = {}) =>
  reportOf({ 'a.mjs': `${shop}\n${body}` }, ['a.mjs'], env);

test('a pass, a failure and a list of failures are the same with any number of workers', async () => {
  const [one, two, three] = await reportOfScript(`
    const all = [];
    for (const workers of [1, 2, 3]) {
      const passed = await outcome({ workers, seeds: 30 }, order(false));
      const failed = await outcome({ workers }, order(true));
      // A worker must get these results for the calls that it skips.
      assert.equal(passed.seeds, 30);
      assert.equal(failed.story.length > 0, true);
      all.push([passed, failed, await outcome({ workers, seeds: 30, keepGoing: true }, order(true))]);
    }
    report(all);`);
  expect(one[0].runs).toBeGreaterThan(34);
  expect(one[1]).toMatchObject({ cause: 'still reserved' });
  expect(one[2].kinds.length).toBeGreaterThan(1);
  expect(two).toEqual(one);
  expect(three).toEqual(one);
});

const compared = `
  let here = 0;
  const counted = (world) => { here += Math.sign(world.seed); return order(false)(world); };
  const shared = await outcome({ seeds: 10 }, counted);
  // This process only repeats the first seed.
  const inWorkers = here === 1;
  report([inWorkers, shared.traceHash, (await outcome({ seeds: 10, workers: 1 }, counted)).traceHash]);`;
const vitest = join(packageRoot(), 'node_modules/vitest/vitest.mjs');

test.each([
  ['node:test', ['--test', 'a.mjs']],
  ['vitest', [vitest, 'run', '--config', 'unusual.mjs']],
  ['vitest', [vitest, 'run', '--config=unusual.mjs', '--pool=threads']],
])('DSYS_WORKERS works under %s (%#)', async (runner, args) => {
  const files = {
    'unusual.mjs': `export default { test: { include: ['a.mjs'], testTimeout: 300000 } };`,
    'a.mjs': `${shop}
      import { test } from '${runner}';
      test('first', () => simulate({ seeds: 2, workers: 1, faults: [] }, ({ sleep }) => sleep(1)));
      test('second (with a pattern)', async () => { ${compared} });`,
  };
  const [inWorkers, shared, alone] = await reportOf(files, args, { DSYS_WORKERS: '2' });
  expect(alone).toMatch(/^\w{16}$/);
  expect([inWorkers, shared]).toEqual([true, alone]);
});

test.each([
  ['an earlier test', `test('earlier', () => { isBroken = true; });`, []],
  [
    'a test that is left out',
    `isBroken = true; test('skip', () => { isBroken = false; });`,
    ['-t', 'own'],
  ],
  [
    'a variable that it changes',
    `isBroken = process.env.SHOP_MODE === 'old'; process.env.SHOP_MODE = 'new';`,
    [],
  ],
])('workers find a bug that depends on %s', async (_, before, flags) => {
  const file = `${shop}
    import { test } from 'vitest';
    let isBroken = false;
    ${before}
    test('own', async () => report(await outcome({ workers: 2 }, order(isBroken))), 300000);`;
  const found = await reportOf({ 'a.test.mjs': file }, [vitest, 'run', ...flags], {
    SHOP_MODE: 'old',
    // Load dsys as an installed package. Vitest would transform a linked one in each process.
    VITEST_MODULE_DIRECTORIES: 'dist',
  });
  expect(found.cause).toBe('still reserved');
});

test('workers run the hooks that clean up, but not the rest of their test', async () => {
  const file = `${shop}
    import { after, test } from 'node:test';
    after(() => fs.appendFileSync('log', 'after '));
    test('own', async () => {
      await simulate({ workers: 2, seeds: 2, faults: [] }, ({ sleep }) => sleep(1));
      fs.appendFileSync('log', 'rest');
      report(fs.readFileSync('log', 'utf8'));
    });`;
  expect(await reportOf({ 'a.mjs': file }, ['a.mjs'])).toBe('after after rest');
});

test('a worker that differs only after a fault fails the search', async () => {
  const found = await reportOfScript(`
    const isFirst = !fs.existsSync('started');
    fs.writeFileSync('started', '');
    report(await outcome({ workers: 2, faults: ['reset'] }, async () => {
      if (!(await post('charge')) && isFirst) await post('charge');
    }));`);
  expect(found.code).toBe('not-deterministic');
});

test('a worker that crashes, never arrives or runs another test fails the search', async () => {
  const [crashed, absent, different, refused] = await reportOfScript(`
    const options = { workers: 2, seeds: 10, faults: [] };
    const real = (await import('node:async_hooks')).AsyncLocalStorage.snapshot();
    const crashed = await outcome(options, async ({ seed, sleep }) => {
      if (seed === 7) real(() => process.kill(process.pid, 'SIGKILL'));
      await sleep(1);
    });
    const { pid } = process;
    const different = await outcome(options, ({ sleep }) => sleep(pid));
    const refused = await outcome(options, async (world) =>
      world.seed === 3 ? world.redisUrl : world.sleep(1));
    fs.mkdirSync('once');
    report([crashed, await outcome(options, ({ sleep }) => sleep(1)), different, refused]);`);
  expect(crashed).toMatchObject({
    code: 'program-failed',
    first: 'a worker has ended while it ran seed 7',
  });
  expect(absent.first).toBe('a worker has ended before it reached this call of simulate');
  expect(different.code).toBe('not-deterministic');
  expect(refused.code).toBe('not-simulated');
});

test('a worker that falls silent is given up, and is killed although it never yields', async () => {
  const { cwd } = createProject({ 'a.mjs': `${shop}\nawait simulate(() => { for (;;); });` });
  const caller = { args: [], test: '', call: 1 };
  writeFileSync(join(cwd, 'request.json'), JSON.stringify({ caller, earlier: {} }));
  const worker = new WorkerProcess({
    command: [process.execPath, 'a.mjs'],
    directory: cwd,
    socketPath: join(cwd, '0'),
    patience: (hasConnected) => (hasConnected ? 1 : Number.POSITIVE_INFINITY),
  });
  const run = worker.run({ seed: '5', faults: [], withoutCluster: true });
  await expect(run).rejects.toThrow('a worker has been silent for 2 s while it ran seed 5');
  await worker.close();
});

test('workers in an endless loop do not outlive a search that is killed', async () => {
  // Each process holds a connection to this test, which closes when the process has ended.
  const project = createProject({
    'a.mjs': `${shop}
      const socket = (await import('node:net')).connect('witness');
      await new Promise((resolve) => socket.on('connect', resolve));
      const real = (await import('node:async_hooks')).AsyncLocalStorage.snapshot();
      await simulate({ workers: 2, faults: [] }, async ({ seed, sleep }) => {
        if (seed > 0) for (real(() => socket.write('looping')); ; );
        await sleep(1);
      });`,
  });
  const looping: ReturnType<typeof connect>[] = [];
  const witness = createServer((socket) =>
    socket
      .on('error', () => undefined)
      .once('data', () => looping.push(socket) === 2 && witness.emit('both')),
  ).listen(join(project.cwd, 'witness'));
  const search = spawn(process.execPath, ['a.mjs'], project);
  await once(witness, 'both');
  search.kill('SIGKILL');
  await Promise.all(looping.map((socket) => once(socket, 'close')));
  expect(looping.map(({ destroyed }) => destroyed)).toEqual([true, true]);
  witness.close();
});

test.each([0, 1.5, 'two', 257])('workers: %j is refused', async (workers) => {
  await expect(simulate({ workers } as never, () => undefined)).rejects.toThrow(
    /^workers must be 'auto' or/,
  );
});
