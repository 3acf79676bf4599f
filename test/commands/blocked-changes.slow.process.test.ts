// Tests that a blocked move stops only its own command, which names the cause and a remedy that works.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

const words = (line: string) => line.split(' ');
const succeed = (line: string) => lab.succeed(words(line));
const errorOf = async (line: string) => (await lab.json(words(line))).json.at('error');

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--partitions', '4')).code).toBe(0);
});
afterAll(() => lab.close());

it('refuses a join without a trace if no group can commit', async () => {
  await succeed('drop all --kind append');
  expect((await succeed('status')).stdout).toMatch(/nodes {2}unavailable: .*quorum (FAILS|LOST)/s);
  expect(await errorOf('join')).toMatchObject({
    code: 'unavailable',
    hint: expect.stringMatching(/dsys heal f1$/),
  });
  await succeed('heal');
  expect((await succeed('status')).stdout).not.toContain('node4');
});

it('refuses a replication factor whose replicas could not reach each other', async () => {
  await succeed('flaky node2 node3 100%');
  expect(await errorOf('configure --replication 2')).toMatchObject({
    code: 'unavailable',
    details: { faults: ['f1'] },
  });
  await succeed('heal');
  expect((await succeed('status')).stdout).toContain('RF 3');
});

it('names the fault that stops a join', async () => {
  await succeed('drop all --kind install-snapshot');
  expect(await errorOf('join')).toMatchObject({
    message: expect.stringContaining('node4 gets no snapshots'),
    hint: expect.stringMatching(/dsys heal f1; then continue: dsys join node4$/),
  });
});

it('adds another node after the first one died while joining', async () => {
  await succeed('kill node4');
  await succeed('heal');
  await succeed('join node5');
  const { stdout } = await succeed('wait --for converged --timeout 2m');
  expect(stdout).toContain('left out: node4 (killed), the blocked moves of');
});

it('refuses to move replicas to the dead node', async () => {
  expect(await errorOf('leave node1')).toMatchObject({
    message: 'node1 cannot hand its replicas over: node4 is not running',
    hint: 'start the stopped node: dsys start node4',
  });
  await succeed('start node4');
  await succeed('leave node1');
});

it('refuses a replacement that would be cut off', async () => {
  await succeed('wait --for converged --timeout 2m');
  await succeed('isolate node2');
  await succeed('kill node2');
  expect(await errorOf('replace node2')).toMatchObject({ hint: 'end the fault: dsys heal f1' });
});

it('replaces a node once a fault with a duration has ended', async () => {
  await succeed('heal');
  await succeed('drop all --kind append --duration 12s');
  await succeed('replace node2');
});
