// Retries without a response: the client repeats only what is safe to repeat.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { logIndex } from '../../../../src/core/model/ids.ts';
import type { FakeCluster } from '../fake-cluster.ts';
import { startCluster } from '../fake-cluster.ts';
import { read, refused, written } from '../responses.ts';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await startCluster(['node1']);
  await cluster.db.get('warm');
  await cluster.db.get('up');
  for (const node of cluster.nodes) node.requests.length = 0;
});
afterEach(() => cluster.close());

const received = (of: 'put' | 'get', node: number, count = 1) =>
  vi.waitUntil(() => (cluster.nodes[node]?.of(of).length ?? 0) >= count, { interval: 1 });

test('a write is repeated with the same session when its connection breaks', async () => {
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => null;
  for (const node of [node2, node3]) node.script = () => written(node.name);
  const put = cluster.db.put('k', 'v');
  await received('put', 0);
  await node1.stop();
  const { via } = await put;
  const repeated = (via === 'node2' ? node2 : node3).of('put')[0];
  expect(repeated?.session).toEqual(node1.of('put')[0]?.session);
});

test('a write at one is not repeated, and its outcome is unknown', async () => {
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => null;
  const put = cluster.db.put('k', 'v', { consistency: 'one' });
  await received('put', 0);
  const rejected = expect(put).rejects.toMatchObject({
    code: 'outcome-unknown',
    outcome: 'unknown',
  });
  await node1.stop();
  await rejected;
  expect([...node2.of('put'), ...node3.of('put')]).toEqual([]);
});

test('a read is repeated when its connection breaks', async () => {
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => null;
  for (const node of [node2, node3]) node.script = () => read(node.name, 'here');
  const get = cluster.db.get('k');
  await received('get', 0);
  await node1.stop();
  expect((await get).text).toBe('here');
});

test('another node is asked when the leader is silent', async () => {
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => null;
  for (const node of [node2, node3]) node.script = () => written(node.name);
  const { via } = await cluster.db.put('k', 'v', { timeoutMs: 3_600_000 });
  expect(via).not.toBe('node1');
});

test('a silent leader is used again when it answers', async () => {
  const [node1, node2, node3] = cluster.nodes;
  const { script } = node1;
  node1.script = () => null;
  for (const node of [node2, node3])
    node.script = () => {
      node1.script = script;
      return refused({ reason: 'not-leader', leader: 'node1' });
    };
  const { via } = await cluster.db.put('k', 'v', { timeoutMs: 5000 });
  expect(via).toBe('node1');
  expect(new Set(node1.of('put').map(({ session }) => session?.seq)).size).toBe(1);
});

test('the late response of a silent leader counts', async () => {
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => null;
  const leaderIsSilent = () => {
    node1.answer(node1.of('put'), written('node1'));
    return refused({ reason: 'not-leader', leader: 'node1' });
  };
  for (const node of [node2, node3]) node.script = leaderIsSilent;
  expect((await cluster.db.put('k', 'v')).via).toBe('node1');
});

test('an overloaded node is asked again after a pause, with the same session', async () => {
  const [node1] = cluster.nodes;
  const answers = [refused({ reason: 'overloaded' }), refused({ reason: 'overloaded' })];
  node1.script = () => answers.shift() ?? written('node1');
  await cluster.db.put('k', 'v');
  expect(node1.of('put')).toHaveLength(3);
  expect(new Set(node1.of('put').map(({ session }) => session?.seq)).size).toBe(1);
});

test('a delete waits for a full heap, and a put does not', async () => {
  const [node1] = cluster.nodes;
  const full = refused({ reason: 'memory-full' });
  const answers = [full, full, full];
  node1.script = () => answers.shift() ?? written('node1');
  await expect(cluster.db.put('k', 'v')).rejects.toMatchObject({ code: 'memory-full' });
  await cluster.db.del('k');
  expect([node1.of('put').length, node1.of('delete').length]).toEqual([1, 3]);
});

test('other nodes are asked at once when a node is stopping', async () => {
  const [node1, node2, node3] = cluster.nodes;
  node1.script = () => refused({ reason: 'stopping' });
  for (const node of [node2, node3]) node.script = () => written(node.name);
  expect((await cluster.db.put('k', 'v')).via).not.toBe('node1');
});

test('each write has the next number, and reports which ones were answered', async () => {
  for (let i = 0; i < 3; i++) await cluster.db.put('k', 'v');
  const sessions = cluster.nodes[0].of('put').map(({ session }) => session);
  expect(sessions.map((session) => session?.seq)).toEqual([1, 2, 3]);
  expect(sessions.map((session) => session?.firstUnanswered)).toEqual([1, 2, 3]);
  expect(new Set(sessions.map((session) => session?.clientId)).size).toBe(1);
});

test('a restarted node is used again', async () => {
  const [node1, node2, node3] = cluster.nodes;
  await node2.stop();
  await node3.stop();
  await node1.stop();
  const put = cluster.db.put('k', 'v', { timeoutMs: 5000 });
  await node1.start();
  expect((await put).via).toBe('node1');
});

test('the error of a delete that does not fit the heap does not advise to delete', async () => {
  const [node1] = cluster.nodes;
  node1.script = () => refused({ reason: 'memory-full' });
  // If the timeout ends while an attempt is under way, the outcome is unknown instead.
  const hint = await vi.waitUntil(
    () =>
      cluster.db.del('k', { timeoutMs: 100 }).then(
        () => null,
        (error) => error.code === 'memory-full' && error.hint,
      ),
    { timeout: 60_000 },
  );
  expect(hint).toMatch(/^start the nodes that are down, or give the nodes a larger heap/);
});

test('a watch follows the leader of its partition', async () => {
  const [node1, node2, node3] = cluster.nodes;
  const page = { kind: 'changes', upTo: logIndex(1), changes: [] } as const;
  // As on a real node, a request at `one` is served by a follower too.
  for (const node of [node1, node3])
    node.script = ({ consistency }) =>
      consistency === 'one' ? page : refused({ reason: 'not-leader', leader: node2.name });
  node2.script = () => (node2.of('watch').length === 1 ? page : null);
  const watch = cluster.db.watch({ key: 'k' });
  await watch.ready;
  await watch.return?.();
  expect(node2.of('watch')[0]?.consistency).toBe('quorum');
});
