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
  const pidOfNode3 = async () => (await lab.json(['status'])).json.at('nodes', 0, 'pid');
  await lab.succeed(['isolate', 'node3']);
  for (const node of ['node4', 'node5']) await lab.succeed(['join', node, '--wait', 'none']);
  for (const node of ['node1', 'node2']) await lab.succeed(['leave', node, '--force', ...patient]);
  const pid = await pidOfNode3();

  await lab.succeed(['heal']);
  await lab.succeed(['wait', '--for', 'converged', ...patient]);
  // Without node4, a majority needs the vote of node3.
  await lab.succeed(['kill', 'node4']);
  await lab.succeed(['wait', '--for', 'leader', ...patient]);
  expect((await lab.succeed(['get', 'key', ...patient])).stdout).toBe('before');
  expect(await pidOfNode3()).toBe(pid);
});
