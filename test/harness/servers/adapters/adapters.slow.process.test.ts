// Roles, workloads, scenarios and verdicts on servers that dsys knows only through an adapter.

import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../../commands/lab.ts';

const config = new URL('../store/dsys.yaml', import.meta.url).pathname;
const run = ['run', '--timeout', '200s', '--config', config];

async function openLab(): Promise<Lab> {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  return lab;
}

async function verdictOf(line: string) {
  const lab = await openLab();
  const { code, json } = await lab.json([...run, ...line.split(' ')]);
  expect(lab.pids()).toEqual([]);
  return { lab, code, result: json.value as Record<string, string> };
}

describe('dsys run --workload', () => {
  test('finds the writes that a split loses, and keeps history, logs and page', async () => {
    const { lab, code, result } = await verdictOf(
      '--set elections=on --workload set --faults split --duration 12s',
    );
    expect(result).toMatchObject({
      verdict: 'invalid',
      why: expect.stringMatching(/^\d+ of \d+ acknowledged elements are lost/),
      evidence: { faults: { effective: { partition: expect.any(Number) } } },
    });
    expect(code).toBe(1);
    expect(readdirSync(lab.home)).toEqual(['test.runs']);
    expect(readdirSync(String(result.directory))).toEqual(
      expect.arrayContaining(['db1.log', 'db3.log', 'history.jsonl', 'report.html']),
    );
    const timeline = readFileSync(join(String(result.directory), 'timeline.jsonl'), 'utf8');
    expect(timeline).toMatch(/"node":"db[23]","group":0,"role":"leader"/);
    expect((await lab.json(['check'])).json.at('why')).toBe(result.why);
    const { stdout } = await lab.succeed(['explain', String(result.run)]);
    expect(stdout).toMatch(/Fault: split db\d/);
    expect(stdout).toMatch(/db\d.* acknowledged add \d+/);
  });

  test('has the log lines of the servers in its timeline, and needs a server with a port', async () => {
    const lab = await openLab();
    const file = join(lab.home, 'dsys.yaml');
    const adapter = join(lab.home, 'adapter.mjs');
    const workloads =
      'workloads: { register: { read: async () => null, write: async () => null } }';
    writeFileSync(
      adapter,
      `export default { open: async () => ({}), close: async () => null, ${workloads} };`,
    );
    const runWith = async (command: string) => {
      writeFileSync(file, JSON.stringify({ services: { app: { command } }, adapter }));
      const words = ['--config', file, '--workload', 'register', '--duration', '3s'];
      return (await lab.json(['run', '--timeout', '200s', ...words])).json;
    };
    const ticking = 'setInterval(() => console.log(`tick`), 100)';
    const listening = `require(\`net\`).createServer().listen({port}); ${ticking}`;
    const directory = String((await runWith(`node -e '${listening}'`)).at('directory'));
    expect(readFileSync(join(directory, 'timeline.jsonl'), 'utf8')).toMatch(
      /"kind":"log","node":"app1?","text":"tick"/,
    );
    expect((await runWith(`node -e '${ticking}'`)).at('error', 'hint')).toContain('{port}');
  });

  test('is valid without faults, and has clients at every node', async () => {
    const { code, result } = await verdictOf('--workload set --duration 2s');
    expect(result).toMatchObject({
      verdict: 'valid',
      errors: [{ message: 'not the leader', outcome: 'failed' }],
    });
    expect(code).toBe(0);
  });

  test('counts the responses that --lose has lost, whose outcome is unknown', async () => {
    const { result } = await verdictOf('--nodes 1 --workload set --lose element --duration 4s');
    const { faults, outcomes } = result as unknown as Record<string, Record<string, number>>;
    expect(result.verdict).toBe('valid');
    expect(faults?.lose).toBeGreaterThan(0);
    expect(outcomes?.unknown).toBeGreaterThan(0);
  });

  test('is unknown if its faults hit nothing', async () => {
    const { code, result } = await verdictOf(
      '--nodes 1 --workload set --faults slow --duration 3s',
    );
    expect([code, result.why]).toEqual([
      2,
      expect.stringMatching(/^these faults never took effect/),
    ]);
  });

  test('is valid with one node, which is what the broken adapters below start from', async () => {
    expect((await verdictOf('--nodes 1 --workload register --duration 2s')).result.verdict).toBe(
      'valid',
    );
  });

  test.each([
    ['throws', 'no write succeeded; the most frequent error: out of order'],
    ['hangs', /^no (write|operation) succeeded/],
    ['hangs-later', /^no node accepts writes after the workload/],
    ['no-reads', /^db1 serves no reads .*: out of order/],
    [
      'typo',
      /^adapter.mjs has a bug: TypeError: url.post is not a function \(adapter.mjs, line \d+\)/,
    ],
    [
      'undefined',
      'adapter.mjs has a bug: register.read returned undefined instead of a string or null',
    ],
    ['uncaught', /^adapter.mjs has a bug: uncaught nobody waits for this/],
    ['exits', 'adapter.mjs has a bug: it ended with exit code 3'],
    ['loops', /^the cluster has not recovered|^no \w+ succeeded/],
  ])('is never valid with an adapter that %s', async (bug, why) => {
    const { code, result } = await verdictOf(
      `--nodes 1 --set bug=${bug} --workload register --duration 4s`,
    );
    expect(result.why).toMatch(why);
    expect([code, result.verdict]).toEqual([2, 'unknown']);
  });

  test.each([
    ['--set bug=driver', 'config-invalid', 'install it: npm install no-such-driver'],
    ['--workload append', 'unsupported', 'use register, set'],
    ['--workload set --faults skew', 'unsupported', 'use only these'],
    ['--workload set --faults all,power-cut', 'usage', 'name each fault'],
    ['--set bug=no-roles --workload set --faults kill --target leader', 'unsupported', 'isLeader'],
    ['--set election=on', 'usage', 'did you mean elections?'],
    ['--rate 5', 'usage', 'for example'],
    ['--workload set --lose=', 'usage', 'for example'],
  ])('refuses %s before anything starts', async (line, error, hint) => {
    const { lab, code, result } = await verdictOf(line);
    expect(result.error).toMatchObject({ code: error, hint: expect.stringContaining(hint) });
    expect([code, readdirSync(lab.home)]).toEqual([64, []]);
  });

  test.each(['SIGINT', 'SIGKILL'] as const)(
    'leaves no process after %s during a fault',
    async (signal) => {
      const lab = await openLab();
      const running = lab.start([
        ...run,
        ...'--name x --workload set --faults pause --duration 1h'.split(' '),
      ]);
      const events = join(lab.home, 'x/events.jsonl');
      await eventually(
        () => existsSync(events) && readFileSync(events, 'utf8').includes('"pause"'),
      );
      running.kill(signal);
      expect((await running).exitCode).toBe(signal === 'SIGINT' ? 130 : undefined);
      await eventually(() => lab.pids().length === 0 && !existsSync(join(lab.home, 'x')));
    },
  );
});

describe('a running cluster with an adapter', () => {
  let lab: Lab;
  let running: ReturnType<Lab['start']>;
  const roles = async () =>
    ((await lab.json(['status'])).json.at('nodes') as { role: string }[]).map(({ role }) => role);

  beforeAll(async () => {
    lab = await Lab.open();
    running = lab.start([...run, '--json']);
    await once(running.stdout, 'data');
  });
  afterAll(async () => {
    running.kill('SIGINT');
    await running;
    await lab.close();
  });

  test('shows roles, also while clients are refused', async () => {
    await lab.succeed(['clients', 'refuse', 'all']);
    expect(await roles()).toEqual(['leader', 'follower', 'follower']);
    expect((await lab.succeed(['status'])).stdout).toMatch(/^db1 +up +leader /m);
    await lab.succeed(['heal']);
  });

  test('takes roles as targets', async () => {
    await lab.succeed(['pause', 'followers']);
    expect(await roles()).toEqual(['leader', null, null]);
    await lab.succeed(['resume', 'followers']);
    await lab.succeed(['kill', 'leader']);
    expect(await roles()).toEqual([null, 'follower', 'follower']);
    expect((await lab.run(['wait', '--for', 'leader', '--timeout', '200ms'])).code).toBe(3);
    await lab.succeed(['start', 'db']);
    await lab.succeed(['wait', '--for', 'leader']);
  });

  test('records a workload that dsys check finds', async () => {
    await lab.succeed(['workload', 'set', '--duration', '1s']);
    expect((await lab.json(['check'])).json.value).toMatchObject({
      verdict: 'valid',
      model: 'set',
    });
  });

  test('plays scenarios that come with dsys, unless they need the store', async () => {
    expect((await lab.json(['play', 'flapping-node'])).json.at('verdict')).toBe('valid');
    expect((await lab.json(['play', 'lost-leader'])).json.at('error')).toMatchObject({
      code: 'unsupported',
      message: expect.stringMatching(/the step on line \d+/),
    });
  });

  test('plays a scenario whose check finds a stale read', async () => {
    const path = join(lab.home, 'servers/stale.yaml');
    // Each play has its own key. A follower may miss `old` and still hold `new` from the play before.
    const play = (key: string, ...more: readonly string[]) => {
      const steps = [
        `{ put: ${key}, value: old }`,
        '{ split: follower, as: cut }',
        '{ role: cut, expect: follower }',
        `{ put: ${key}, value: new, via: cut, expect: unavailable }`,
        `{ put: ${key}, value: new }`,
        `{ get: ${key}, via: leader, expect: new }`,
        '{ check: linearizable }',
      ];
      writeFileSync(path, `steps: [${[...steps, ...more].join(', ')}]`);
      return lab.run(['play', path]);
    };
    expect(await play('a')).toMatchObject({ code: 0 });
    const stale = await play('b', '{ get: b, via: cut }', '{ check: linearizable }');
    expect(stale).toMatchObject({ code: 1, stderr: expect.stringContaining('not linearizable') });
  });
});

test('startCluster takes a configuration with settings, and kills its leader', async () => {
  await using cluster = await startCluster({
    config,
    settings: { elections: 'on' },
    nodes: 2,
    timeoutMs: 200_000,
  });
  expect(cluster.urls).toEqual({
    db1: `http://${cluster.addresses[0]}`,
    db2: `http://${cluster.addresses[1]}`,
  });
  expect(cluster.url).toBe(cluster.urls.db1);
  const [killed] = await cluster.kill('leader');
  await cluster.waitFor('leader', { timeoutMs: 200_000 });
  const { leader } = (await cluster.status()).consensus.control;
  expect([killed, leader].sort()).toEqual(['db1', 'db2']);
});
