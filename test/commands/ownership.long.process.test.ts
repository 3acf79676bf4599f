// Tests that commands act only on the processes of their own cluster, and leave none behind.

import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { spawnReaper } from '../../src/cluster/processes/child-process.ts';
import { markVariable, processFacts } from '../../src/cluster/processes/processes.ts';
import { connect } from '../../src/database/client/connect.ts';
import { runningPrograms } from '../../src/foundation/running-programs.ts';
import { eventually, Lab } from './lab.ts';

const library = new URL('../../dist/lib/database/client/connect.js', import.meta.url).href;

let lab: Lab;
let http: string;
const dsys = (line: string) => lab.succeed(`${line} --timeout 3m`.split(' '));
const textOf = (name: string) =>
  existsSync(join(lab.home, name)) ? readFileSync(join(lab.home, name), 'utf8') : '';

beforeAll(async () => {
  lab = await Lab.open();
  http = `http://127.0.0.1:${lab.basePort + 45}`;
  const flags = ['--nodes', '2', '--partitions', '4', '--http', String(lab.basePort + 45)];
  expect((await lab.up(...flags)).code).toBe(0);
  await dsys('put plan original');
});

afterAll(() => lab.close());

test('a copy of DSYS_HOME neither changes nor stops the original, nor the other way round', async () => {
  const copy = await Lab.open();
  try {
    await lab.shell(`cp -a "$DSYS_HOME/." "${copy.home}"`);
    const pids = lab.pids();
    const refused = { code: 5, stderr: expect.stringContaining(`its copy in ${lab.home}`) };
    expect(await copy.run(['put', 'plan', 'experiment'])).toMatchObject(refused);
    await expect(connect({ home: copy.home })).rejects.toMatchObject({ code: 'port-busy' });
    expect((await copy.succeed(['ls'])).stdout).toContain('0/2');
    for (const line of ['kill node1', 'pause all', 'restart http', 'up', 'down'])
      await copy.run(line.split(' '));
    expect(lab.pids()).toEqual(pids);
    expect((await dsys('get plan')).stdout).toBe('original');

    await dsys('down');
    await copy.succeed(['up', '--timeout', '3m']);
    expect((await lab.run(['put', 'plan', 'astray'])).code).toBe(5);
    expect((await copy.succeed(['get', 'plan', '--timeout', '3m'])).stdout).toBe('original');
    await copy.succeed(['down', '--timeout', '3m']);
  } finally {
    await copy.close();
    await dsys('up');
  }
});

test('another path to the same DSYS_HOME is no copy', async () => {
  const link = `${lab.home}.link`;
  symlinkSync(lab.home, link);
  const { json } = await lab.jsonIn(link, ['get', 'plan', '--timeout', '3m']);
  const status = await lab.jsonIn(link, ['status']);
  rmSync(link);
  expect([json.at('value'), status.json.at('nodes', 0, 'pid')]).toEqual([
    'original',
    expect.any(Number),
  ]);
});

test('the command of a killed lock ends, with its children', async () => {
  const script = `sleep 1000 & echo $! >${lab.home}/child; wait`;
  const holder = lab.start(['lock', 'killed', '--', 'sh', '-c', script]);
  await eventually(() => textOf('child').endsWith('\n'));
  holder.kill('SIGKILL');
  await eventually(() => processFacts(Number(textOf('child'))).condition === 'gone');
});

test('a command ends even if its lock is killed before it has learned the pid', async () => {
  const mark = randomUUID();
  const reaper = spawnReaper();
  reaper.watchMark(mark);
  const command = execa('sleep', ['1000'], { env: { [markVariable]: mark }, reject: false });
  await reaper.end();
  command.kill('SIGTERM');
  expect((await command).signal).toBe('SIGKILL');
});

test('without a terminal, a hang-up ends neither the lock nor its command', async () => {
  const wait = `until [ -e ${lab.home}/go ]; do sleep 0.05; done`;
  const holder = lab.start(['lock', 'job', '--', 'sh', '-c', `echo $$ >${lab.home}/job; ${wait}`]);
  await eventually(() => textOf('job').endsWith('\n'));
  for (const pid of [holder.pid, Number(textOf('job'))]) process.kill(Number(pid), 'SIGHUP');
  await lab.shell('touch "$DSYS_HOME/go"');
  expect((await holder).exitCode).toBe(0);
});

test('up waits for a down that is under way, and starts the nodes again', async () => {
  const [node] = (await lab.json(['status'])).json.at('nodes') as { pid: number }[];
  await lab.succeed(['disk', 'slow', 'all', '2s', '--duration', '5s']);
  await lab.run(['put', 'slow', '1', '--timeout', '100ms']);
  const down = lab.start(['down', '--timeout', '3m']);
  await eventually(() => textOf('lab/node1/last-action.json').includes(`"pid":${node?.pid},`));
  await dsys('up');
  expect((await down).exitCode).toBe(0);
  await lab.succeed(['heal']);
  expect((await lab.succeed(['ls'])).stdout).toContain('2/2');
});

test('a watch that has ended is not kept in memory by its signal', async () => {
  const program = `
    const { connect } = await import(${JSON.stringify(library)});
    const db = await connect();
    const shutdown = new AbortController();
    const watchBriefly = async () => {
      const watch = db.watch({ key: 'plan', signal: shutdown.signal });
      await watch.ready;
      await watch.return();
      return new WeakRef(watch);
    };
    const watches = [];
    while (watches.length < 20) watches.push(await watchBriefly());
    await db.close();
    await new Promise(setImmediate);
    gc();
    console.log(watches.filter((each) => each.deref()).length);
    shutdown.abort();`;
  const flags = ['--expose-gc', '--input-type=module', '--eval', program];
  const { stdout } = await execa(process.execPath, flags, { env: { DSYS_HOME: lab.home } });
  expect(Number(stdout)).toBeLessThan(5);
});

test('reads over HTTP end when their caller has gone', async () => {
  const headers = { authorization: `Bearer ${textOf('lab.token').trim()}` };
  const ask = (path: string, signal: AbortSignal | null = null) =>
    fetch(`${http}/v1/${path}`, { headers, signal }).then(({ status }) => status, String);
  const timeout = `timeout=${lab.basePort}s`;
  const isWaiting = () => runningPrograms().some(({ command }) => command.includes(`--${timeout}`));
  await lab.succeed(['pause', 'all']);
  const caller = new AbortController();
  void ask(`wait?for=all-up&${timeout}`, caller.signal);
  // The gateway runs at most 64 scans at once.
  const scans = Array.from({ length: 65 }, () => ask(`scan?${timeout}`, caller.signal));
  expect(await Promise.race(scans)).toBe(503);
  await eventually(isWaiting);
  caller.abort();
  await eventually(() => !isWaiting());
  const scan = await fetch(`${http}/v1/scan?timeout=10ms`, { headers });
  expect(await scan.text()).not.toContain('scans are running');
  await lab.succeed(['resume', 'all']);
});
