// The errors of operations: their codes, outcomes and hints.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { curveKeyPair } from 'zeromq';
import { compareTimestamps, type Timestamp } from '../../../../src/core/model/ids.ts';
import type { Refusal } from '../../../../src/core/model/operation.ts';
import { connect } from '../../../../src/database/client/connect.ts';
import type { Call } from '../../../../src/database/client/dispatch/call.ts';
import { unavailable } from '../../../../src/database/client/dispatch/failures.ts';
import { encodeReplies } from '../../../../src/foundation/wire/frame.ts';
import type { FakeCluster } from '../fake-cluster.ts';
import { startCluster } from '../fake-cluster.ts';
import { refuseAllKeys, testCluster } from '../fake-node.ts';
import { refused, written } from '../responses.ts';

/** An operation that ends in a test has not waited for this deadline. */
const never = 3_600_000;

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await startCluster(['node1']);
});
afterEach(() => cluster.close());

function script(answer: FakeCluster['nodes'][0]['script']): void {
  for (const node of cluster.nodes) node.script = answer;
}

test('a write without a response has an unknown outcome', async () => {
  script(() => null);
  await expect(cluster.db.put('k', 'v', { timeoutMs: 150 })).rejects.toMatchObject({
    code: 'outcome-unknown',
    message: expect.stringContaining('no response arrived in 150 ms'),
    outcome: 'unknown',
    retryable: false,
  });
});

test('a read without a response has failed', async () => {
  script(() => null);
  await expect(cluster.db.get('k', { timeoutMs: 150 })).rejects.toMatchObject({
    code: 'timeout',
    outcome: 'failed',
    retryable: true,
  });
});

test('a write that timed out at a node has an unknown outcome', async () => {
  script(() => refused({ reason: 'timeout', effect: 'unknown' }));
  await expect(cluster.db.put('k', 'v', { timeoutMs: 200 })).rejects.toMatchObject({
    code: 'outcome-unknown',
  });
});

test('a refusal does not hide an earlier attempt that may have arrived', async () => {
  const answers = [refused({ reason: 'timeout', effect: 'unknown' })];
  script(() => answers.shift() ?? refused({ reason: 'invalid' }));
  await expect(cluster.db.put('k', 'v', { timeoutMs: 500 })).rejects.toMatchObject({
    code: 'outcome-unknown',
  });
});

test('too few replicas are reported before the deadline, with a hint', async () => {
  await cluster.db.get('to learn the partitions');
  script(() => refused({ reason: 'not-leader', reachable: ['node3'] }));
  const put = cluster.db.put('k', 'v', { timeoutMs: never });
  const error = await put.catch((caught: unknown) => caught);
  expect(error).toMatchObject({
    code: 'unavailable',
    outcome: 'failed',
    message: `put { consistency: 'quorum' } needs 2 of 3 replicas of partition 1, but only 1 is reachable (node3) (key "k")`,
    hint: `start a node (dsys start node1) or end a split (dsys heal), or write with { consistency: 'one' }`,
    details: { needed: 2, replicas: ['node1', 'node2', 'node3'], reachable: ['node3'] },
  });
});

test.each([{ kind: 'lock-ask' }, { kind: 'transact' }, { kind: 'put', ttlMs: 1 }])(
  'the hint for %j does not suggest consistency one',
  (operation) => {
    const call = { operation, consistency: 'quorum', group: 0 } as unknown as Call;
    const refusal = { replicas: ['node1', 'node2', 'node3'], reachable: ['node3'] };
    expect(unavailable(call, refusal as unknown as Refusal).hint).toBe(
      'start a node (dsys start node1)',
    );
  },
);

test('the hint names only consistency levels that can be reached', async () => {
  await cluster.db.get('to learn the partitions');
  const hintFor = async (work: Promise<unknown>): Promise<string> =>
    ((await work.catch((caught: { hint: string }) => caught)) as { hint: string }).hint;
  script(() => refused({ reason: 'not-leader', reachable: ['node3'] }));
  const [atAll, counted] = await Promise.all([
    hintFor(cluster.db.put('k', 'v', { consistency: 'all' })),
    hintFor(cluster.db.incr('k', 1)),
  ]);
  expect(atAll).toBe(
    `start a node (dsys start node1) or end a split (dsys heal), or write with { consistency: 'one' }`,
  );
  expect(counted).toBe('start a node (dsys start node1) or end a split (dsys heal)');
  script(() => refused({ reason: 'not-leader', reachable: ['node2', 'node3'] }));
  expect(await hintFor(cluster.db.put('k', 'v', { consistency: 'all' }))).toBe(
    `start a node (dsys start node1) or end a split (dsys heal), or use { consistency: 'quorum' }`,
  );
});

test('an operation waits for an election until its deadline', async () => {
  script(() => refused({ reason: 'not-leader' }));
  // Repeated, because the outcome is unknown if an attempt is in flight at the deadline.
  await vi.waitFor(async () => {
    const start = performance.now();
    await expect(cluster.db.put('k', 'v', { timeoutMs: 1200 })).rejects.toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining('no leader'),
    });
    expect(performance.now() - start).toBeGreaterThan(1150);
  }, 60_000);
});

test.each([
  ['condition-failed', { reason: 'condition-failed', index: 5 }, 'failed'],
  ['not-a-number', { reason: 'not-a-number' }, 'failed'],
  ['clock-ahead', { reason: 'clock-ahead' }, 'failed'],
  ['invalid-argument', { reason: 'invalid' }, 'failed'],
  ['session-expired', { reason: 'session-expired', effect: 'unknown' }, 'unknown'],
  ['not-at-all', { reason: 'not-at-all', effect: 'committed', missing: ['node3'] }, 'unknown'],
] as const)('%s is reported at once', async (code, refusal, outcome) => {
  script(() => refused(refusal));
  await expect(cluster.db.put('k', 'v')).rejects.toMatchObject({ code, outcome });
});

test('a new write that a node takes for an old one is sent again with a later time', async () => {
  const horizon = { wallMs: Date.now() + 3_600_000, logical: 7 };
  const issued: (Timestamp | undefined)[] = [];
  script((request) => {
    if (request.operation.kind !== 'put') return null;
    issued.push(request.session?.issuedAt);
    if (issued.length > 1) return written('node1');
    return refused({ reason: 'session-expired', issueAfter: horizon });
  });
  await expect(cluster.db.put('k', 'v')).resolves.toMatchObject({ via: 'node1' });
  expect(compareTimestamps(issued[1] ?? horizon, horizon)).toBeGreaterThan(0);
});

test('every client has a unique id that starts with its name', async () => {
  script(() => written('node1'));
  for (const name of ['bench', 'bench']) {
    const db = await cluster.connect({ name });
    await db.put('k', 'v');
  }
  const puts = cluster.nodes.flatMap((node) => node.of('put'));
  const [first, second] = puts.map(({ session }) => session?.clientId);
  expect(first).toMatch(/^bench\/.{15}$/);
  expect(second).not.toBe(first);
});

test('a huge timeout is allowed', async () => {
  script(() => written('node1'));
  await expect(cluster.db.put('k', 'v', { timeoutMs: Number.MAX_VALUE })).resolves.toBeDefined();
});

test('not-at-all reports a committed write and the missing replicas', async () => {
  script(() => refused({ reason: 'not-at-all', effect: 'committed', missing: ['node3'] }));
  await expect(cluster.db.put('k', 'v', { consistency: 'all' })).rejects.toMatchObject({
    details: { committed: true, missing: ['node3'] },
    hint: expect.stringContaining('committed'),
  });
});

test('not-running is reported after the time of a failover, with the command that starts the cluster', async () => {
  for (const node of cluster.nodes) await node.stop();
  await expect(cluster.db.put('k', 'v', { timeoutMs: never })).rejects.toMatchObject({
    code: 'not-running',
    outcome: 'failed',
    hint: 'start the cluster: dsys up',
  });
});

test('a key that no node accepts is `unauthorized`', async () => {
  const stop = refuseAllKeys();
  const guarded = await startGuarded();
  await expect(guarded.db.get('k')).rejects.toMatchObject({ code: 'unauthorized' });
  stop();
  await guarded.close();
});

async function startGuarded(): Promise<FakeCluster> {
  const guarded = await startCluster(['node1']);
  for (const node of guarded.nodes) {
    await node.stop();
    await node.start({ zapDomain: 'closed' });
  }
  return guarded;
}

test('a node with an unexpected key is `unauthorized`', async () => {
  const addresses = cluster.nodes.map(({ address }) => ({
    ...address,
    publicKey: curveKeyPair().publicKey,
  }));
  const db = await connect({ addresses, keys: curveKeyPair(), clusterId: testCluster });
  await expect(db.get('k')).rejects.toMatchObject({
    code: 'unauthorized',
    message: expect.stringContaining('node'),
  });
  await db.close();
});

test('another protocol version is reported as `protocol-mismatch`, without effect', async () => {
  for (const node of cluster.nodes)
    node.script = (_request, self) => {
      const frame = encodeReplies({ clusterId: testCluster, replies: [] });
      frame.writeUInt16BE(99, 8);
      self.sendRaw(frame);
      return null;
    };
  await expect(cluster.db.put('k', 'v')).rejects.toMatchObject({
    code: 'protocol-mismatch',
    outcome: 'failed',
  });
});

test('close() ends open operations: reads have failed, sent writes are unknown', async () => {
  script(() => null);
  const get = cluster.db.get('k');
  const put = cluster.db.put('k', 'v');
  const told = Promise.all([
    expect(get).rejects.toMatchObject({ code: 'interrupted', outcome: 'failed' }),
    expect(put).rejects.toMatchObject({ code: 'outcome-unknown', outcome: 'unknown' }),
  ]);
  await vi.waitUntil(() => cluster.nodes.some((node) => node.of('put').length > 0));
  await cluster.db.close();
  await told;
  await expect(cluster.db.get('k')).rejects.toMatchObject({ code: 'interrupted' });
});

test('status() asks every node, and waits for silent ones until its deadline', async () => {
  await cluster.nodes[2].stop();
  const answers = await cluster.db.nodes({ timeoutMs: 120 });
  expect(answers.map(({ node, ok }) => ({ node, ok }))).toEqual([
    { node: 'node1', ok: false },
    { node: 'node2', ok: false },
    { node: 'node3', ok: false },
  ]);
  const codes = answers.map((answer) => (answer.ok ? null : answer.error.code));
  expect(codes).toEqual(['timeout', 'timeout', 'not-running']);
});
