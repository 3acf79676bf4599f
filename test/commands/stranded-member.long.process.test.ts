// Tests that a member finds the cluster again after all the members that it knew were exchanged.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3', '--partitions', '2')).code).toBe(0);
});
afterAll(() => lab.close());

const patient = ['--timeout', '200s'];

it('a member that has missed two joins connects to the new members without a restart', async () => {
  await lab.succeed(['put', 'key', 'before', ...patient]);
  const pidOfNode1 = async () => (await lab.json(['status'])).json.at('nodes', 0, 'pid');
  await lab.succeed(['isolate', 'node1']);
  for (const node of ['node4', 'node5']) await lab.succeed(['join', node, '--wait', 'none']);
  for (const node of ['node2', 'node3']) await lab.succeed(['leave', node, '--force', ...patient]);
  const pid = await pidOfNode1();
  // A client asks node1 first, which still counts node2 and node3 as the other replicas.
  expect((await lab.succeed(['scan', ...patient])).stdout).toContain('before');

  await lab.succeed(['heal']);
  await lab.succeed(['wait', '--for', 'converged', ...patient]);
  // Without node4, a majority needs the vote of node1.
  await lab.succeed(['kill', 'node4']);
  await lab.succeed(['wait', '--for', 'leader', ...patient]);
  expect((await lab.succeed(['get', 'key', ...patient])).stdout).toBe('before');
  expect(await pidOfNode1()).toBe(pid);
});
