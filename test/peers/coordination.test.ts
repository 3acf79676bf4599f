// The programs of docs/guide/coordination.md, on both engines, while leaders and workers are killed.

import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { connect, type Db } from '../../src/database/client/connect.ts';
import { Lab } from '../commands/lab.ts';

const root = new URL('../..', import.meta.url).pathname;
const page = readFileSync(join(root, 'docs/guide/coordination.md'), 'utf8');
const programs = Array.from(
  page.matchAll(/```\w+\n(?:\/\/|#) (\S+)\n(.*?)```/gs),
  ([, name = '', text = '']) => ({ name, text }),
);
const patient = { timeoutMs: 60_000 };
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 120_000, interval: 100 });

test('each program has at most 25 lines', () => {
  expect(programs.map(({ name }) => name)).toEqual([
    'service.ts',
    'worker.ts',
    'worker.py',
    'limit.ts',
  ]);
  for (const { text } of programs)
    expect(text.trimEnd().split('\n').length).toBeLessThanOrEqual(25);
});

describe.each(['dsys', 'etcd'])('on %s', (engine) => {
  let lab: Lab;
  let db: Db;
  let env: Record<string, string>;
  const running: ReturnType<typeof start>[] = [];

  function start(name: string, ...words: string[]) {
    const child = execa(name.endsWith('.py') ? 'python3' : process.execPath, [name, ...words], {
      cwd: lab.home,
      env,
      reject: false,
    });
    const lines: string[] = [];
    const output = createInterface(child.stdout).on('line', (line) => lines.push(line));
    const kill = async () => {
      child.kill('SIGKILL');
      await child;
    };
    return { child, lines, output, kill };
  }

  function keep(name: string, ...words: string[]) {
    running.push(start(name, ...words));
    return running.at(-1) as ReturnType<typeof start>;
  }

  async function failOver(): Promise<void> {
    await lab.succeed(['kill', 'leader']);
    await lab.succeed(['start', 'all']);
  }

  beforeAll(async () => {
    lab = await Lab.open();
    const port = await randomBlock(1, { owner: lab.home });
    await lab.up('--engine', engine, '--http', `${port}`);
    const token = readFileSync(join(lab.home, 'lab.token'), 'utf8').trim();
    env = {
      DSYS_HOME: lab.home,
      DSYS_URL: `http://127.0.0.1:${port}`,
      DSYS_TOKEN: token,
      no_proxy: '*',
    };
    mkdirSync(join(lab.home, 'node_modules'));
    symlinkSync(root, join(lab.home, 'node_modules/dsys'));
    writeFileSync(join(lab.home, 'package.json'), '{"type": "module"}');
    for (const { name, text } of programs) writeFileSync(join(lab.home, name), text);
    db = await connect({ home: lab.home, cluster: 'lab' });
  });
  afterEach(() => Promise.all(running.splice(0).map(({ kill }) => kill())));
  afterAll(() => db.close().then(() => lab.close()));

  test('services know each other', async () => {
    const [first, second, third] = ['a', 'b', 'c'].map((name) => keep('service.ts', name, name));
    await until(() => expect(first?.lines.at(-1)).toBe('a b c'));
    await Promise.all([third?.kill(), failOver()]);
    const fourth = keep('service.ts', 'd', 'd');
    await until(() =>
      expect([first, second, fourth].map((each) => each?.lines.at(-1))).toEqual(
        Array(3).fill('a b d'),
      ),
    );
  });

  test.each(['worker.ts', 'worker.py'])('%s finishes each job once', async (name) => {
    const jobs = Array.from({ length: 300 }, (_, at) => `${at}`);
    await db.del('done', patient);
    await Promise.all(jobs.map((job) => db.put(`queue/jobs/${job}`, job, patient)));
    // Most of these die with a claim, because they print between the two batches.
    for (let killed = 0; killed < 3; killed++) {
      const victim = keep(name);
      await once(victim.output, 'line');
      await victim.kill();
    }
    await once(keep(name).output, 'line');
    keep(name);
    await failOver();
    await until(async () => expect(await db.count({ prefix: 'queue/', ...patient })).toBe(0));
    expect((await db.get('done', patient)).text).toBe('300');
    await until(() =>
      expect(running.flatMap(({ lines }) => lines)).toEqual(
        expect.arrayContaining(jobs.map((job) => `working on ${job}`)),
      ),
    );
  });

  test('the rate limiter allows no more than its limit', async () => {
    const results: string[] = [];
    const ask = async () => {
      while (!results.includes('refused'))
        results.push((await start('limit.ts', 'alice').child).stdout);
    };
    await Promise.all([ask(), ask(), failOver()]);
    const failed = results.filter((each) => each === '').length;
    const allowed = results.filter((each) => each === 'allowed').length;
    expect(allowed).toBeLessThanOrEqual(10);
    expect(allowed + failed).toBeGreaterThanOrEqual(10);
    expect((await db.get('rate/alice', patient)).expiresAt).toBeInstanceOf(Date);
  });
});
