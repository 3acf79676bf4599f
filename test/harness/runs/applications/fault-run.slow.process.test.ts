// `dsys run --faults` without a workload: the verdict on an application, and what it prints meanwhile.

import { expect, onTestFinished, test } from 'vitest';
import { Lab } from '../../../commands/lab.ts';

const config = new URL('../../servers/store/dsys.yaml', import.meta.url).pathname;
const app = new URL('../../servers/store/app.mjs', import.meta.url).pathname;
const failover = '--set elections=on --set url=leader --faults kill';

async function run(flags: string, flaw = 'none') {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const words = ['run', '--config', config, ...flags.split(' '), '--', 'node', app, flaw];
  const { code, stdout, stderr } = await lab.run(words);
  expect(lab.pids()).toEqual([]);
  return { code, stdout: stdout.replaceAll(/\s+/g, ' '), stderr };
}

test.each(['none', 'slow', 'caches'])(
  'an application that recovers is valid (flaw %s)',
  async (flaw) => {
    const { code, stdout, stderr } = await run(`${failover} --ready / --duration 8s`, flaw);
    expect(stdout).toMatch(/FAILOVERS [1-9].* VALID .* longest outage was (?!\d?\d ms)/);
    expect(stderr).toMatch(
      /kill db1\n.*app1 is down: .*db[23] became the leader.*app1 works again/s,
    );
    expect(stderr).not.toContain('kill app1');
    expect(code).toBe(0);
  },
);

test('each kind of fault is injected, even after the time is over', async () => {
  const { stderr } = await run(`${failover},restart,pause --ready / --duration 4s --settle 8s`);
  expect(stderr).toMatch(/kill db1.*pause db/s);
});

test('the target leader is the node that leads', async () => {
  const { code, stderr } = await run(`${failover} --ready / --duration 8s --target leader`);
  expect(stderr).toMatch(/kill db1.*became the leader/s);
  expect(code).toBe(0);
});

test('a restart of the application does not hide that it stays down', async () => {
  const flags = `${failover} --ready / --duration 12s --settle 8s --target app,db`;
  const { code, stderr } = await run(flags, 'gives-up');
  expect(stderr).not.toContain('kill app1');
  expect(code).toBe(1);
});

test('a correct application is hit after its servers', async () => {
  const { code, stderr } = await run(`${failover} --ready / --duration 16s --target app,db1`);
  expect(stderr).toMatch(/kill db1.*kill app1/s);
  expect(code).toBe(0);
});

test.each([
  ['crashes-when-idle', `${failover} --duration 8s`, 1, /INVALID app1 crashed/],
  ['crashes', `${failover} --duration 8s`, 1, /INVALID app1 crashed: .*fetch failed/],
  [
    'gives-up',
    `${failover} --duration 5s --settle 8s`,
    1,
    /INVALID app1 still fails requests 8 s after .* 503/,
  ],
  [
    'fails-rarely',
    `${failover} --duration 5s --settle 8s`,
    1,
    /INVALID app1 still fails requests 8 s after/,
  ],
  [
    'has-a-quota',
    `${failover} --duration 5s --settle 8s`,
    2,
    /UNKNOWN app1 limits the rate of GET/,
  ],
  [
    'flaky',
    `${failover} --duration 1s --settle 1s`,
    2,
    /UNKNOWN app1 does not work even without faults/,
  ],
  ['idle', `${failover} --duration 8s`, 2, /UNKNOWN GET \/ also succeeds while app1 is cut off/],
  [
    'none',
    '--set url=leader --faults kill --duration 3s',
    2,
    /UNKNOWN no other node became the leader/,
  ],
  ['none', `${failover} --duration 100ms`, 2, /UNKNOWN these faults never took effect/],
])('the flaw %s with %s is not valid', async (flaw, flags, exitCode, verdict) => {
  const { code, stdout } = await run(`${flags} --ready /`, flaw);
  expect(stdout).toMatch(verdict);
  expect(code).toBe(exitCode);
});

test.each([
  ['--faults kill --duration 1s', 64, 'a request that checks it'],
  ['--target db', 64, '--target needs --faults'],
  ['--seed 1', 64, '--seed needs --workload or --faults'],
  ['--faults kill --rate 5', 64, '--rate needs --workload, or an application'],
  ['--faults kill --target db9', 4, 'node "db9" does not exist'],
])('%s is refused', async (flags, exitCode, message) => {
  const { code, stderr } = await run(flags);
  expect(stderr).toContain(message);
  expect(code).toBe(exitCode);
});
