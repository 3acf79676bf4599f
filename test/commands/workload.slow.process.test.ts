// Tests the way from a running cluster to a verdict: workloads, `dsys record`, `dsys check`, scenarios, and
// nodes with a known bug.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3', '--conflicts', 'siblings')).code).toBe(0);
});
afterAll(() => lab.close());

const patiently = { timeout: 120_000, interval: 50 };

describe('dsys workload', () => {
  it('records a history with faults on the same time line, and heals', async () => {
    const faults = ['--faults', 'kill,partition', '--duration', '3s'];
    const { code, json } = await lab.json(['workload', 'register', ...faults]);
    expect(code).toBe(0);
    expect(json.at('replicas', 'verdict')).toBe('equal');
    const history = readFileSync(String(json.at('history')), 'utf8');
    expect(history).toContain('"process":"nemesis"');
    const checked = await lab.json(['check']);
    expect(checked.json.value).toMatchObject({ verdict: 'valid', run: json.at('run') });
    const status = await lab.json(['status']);
    expect(status.json.at('faults')).toEqual([]);
    expect(lab.pids()).toHaveLength(3);
  });

  it('stops early with Ctrl-C, and still heals and records', async () => {
    const run = lab.start(['workload', 'set', '--faults', 'partition', '--duration', '10m']);
    const faults = async () => (await lab.json(['faults'])).json.at('faults');
    await vi.waitFor(async () => expect(await faults()).not.toEqual([]), patiently);
    run.kill('SIGINT');
    await run;
    expect(await faults()).toEqual([]);
    expect((await lab.json(['check'])).json.at('verdict')).toBe('valid');
  });

  it('ends with an error if the cluster is stopped, and keeps the history', async () => {
    const run = lab.start(['workload', 'counter', '--duration', '10m']);
    // An empty history is not valid. The few additions that are still open cannot reach this sum.
    const sum = async () => Number((await lab.run(['get', '3-counter/counter'])).stdout);
    await vi.waitFor(async () => expect(await sum()).toBeGreaterThan(200), patiently);
    expect((await lab.run(['down'])).code).toBe(0);
    const { exitCode, stderr } = await run;
    expect([exitCode, stderr]).toEqual([3, expect.stringContaining('all nodes were stopped')]);
    expect((await lab.up()).code).toBe(0);
    // An addition that was open at the stop may leave the counter without a verdict.
    const { json } = await lab.json(['check', '3']);
    expect(json.at('verdict')).not.toBe('invalid');
    expect(Object(json.at('evidence')).checked).toBeGreaterThan(0);
  });

  it('notices a bank that has lost its transfers', async () => {
    const run = lab.start(['workload', 'bank', '--duration', '10m', '--json']);
    const scan = async () => (await lab.run(['scan', '--prefix', '4-bank/'])).stdout;
    await vi.waitFor(async () => expect(await scan()).toMatch(/\b99\d\d\b/), patiently);
    run.kill('SIGINT');
    const path = JSON.parse(String((await run).stdout)).history;
    expect((await lab.json(['check'])).json.at('verdict')).toBe('valid');
    // The same history, but it ends with the balances of its first read.
    const lines = readFileSync(path, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const reads = lines.filter(({ f, type }) => f === 'read' && type === 'ok');
    reads.at(-1).value = reads[0].value;
    writeFileSync(path, lines.map((line) => JSON.stringify(line)).join('\n'));
    expect((await lab.run(['check'])).stdout).toMatch(/^INVALID.*transfers are lost or repeated/s);
    // A run of `dsys run` can have the same name.
    mkdirSync(join(lab.home, 'test.runs', '4-bank'), { recursive: true });
    const name = basename(join(path, '../../..'));
    const explained = await lab.run(['explain', '4-bank', '--name', name]);
    rmSync(join(lab.home, 'test.runs'), { recursive: true });
    expect(explained.stdout, explained.stderr).toContain('transfers are lost or repeated');
  });
});

it('dsys record checks what people do', async () => {
  await lab.run(['record', 'on']);
  await lab.run(['put', 'a', '1']);
  await lab.run(['put', 'a', '2']);
  await lab.run(['get', 'a']);
  const off = await lab.json(['record', 'off']);
  expect(off.json.at('operations')).toBe(3);
  const checked = await lab.run(['check']);
  expect([checked.code, checked.stdout]).toEqual([0, expect.stringMatching(/^VALID/)]);
  // The same history with an old value.
  const history = readFileSync(String(off.json.at('history')), 'utf8');
  const stale = join(lab.home, 'stale.jsonl');
  writeFileSync(stale, history.replace('"ok":true,"value":"2"', '"ok":true,"value":"1"'));
  expect((await lab.run(['check', stale])).code).toBe(1);
  expect((await lab.run(['record', 'off'])).stderr).toContain('dsys record on');
});

it('a scenario passes on the running cluster, and reports what was not met', async () => {
  const passed = expect.stringContaining('PASSED');
  expect(await lab.run(['play', 'partition'])).toMatchObject({ code: 0, stdout: passed });
  const file = join(lab.home, 'wrong.yaml');
  writeFileSync(file, 'steps:\n  - { put: a, value: 1 }\n  - { get: a, expect: 2 }\n');
  const played = await lab.run(['play', file]);
  expect(played.code).toBe(1);
  expect(played.stderr).toContain('line 3');
});

it('siblings survive a split and are replaced with --context', async () => {
  const put = (value: string, ...rest: string[]) => lab.run(['put', 'cart', value, ...rest]);
  await lab.run(['split', 'node1']);
  expect((await put('pears', '--consistency', 'one', '--via', 'node1')).code).toBe(0);
  expect((await put('plums', '--consistency', 'one', '--via', 'node3')).code).toBe(0);
  await lab.run(['heal']);
  await lab.run(['wait', '--for', 'converged', '--timeout', '3m']);
  const { json } = await lab.json(['get', 'cart']);
  expect(new Set(json.at('siblings') as string[])).toEqual(new Set(['pears', 'plums']));
  const context = JSON.stringify(json.at('context'));
  expect((await put('both', '--context', context)).code).toBe(0);
  const after = await lab.json(['get', 'cart']);
  expect([after.json.at('value'), after.json.at('siblings')]).toEqual(['both', undefined]);
});

it('a power failure loses nothing that was acknowledged', async () => {
  for (let number = 0; number < 3; number++) {
    expect((await lab.run(['put', 'kept', String(number)])).code).toBe(0);
    expect((await lab.run(['kill', 'all', '--lose-unsynced'])).code).toBe(0);
    expect((await lab.run(['start', 'all'])).code).toBe(0);
    await vi.waitFor(async () => {
      expect((await lab.run(['get', 'kept'])).stdout).toBe(String(number));
    }, patiently);
  }
});
