// Changes of the members while a client is connected.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Member } from '../../../../src/core/model/control-row.ts';
import { logIndex, nodeId, storageId } from '../../../../src/core/model/ids.ts';
import type { Result } from '../../../../src/core/model/operation.ts';
import type { FakeCluster } from '../fake-cluster.ts';
import { keyIn, startCluster } from '../fake-cluster.ts';
import { FakeNode } from '../fake-node.ts';
import { controlOf, memberOf, read, refused, written } from '../responses.ts';

let cluster: FakeCluster;
let newcomer: FakeNode;
beforeEach(async () => {
  cluster = await startCluster(['node1', 'node2', 'node3']);
  newcomer = await new FakeNode('node4', () => written('node4')).start();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.close();
  await newcomer.stop();
});

const administered: Result = { kind: 'administered', index: logIndex(9) };

/** Sets the response of all nodes to `control` queries. */
function tell(control: () => Result): void {
  for (const node of cluster.nodes) {
    const before = node.script;
    node.script = (request, self) =>
      request.operation.kind === 'control' ? control() : before(request, self);
  }
}

test('a redirect to an unknown member costs one query', async () => {
  // If time passes, the client may try another node before the query has returned.
  vi.spyOn(performance, 'now').mockReturnValue(performance.now());
  const [node1] = cluster.nodes;
  const everybody = [...cluster.nodes, newcomer];
  await cluster.db.get(keyIn(1, 3));
  await cluster.db.get(keyIn(1, 3));
  tell(() => controlOf(everybody, 20));
  const before = node1.script;
  node1.script = (request, self) =>
    request.operation.kind === 'put'
      ? refused({ reason: 'not-leader', leader: 'node4', replicas })
      : before(request, self);
  const replicas = ['node2', 'node3', 'node4'];
  expect((await cluster.db.put(keyIn(1, 3), 'x')).via).toBe('node4');
  await cluster.db.put(keyIn(1, 3), 'y');
  expect(node1.of('put')).toHaveLength(1);
  expect(cluster.nodes.flatMap((node) => node.of('control'))).toHaveLength(1);
});

test('the newest answer determines the members', async () => {
  const [node1, node2, node3] = cluster.nodes;
  tell(() => controlOf([node1, node2, node3, newcomer], 20));
  node1.script = () => controlOf([node1, node2, node3], 7);
  newcomer.script = () => null;
  const control = await cluster.db.control({ timeoutMs: 5000 });
  expect(control.index).toBe(20);
  expect(control.row.members.map((member) => member.node)).toContain('node4');
  const asked = await cluster.db.nodes({ timeoutMs: 50 });
  expect(asked.map(({ node }) => node)).toEqual(['node1', 'node2', 'node3', 'node4']);
});

test('a removed member is not asked any more, even after an older answer', async () => {
  const [node1, node2, node3] = cluster.nodes;
  tell(() => controlOf([node1, node2], 20));
  await cluster.db.control({ timeoutMs: 5000 });
  tell(() => controlOf([node1, node2, node3], 19));
  await cluster.db.control({ timeoutMs: 5000 });
  const asked = await cluster.db.nodes({ timeoutMs: 50 });
  expect(asked.map(({ node }) => node)).toEqual(['node1', 'node2']);
});

test('a member with a new key is connected again', async () => {
  const [node1, , node3] = cluster.nodes;
  await cluster.db.get('any', { via: 'node2' });
  const reborn = await new FakeNode('node2', () => read('node2', 'new')).start();
  tell(() => controlOf([node1, reborn, node3], 20));
  await cluster.db.control({ timeoutMs: 5000 });
  expect((await cluster.db.get('any', { via: 'node2' })).text).toBe('new');
  await reborn.stop();
});

test('a member that joined while the client was connected is found by its name', async () => {
  await cluster.db.get('any');
  tell(() => controlOf([...cluster.nodes, newcomer], 20));
  newcomer.script = () => read('node4', 'here');
  expect((await cluster.db.get('any', { via: 'node4' })).text).toBe('here');
  const missing = cluster.db.get('any', { via: 'node9' });
  await expect(missing).rejects.toMatchObject({ code: 'node-not-found' });
});

test('a member that was replaced while the client was connected is found by its name', async () => {
  const [node1, node2, node3] = cluster.nodes;
  await cluster.db.get('any', { via: 'node2' });
  await node2.stop();
  const reborn = await new FakeNode('node2', () => read('node2', 'new')).start({ at: node2 });
  tell(() => controlOf([node1, reborn, node3], 20));
  expect((await cluster.db.get('any', { via: 'node2', timeoutMs: 5000 })).text).toBe('new');
  await reborn.stop();
});

test('a leader with a new address is found, even if the first response about members was old', async () => {
  const [node1, node2, node3] = cluster.nodes;
  await cluster.db.get(keyIn(2, 3));
  const reborn = await new FakeNode('node2', () => written('node2')).start();
  const answers = [controlOf(cluster.nodes, 20)];
  tell(() => answers.shift() ?? controlOf([node1, reborn, node3], 21));
  for (const node of [node1, node3]) {
    const before = node.script;
    node.script = (request, self) =>
      request.operation.kind === 'put'
        ? refused({ reason: 'not-leader', leader: 'node2' })
        : before(request, self);
  }
  await node2.stop();
  await expect(cluster.db.put(keyIn(2, 3), 'x')).resolves.toMatchObject({ via: 'node2' });
  await reborn.stop();
});

test('a change goes to the leader of the control group, and is repeated after a timeout', async () => {
  const [node1, node2, node3] = cluster.nodes;
  let silent = true;
  for (const node of [node1, node3])
    node.script = (request) =>
      request.operation.kind === 'leave'
        ? refused({ reason: 'not-leader', leader: 'node2' })
        : null;
  node2.script = (request) => {
    if (request.operation.kind !== 'leave') return null;
    if (!silent) return administered;
    silent = false;
    return refused({ reason: 'timeout', effect: 'unknown' });
  };
  const { index } = await cluster.db.leave('node3', { force: true });
  expect(index).toBe(9);
  expect(node2.of('leave').at(-1)?.operation).toEqual({
    kind: 'leave',
    node: 'node3',
    how: 'leaving',
    force: true,
  });
  expect(node2.of('leave')[0]?.session).toBeNull();
});

test('a change without a response has an unknown outcome and can be repeated', async () => {
  for (const node of cluster.nodes) node.script = () => null;
  const ask = cluster.db.configure({ replicationFactor: 5, timeoutMs: 100 });
  await expect(ask).rejects.toMatchObject({
    code: 'outcome-unknown',
    outcome: 'unknown',
    hint: 'run it again: a change that was already made is not made twice',
  });
});

test.each([
  ['member-exists', 'already-exists', 5],
  ['member-unknown', 'node-not-found', 4],
  ['member-needed', 'member-needed', 5],
  ['feature-missing', 'feature-missing', 3],
] as const)('the refusal %s is the error %s', async (reason, code, exitCode) => {
  for (const node of cluster.nodes) node.script = () => refused({ reason });
  const member: Member = {
    ...memberOf(newcomer),
    storageId: storageId('00000000-0000-4000-8000-000000000004'),
  };
  await expect(cluster.db.join(member)).rejects.toMatchObject({
    code,
    exitCode,
    outcome: 'failed',
  });
  expect(member.node).toBe(nodeId('node4'));
});

test('a node that misses a majority of former members does not fail the call', async () => {
  const [node1, , node3] = cluster.nodes;
  const replicas = ['node1', 'left1', 'left2'];
  const groups = [0, 1, 2, 3].map(() => ({ replicas: replicas.map(nodeId), leader: null }));
  const topology = { members: [memberOf(node1)], partitions: 3, groups };
  node1.script = ({ operation }) =>
    operation.kind === 'topology'
      ? { kind: 'topology', topology }
      : refused({ reason: 'unavailable', replicas, reachable: ['node1'] });
  // The client also tries node3 if node2 is slow.
  node3.script = () => refused({ reason: 'not-leader', leader: 'node2' });
  const patient = { timeoutMs: 200_000 };
  await cluster.db.topology(patient);
  expect((await cluster.db.put(keyIn(2, 3), 'x', patient)).via).toBe('node2');
});
