// The choice of nodes: few connections, and the leader as soon as it is known.

import { afterEach, beforeEach, expect, test } from 'vitest';
import type { FakeCluster } from '../fake-cluster.ts';
import { keyIn, startCluster } from '../fake-cluster.ts';
import { controlOf, refused, topologyOf, written } from '../responses.ts';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await startCluster(['node1', 'node2', 'node3']);
});
afterEach(() => cluster.close());

/** Lets the client learn the topology. */
async function warmUp(): Promise<void> {
  await cluster.db.get('any');
  await cluster.db.get('any');
  for (const node of cluster.nodes) node.requests.length = 0;
}

test('the first operation travels with a query for the topology, and the leader serves it', async () => {
  const { via } = await cluster.db.put(keyIn(3, 3), 'x');
  expect(via).toBe('node3');
  expect(cluster.nodes[0].frames[0]).toBe(2);
  expect(
    cluster.nodes.flatMap((node) => node.of('put')).map(({ forward }) => forward),
  ).not.toContain(true);
});

test('later operations go to the leader of the partition', async () => {
  await warmUp();
  for (const [i, node] of cluster.nodes.entries()) {
    const got = await cluster.db.get(keyIn(i + 1, 3));
    expect(got.via).toBe(node.name);
    expect(node.of('get').at(-1)?.forward).toBe(false);
  }
});

test('a redirect is followed at once, and remembered', async () => {
  await warmUp();
  const [node1, node2] = cluster.nodes;
  const key = keyIn(1, 3);
  node1.script = () => refused({ reason: 'not-leader', leader: 'node2' });
  node2.script = () => written('node2');
  expect((await cluster.db.put(key, 'x')).via).toBe('node2');
  await cluster.db.put(key, 'y');
  expect(node1.of('put')).toHaveLength(1);
});

test('two nodes that name each other as the leader do not keep a call from the third', async () => {
  await warmUp();
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => refused({ reason: 'not-leader', leader: 'node2' });
  node2.script = () =>
    refused(
      node2.of('put').length < 20
        ? { reason: 'not-leader', leader: 'node1' }
        : { reason: 'invalid' },
    );
  node3.script = () => written('node3');
  expect((await cluster.db.put(keyIn(1, 3), 'x', { timeoutMs: 60_000 })).via).toBe('node3');
});

test('a node that does not know the leader is asked again until it does', async () => {
  await warmUp();
  const [node1, node2, node3] = cluster.nodes;
  let asked = 0;
  for (const node of [node1, node2, node3])
    node.script = () => {
      asked += 1;
      return asked < 4 ? refused({ reason: 'not-leader' }) : written(node.name);
    };
  await cluster.db.put(keyIn(1, 3), 'x');
  expect(asked).toBe(4);
  const sessions = cluster.nodes.flatMap((node) => node.of('put').map(({ session }) => session));
  expect(new Set(sessions.map((session) => session?.seq)).size).toBe(1);
});

test('other nodes are asked when the known replicas of a partition cannot be reached', async () => {
  const [node1] = cluster.nodes;
  for (const node of cluster.nodes)
    node.script = ({ operation }) => {
      if (operation.kind === 'topology') return topologyOf([node1], ['node1']);
      return operation.kind === 'control' ? controlOf(cluster.nodes, 9) : written(node.name);
    };
  await cluster.db.control();
  await cluster.db.put('key', 'x');
  await node1.stop();
  expect((await cluster.db.put('key', 'x')).via).not.toBe('node1');
});

test('`via` uses only this node, which forwards the request', async () => {
  await warmUp();
  const got = await cluster.db.get(keyIn(1, 3), { via: 'node2' });
  expect(got.via).toBe('node2');
  expect(cluster.nodes[1].of('get')[0]?.forward).toBe(true);
  expect(cluster.nodes[0].requests).toEqual([]);
});

test('`via` with an unknown node is an error that lists the nodes', async () => {
  await expect(cluster.db.get('k', { via: 'node9' })).rejects.toMatchObject({
    code: 'node-not-found',
    message: expect.stringContaining('node1, node2, node3'),
  });
});

test('`via` with a dead node fails at once, with the command that starts it', async () => {
  await cluster.nodes[1].stop();
  const options = { via: 'node2', timeoutMs: 3_600_000 };
  await expect(cluster.db.put('k', 'v', options)).rejects.toMatchObject({
    code: 'not-running',
    outcome: 'failed',
    hint: expect.stringContaining('dsys start node2'),
  });
});

test('reads at one use the connected replica', async () => {
  for (let i = 0; i < 20; i++) await cluster.db.get(`key ${i}`, { consistency: 'one' });
  expect(cluster.nodes.filter((node) => node.of('get').length > 0)).toHaveLength(1);
});

test('operations at one avoid a dead node', async () => {
  const first = await cluster.db.get('k', { consistency: 'one' });
  const dead = cluster.nodes.find((node) => node.name === first.via);
  await dead?.stop();
  const second = await cluster.db.get('k', { consistency: 'one' });
  expect(second.via).not.toBe(first.via);
  const third = await cluster.db.put('k', 'v', { consistency: 'one' });
  expect(third.via).toBe(second.via);
});

test('a write with an unknown outcome still teaches the client when sessions begin', async () => {
  const issueAfter = { wallMs: Date.now() + 3_600_000, logical: 0 };
  const [node1] = cluster.nodes;
  const results = [
    refused({ reason: 'timeout', effect: 'unknown' }),
    refused({ reason: 'session-expired', issueAfter }),
  ];
  await warmUp();
  node1.script = () => results.shift() ?? written('node1');
  const put = () => cluster.db.put(keyIn(1, 3), 'x', { timeoutMs: 60_000 });
  await expect(put()).rejects.toMatchObject({ outcome: 'unknown' });
  await put();
  expect(node1.of('put').at(-1)?.session?.issuedAt.wallMs).toBeGreaterThanOrEqual(
    issueAfter.wallMs,
  );
});
