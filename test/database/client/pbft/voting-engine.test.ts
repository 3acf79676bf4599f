// The client of a PBFT cluster. Of four nodes, one may lie.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { curveKeyPair } from 'zeromq';
import { type NodeId, nodeId } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import { connect } from '../../../../src/database/client/connect.ts';
import { ReplyQuorum } from '../../../../src/database/client/pbft/reply-quorum.ts';
import { Seals, signingKeyOf } from '../../../../src/foundation/wire/seals.ts';
import { FakeNode, type Script, testCluster } from '../fake-node.ts';
import { controlOf, read, refused, written } from '../responses.ts';

/** An operation that ends in a test has not waited for this deadline. */
const never = 3_600_000;

let nodes: FakeNode[];
let db: Db;
beforeEach(async () => {
  const names = ['node1', 'node2', 'node3', 'node4'];
  nodes = names.map((name) => new FakeNode(name, () => null));
  for (const node of nodes) await node.start();
  db = await open();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await db.close();
  await Promise.all(nodes.map((node) => node.stop()));
});

function open(): Promise<Db> {
  const addresses = nodes.map(({ address }) => address);
  return connect({
    addresses,
    keys: curveKeyPair(),
    clusterId: testCluster,
    consensus: 'pbft',
  });
}

/** One script for each node, in order; the others are silent. */
function play(...scripts: Script[]): void {
  for (const [at, node] of nodes.entries()) node.script = scripts[at] ?? (() => null);
}

/** Stops the clock until the client has so many responses, and then moves it to the deadline. */
function timeoutAfter(responses: number) {
  const timeoutMs = 150;
  const startMs = Math.ceil(performance.now());
  const { calls } = vi.spyOn(ReplyQuorum.prototype, 'add').mock;
  const now = () => startMs + (calls.length < responses ? 0 : timeoutMs);
  vi.spyOn(performance, 'now').mockImplementation(now);
  return { timeoutMs };
}

const says =
  (text: string): Script =>
  (_, { name }) =>
    read(name, text);
const writes: Script = (_, { name }) => written(name);

test('a result counts when two nodes have given it', async () => {
  play(says('v'), () => null, says('v'));
  expect(await db.get('k', { timeoutMs: never })).toMatchObject({ text: 'v' });
});

test('a single node is not believed', async () => {
  play(says('v'));
  await expect(db.get('k', timeoutAfter(1))).rejects.toMatchObject({
    code: 'timeout',
    outcome: 'failed',
    message: 'get: only 1 of 4 nodes answered in 150 ms (key "k")',
  });
});

test('a node that repeats its response counts once', async () => {
  play((request, node) => {
    node.answer([request, request], read(node.name, 'v'));
    return read(node.name, 'v');
  });
  await expect(db.get('k', timeoutAfter(1))).rejects.toMatchObject({ code: 'timeout' });
});

test('a node that lies is outvoted', async () => {
  play(says('false'), says('true'), says('true'), says('true'));
  expect(await db.get('k', { timeoutMs: never })).toMatchObject({ text: 'true' });
});

test('a read is repeated when all nodes contradict each other', async () => {
  const asked = new Map<string, number>();
  const script: Script = (_, { name }) => {
    const count = asked.get(name) ?? 0;
    asked.set(name, count + 1);
    return read(name, count === 0 ? name : 'v');
  };
  play(script, script, script, script);
  expect(await db.get('k', { timeoutMs: never })).toMatchObject({ text: 'v' });
});

test('an error names the node that contradicts the others', async () => {
  play(says('a'), says('b'));
  await expect(db.get('k', timeoutAfter(2))).rejects.toMatchObject({
    message:
      'get: only 2 of 4 nodes answered in 150 ms; node1 and node2 gave different responses (key "k")',
  });
});

test('of seven nodes, two may lie', () => {
  const quorum = new ReplyQuorum(7);
  const answer = (name: string, text: string) => quorum.add(nodeId(name), read(name, text));
  expect([answer('node1', 'a'), answer('node2', 'b'), answer('node3', 'a')]).toEqual([
    null,
    null,
    null,
  ]);
  expect(quorum.disagreement).toBe('node2 gave another response than the others');
  expect(answer('node2', 'a')).toBeNull();
  expect(answer('node4', 'a')).toMatchObject({ via: 'node1' });
});

test('the acknowledgments of a write are the nodes that gave the result', async () => {
  play(
    () => null,
    writes,
    () => null,
    writes,
  );
  const { acks } = await db.put('k', 'v', { timeoutMs: never });
  expect(acks).toEqual(['node2', 'node4']);
});

test('a write without enough answers has an unknown outcome', async () => {
  play(writes);
  await expect(db.put('k', 'v', timeoutAfter(1))).rejects.toMatchObject({
    code: 'outcome-unknown',
    message:
      'put was sent, but only 1 of 4 nodes answered in 150 ms: it may still take effect (key "k")',
  });
});

test('all nodes get the same signed request, and silent ones get it again', async () => {
  const hasHeard = new Set<string>();
  const slow: Script = (_, { name }) => {
    if (hasHeard.has(name)) return written(name);
    hasHeard.add(name);
    return null;
  };
  play(slow, slow, slow, slow);
  await db.put('k', 'v', { timeoutMs: never });
  const requests = nodes.flatMap((node) => node.of('put'));
  expect(requests.length).toBeGreaterThan(4);
  for (const request of requests) expect(request).toEqual(requests[0]);
  const members = {} as Record<NodeId, string>;
  const seals = new Seals({ clusterId: testCluster, members, key: signingKeyOf('') });
  expect(requests.every((request) => seals.isAuthentic(request))).toBe(true);
});

test('a node that restarts gets the request again', async () => {
  const restart: Script = (_, node) => {
    node.script = writes;
    void node.stop().then(() => node.start());
    return null;
  };
  play(restart, writes);
  await db.put('k', 'v', { timeoutMs: never });
  expect(nodes[0]?.of('put').length).toBeGreaterThan(1);
});

test('a refusal counts like any other result', async () => {
  const refuses: Script = () => refused({ reason: 'condition-failed', index: 3 });
  play(refuses, writes, refuses);
  await expect(db.put('k', 'v', { ifVersion: 1, timeoutMs: never })).rejects.toMatchObject({
    code: 'condition-failed',
    outcome: 'failed',
  });
});

test('a write of a client whose clock is behind gets a new name', async () => {
  const issueAfter = { wallMs: Date.now() + 60_000, logical: 0 };
  const expire: Script = ({ session }, { name }) =>
    session !== null && session.issuedAt.wallMs > issueAfter.wallMs
      ? written(name)
      : refused({ reason: 'session-expired', issueAfter });
  play(expire, expire, expire, expire);
  await db.put('k', 'v', { timeoutMs: never });
  expect(nodes[0]?.of('put').map(({ session }) => session?.seq)).toEqual([1, 2]);
});

test('queries ask one node, without a signature', async () => {
  play(...nodes.map((): Script => () => controlOf(nodes, 1)));
  const { from } = await db.control({ timeoutMs: never });
  expect(from).toBe('node1');
  expect(nodes[0]?.of('control')[0]?.seal).toBeUndefined();
});

test('what PBFT does not support is refused before anything is sent', async () => {
  const held = { name: 'lock', token: 1 };
  const calls: Record<string, () => Promise<unknown>> = {
    'consistency one': () => db.get('k', { consistency: 'one' }),
    'support consistency one': () => db.scan({ consistency: 'one' })[Symbol.asyncIterator]().next(),
    'consistency all': () => db.put('k', 'v', { consistency: 'all' }),
    'a single node': () => db.get('k', { via: 'node1' }),
    expire: () => db.put('k', 'v', { ttlMs: 1000 }),
    'a context': () => db.put('k', 'v', { context: {} }),
    locks: () => db.get('k', { fence: held }),
    'locks, leases and elections': () => db.lock('name'),
    elections: () => db.observe('name')[Symbol.asyncIterator]().next(),
    transactions: () => db.transaction((tx) => tx.get('k')),
    'not support transactions': () => db.batch([{ get: 'k' }]),
    watching: () => db.watch({ key: 'k' }).next(),
    conflicts: () => db.conflicts(),
    members: () => db.leave('node1'),
    'number decides': () => db.configure({ replicationFactor: 2 }),
  };
  for (const [what, call] of Object.entries(calls))
    await expect(call(), what).rejects.toMatchObject({
      code: 'unsupported',
      message: expect.stringContaining(what),
    });
  expect(nodes.flatMap(({ requests }) => requests)).toEqual([]);
});

test('a PBFT cluster needs the addresses of all its nodes', async () => {
  const [node] = nodes.splice(3);
  await expect(open()).rejects.toMatchObject({ code: 'invalid-argument' });
  if (node !== undefined) nodes.push(node);
});

test('a stopped cluster is reported as such', async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await expect(db.put('k', 'v', { timeoutMs: never })).rejects.toMatchObject({
    code: 'not-running',
    outcome: 'failed',
  });
});
