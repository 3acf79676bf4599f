// Every way to get a verdict: a correct system passes with evidence, a broken one fails, and one that did
// nothing is not valid.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { DsysError } from '../../../src/foundation/errors.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import type { Evidence } from '../../../src/verification/checkers/evidence.ts';
import { Lab } from '../lab.ts';
import { startServer } from '../served.ts';

type System = 'correct' | 'broken' | 'idle';
interface Verdict {
  readonly verdict: string;
  readonly evidence: Evidence;
}

const verdicts = { correct: 'valid', broken: 'invalid', idle: 'unknown' } as const;
const exitCodes: Readonly<Record<string, number>> = { valid: 0, invalid: 1, unknown: 2 };
const program = new URL('register-node.cjs', import.meta.url).pathname;
const timeout = '60s';

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

async function verdictOf(words: string, ...rest: string[]): Promise<Verdict> {
  const { code, stdout } = await lab.run([...words.split(' '), '--json', ...rest]);
  const json = JSON.parse(stdout);
  const result = json.verdict === undefined ? json.error.details : json;
  expect(code).toBe(exitCodes[result.verdict]);
  return result;
}

async function run(...lines: string[]): Promise<void> {
  for (const line of lines) expect(await lab.run(line.split(' '))).toMatchObject({ code: 0 });
}

function file(name: string, text: string): string {
  writeFileSync(join(lab.home, name), text);
  return join(lab.home, name);
}

function settled(result: Promise<{ readonly evidence: Evidence }>): Promise<Verdict> {
  return result.then(
    ({ evidence }) => ({ verdict: 'valid', evidence }),
    ({ details }: DsysError) => details as unknown as Verdict,
  );
}

const programTest = (flags: string) => (system: System) => {
  const bug = { correct: 'none', broken: 'invents', idle: 'idle' }[system];
  const limits = system === 'idle' ? '--settle 1s' : `--settle ${timeout} --timeout ${timeout}`;
  const words = `test lin-kv --nodes 2 --duration 2s --start-timeout ${timeout} ${limits} ${flags}`;
  return verdictOf(words, '--', 'node', program, bug);
};

const ways: Readonly<Record<string, (system: System) => Promise<Verdict>>> = {
  check(system) {
    const out = system === 'idle' ? null : { ok: true, value: system === 'broken' ? 2 : 1 };
    const lines = [
      { f: 'write', key: 'a', value: 1, call: 0, return: out && 1, out },
      { f: 'read', key: 'a', call: 2, return: out && 3, out },
    ];
    return verdictOf(
      'check',
      file('h.jsonl', lines.map((each) => JSON.stringify(each)).join('\n')),
    );
  },

  async record(system) {
    await lab.up('--nodes', '1');
    await run('record on');
    if (system !== 'idle') await run(`incr n --timeout ${timeout}`);
    if (system === 'broken') await run('corrupt node1 --how wrong-value');
    if (system !== 'idle') await run(`get n --timeout ${timeout}`);
    await run('record off');
    return verdictOf('check');
  },

  async workload(system) {
    await lab.up('--nodes', '1');
    if (system === 'broken') await run('corrupt node1 --how wrong-value');
    if (system === 'idle') await run('clients refuse node1');
    const { verdict } = await verdictOf('workload counter --duration 2s --seed 1');
    expect(verdict).toBe(verdicts[system]);
    return verdictOf('check');
  },

  play(system) {
    const steps = [
      `{ put: a, value: 100, within: ${timeout} }`,
      ...(system === 'broken' ? ['corrupt: all'] : []),
      `{ get: a, expect: [100, 200], within: ${timeout} }`,
      'check: linearizable',
    ];
    const text = `name: a\nsteps: [${(system === 'idle' ? ['wait: 1ms'] : steps).join(', ')}]\n`;
    return verdictOf('play --fresh', file('scenario.yaml', text));
  },

  test: programTest('--seed 1'),
  'test --simulate': programTest('--simulate --seed 1 --seeds 3 --faults pause'),

  simulate: (system) =>
    settled(
      simulate({ seeds: 20, out: lab.home }, async ({ connect, heal }) => {
        if (system === 'idle') return;
        const db = await connect();
        const pay = () => db.transaction((tx) => tx.incr('paid'));
        await pay().catch(() => (system === 'broken' ? pay() : undefined));
        await heal();
        assert.ok(Number((await db.get('paid')).text) < 2, 'paid twice');
      }),
    ),

  async 'cluster.check()'(system) {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    const db = await cluster.connect();
    if (system !== 'idle') await db.put('a', '100', { timeoutMs: 60_000 });
    if (system === 'broken') await lab.jsonIn(cluster.home, ['corrupt', 'node1']);
    if (system !== 'idle') await db.get('a', { timeoutMs: 60_000 });
    return await settled(cluster.check({ simulateMs: 0 }));
  },

  async HTTP(system) {
    const { child, call } = await startServer(lab);
    try {
      await call('up', { nodes: 1, 'base-port': lab.basePort, timeout });
      await call('record', { state: 'on' });
      if (system !== 'idle') await call('incr', { key: 'n', timeout });
      if (system === 'broken') expect((await call('corrupt', { node: 'node1' })).status).toBe(200);
      if (system !== 'idle') await call('get', { key: 'n', timeout });
      const result = await call('check');
      expect(result.status === 200).toBe(system === 'correct');
      return result;
    } finally {
      child.kill('SIGINT');
      await child;
    }
  },
};

describe.each(Object.entries(ways))('%s', (_, way) => {
  test.each(Object.entries(verdicts))('a system that is %s is %s', async (system, expected) => {
    const { verdict, evidence } = await way(system as System);
    const omitted = evidence.omitted.reduce((sum, { operations }) => sum + operations, 0);
    expect(verdict).toBe(expected);
    expect(evidence.checked > 0).toBe(system !== 'idle');
    expect(evidence.checked + omitted).toBe(evidence.operations);
  });
});
