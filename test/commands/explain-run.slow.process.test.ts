// `dsys explain` for recorded runs, and what their timelines contain.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { packageRoot } from '../../src/foundation/package.ts';
import { parseEvents } from '../../src/timeline/event.ts';
import { Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());

async function simulated(words: string, program: string) {
  const test = ['test', ...words.split(' '), '--simulate', '--seed', '1', '--json'];
  return JSON.parse((await lab.run([...test, '--', 'node', join(packageRoot(), program)])).stdout);
}

const eventsIn = (directory: string) =>
  parseEvents(readFileSync(join(directory, 'timeline.jsonl'), 'utf8'));

it('names the dropped message of a lost broadcast, and the fault that dropped it', async () => {
  const { run, witness, directory } = await simulated(
    'broadcast --faults split',
    'test/browser/flood.cjs',
  );
  const [{ value, line, node }, read] = witness;
  const [lost] = eventsIn(directory)
    .filter((event) => event.kind === 'message')
    .filter(({ program }) => program?.isLost && program.fields === `{"message":${value}}`);
  for (const subject of [run, `${run}:${line}`, `${run}:${read.line}`]) {
    const { stdout } = await lab.succeed(['explain', subject]);
    expect(stdout).toContain(
      `${lost?.from} → ${lost?.node}: gossip with ${value} was lost (split `,
    );
    expect(stdout).toMatch(new RegExp(`${value} reached .*${node}.*, but not .*${read.node}`));
    expect(stdout).toMatch(/✕.* lost: gossip/);
    for (const row of stdout.split('\n\n')[1]?.split('\n') ?? [])
      expect(row.length).toBeLessThanOrEqual(80);
  }
  const { stdout: mermaid } = await lab.succeed(['explain', run, '--mermaid']);
  expect(mermaid).toContain(`${lost?.from}-x${lost?.node}: gossip`);
});

it('finds no cause in a valid run, and follows one of its values instead', async () => {
  const { run, verdict, directory } = await simulated(
    'broadcast --faults slow --duration 1s',
    'test/browser/flood.cjs',
  );
  expect(verdict).toBe('valid');
  const refused = await lab.run(['explain', run]);
  expect([refused.code, refused.stderr]).toEqual([64, expect.stringContaining('has no violation')]);
  const lines = readFileSync(join(directory, 'history.jsonl'), 'utf8').split('\n');
  const line = 1 + lines.findIndex((each) => each.includes('"f":"broadcast"'));
  expect((await lab.succeed(['explain', `${run}:${line}`])).stdout).toContain('reached all nodes');
});

it('has the faults of simulated disks in the timeline', async () => {
  const { directory } = await simulated(
    'lin-kv --nodes 3 --faults power-cut,disk-error',
    'templates/samples/raft.mjs',
  );
  const texts = eventsIn(directory).flatMap((event) =>
    event.kind === 'fault' ? [event.text] : [],
  );
  expect(texts.join('\n')).toMatch(/^cut the power of n\d$/m);
  expect(texts.join('\n')).toMatch(/^disk errors \(EIO\) on n\d$/m);
});

it('knows at which node of the store each operation was answered', async () => {
  expect((await lab.up()).code).toBe(0);
  const { json } = await lab.json(['workload', 'register', '--duration', '1s']);
  const lines = readFileSync(String(json.at('history')), 'utf8')
    .trim()
    .split('\n');
  const answered = lines.map((line) => JSON.parse(line)).filter(({ out }) => out?.ok);
  expect(answered.length).toBeGreaterThan(0);
  for (const { node } of answered) expect(node).toMatch(/^node[123]$/);
});

it('has the whole length of a fault that begins with the run', async () => {
  await lab.up('--nodes', '3');
  const command = 'workload register -c one --faults split --duration 3s --seed 3';
  const directory = dirname(String((await lab.json(command.split(' '))).json.at('history')));
  const [start, end] = eventsIn(directory).filter(({ kind }) => kind === 'fault');
  const [began, ended] = readFileSync(join(lab.home, 'lab/events.jsonl'), 'utf8')
    .split('\n')
    .filter((line) => /"kind":"(fault|heal)"/.test(line))
    .map((line) => Date.parse(JSON.parse(line).at));
  const share = (Number(end?.t) - Number(start?.t)) / (Number(ended) - Number(began));
  expect(share).toBeGreaterThan(0.75);
});
