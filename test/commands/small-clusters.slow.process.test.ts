// Tests that errors and hints also fit a cluster of one or two nodes.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

const succeed = (line: string) => lab.succeed(line.split(' '));
const errorOf = async (line: string) => (await lab.json(line.split(' '))).json.at('error');

beforeEach(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '1', '--replication', '1', '--partitions', '2')).code).toBe(0);
});
afterEach(() => lab.close());

it('names the fault that cuts off only the node that would join', async () => {
  await succeed('flaky node1 100%');
  expect(await errorOf('join')).toMatchObject({
    message: expect.stringContaining('node2 could not get its replicas'),
    hint: expect.stringMatching(/dsys heal f1$/),
  });
});

it('refuses a fault for followers if there are none', async () => {
  for (const fault of ['flaky', 'split', 'disk full', 'clients refuse'])
    expect(await errorOf(`${fault} followers`), fault).toMatchObject({
      code: 'node-not-found',
      message: 'followers selects no node',
    });
});

it('does not take the kept directory of an unfinished join for a node', async () => {
  await succeed('drop all --kind install-snapshot');
  expect(await errorOf('join east')).toMatchObject({ code: 'not-ready' });
  await succeed('kill east');
  await succeed('heal');
  expect((await succeed('leave east --force')).stdout).toContain('east.left-');
  expect((await lab.json(['join'])).json.at('node')).toBe('node2');
});

it('suggests no longer timeout for a join if no node responds', async () => {
  await succeed('clients ignore all');
  expect(await errorOf('join')).toMatchObject({
    hint: expect.stringMatching(/heal f1; see dsys status$/),
  });
});

it('does not suggest giving up a node without which a group has no majority', async () => {
  // With three nodes, the control group keeps its majority, so only the handover is blocked.
  await succeed('join');
  await succeed('join');
  await succeed('wait --for converged --timeout 2m');
  await succeed('isolate node2');
  await succeed('wait --for leader --timeout 2m');
  expect(await errorOf('leave node2')).toMatchObject({
    message: expect.stringContaining('node2 cannot hand its replicas over'),
    hint: expect.not.stringContaining('--force'),
  });
  await succeed('heal');
  await succeed('kill node2');
  expect(await errorOf('leave node2')).toMatchObject({ hint: 'start it: dsys start node2' });
});

it('says that there are fewer copies than the replication factor', async () => {
  await succeed('join');
  await succeed('configure --replication 2');
  expect((await succeed('status')).stdout).toContain('RF 2  ');
  await succeed('leave node2 --force');
  expect((await succeed('status')).stdout).toContain('RF 2 (only 1 node)');
});
