// Tests the JSON output that scripts read (schema 1): fields may be added, but not renamed or
// removed. Runs each command once on a real cluster and compares the structure with a snapshot,
// which `vitest -u` updates.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { formatPlanFile } from '../src/simulation/cluster/plans/plan-file.ts';
import { Lab } from './commands/lab.ts';
import { hopeless } from './simulation/cluster/hopeless.ts';
import { shapeOf } from './surface/describe.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up()).code).toBe(0);
  const failure = { kind: 'liveness', invariant: 'progress', message: '' } as const;
  const file = { schema: 1, story: '', failure, plan: hopeless } as const;
  writeFileSync(join(lab.home, 'plan.json'), formatPlanFile(file));
});

afterAll(() => lab.close());

/** Objects whose keys are data, such as the names of nodes or events. */
const dataKeys = [
  ...['beliefs', 'phi', 'links'].flatMap((name) => [
    `.membership.${name}`,
    `.membership.${name}.{}`,
  ]),
  '.membership.localHealth',
  '.coverage',
  '.plan.faults',
  '.plan.limits',
];

async function shape(...argv: readonly string[]): Promise<string> {
  const { json } = await lab.json([...argv]);
  const lines = shapeOf(json.value, dataKeys)
    // A node has not voted if it heard of the leader before the request for its vote.
    .map((line) => `  ${line.replace('votedFor: null | ', 'votedFor: ')}`);
  const words = argv.map((word) => word.replace(lab.home, '.'));
  return [words.join(' '), ...lines, ''].join('\n');
}

describe('the JSON output', () => {
  it('has the recorded structure', async () => {
    const shapes = [
      await shape('status'),
      await shape('put', 'user:1001', 'Alice'),
      await shape('get', 'user:1001'),
      await shape('explain', 'user:1001'),
      await shape('incr', 'visits', '2'),
      await shape('scan', '--prefix', 'user:'),
      await shape('del', 'user:1001'),
      await shape('txn', '--put', 'from=1', '--put', 'to=2', '--get', 'nobody'),
      await shape('txn', '--check', 'from=2', '--del', 'from'),
      await shape('locks'),
      // A deleted key has a version until its tombstone is removed.
      await shape('get', 'nobody'),
      await shape('reset', '--yes'),
      await shape('ls'),
      await shape('wait', '--for', 'leader'),
      await shape('put', 'user:1001', 'Bob', '--if-version', '1'),
      await shape('put', 'user:1001', 'Bob', '--nope'),
      await shape('nope'),
      await shape('kill', 'node3'),
      await shape('start', 'node3'),
      await shape('configure'),
      await shape('join'),
      await shape('leave', 'node4'),
      await shape('kill', 'node3'),
      await shape('replace', 'node3'),
      await shape('rolling-restart', '--wait-healthy'),
      await shape('down'),
      await shape('sim', '--seed', '1', '--duration', '600ms'),
      await shape('replay', join(lab.home, 'plan.json')),
    ];
    await expect(shapes.join('\n')).toMatchFileSnapshot('surface/json.txt');
  });
});
