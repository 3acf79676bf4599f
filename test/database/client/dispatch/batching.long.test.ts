// Concurrent operations share frames.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  groupId,
  incarnation,
  logIndex,
  nodeId,
  originOf,
  storageId,
} from '../../../../src/core/model/ids.ts';
import { limits } from '../../../../src/core/model/limits.ts';
import type { Request, TentativeWrite } from '../../../../src/core/model/operation.ts';
import type { FakeCluster } from '../fake-cluster.ts';
import { startCluster } from '../fake-cluster.ts';
import { read, written } from '../responses.ts';

// The client ignores fake timers, and on a busy machine it would take a node for slow and choose another.
vi.mock('../../../../src/foundation/real-time.ts', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  monotonicMs: () => 0,
  setTimeout: (callback: () => void, ms: number) => globalThis.setTimeout(callback, ms),
  clearTimeout: (timer: NodeJS.Timeout) => globalThis.clearTimeout(timer),
}));

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await startCluster(['node1']);
  await cluster.db.get('warm');
  await cluster.db.get('up');
});
afterEach(async () => {
  vi.useRealTimers();
  await cluster.close();
});

const frames = () => cluster.nodes.flatMap((node) => node.frames);

test('operations of one turn of the event loop share a frame', async () => {
  const before = frames().length;
  await Promise.all(Array.from({ length: 200 }, (_, i) => cluster.db.put(`key ${i}`, 'v')));
  expect(frames().slice(before)).toEqual([200]);
});

test('operations that follow the responses of a frame share a frame', async () => {
  const before = frames().length;
  const twice = async (key: string): Promise<void> => {
    await cluster.db.get(key);
    await cluster.db.put(key, 'v');
  };
  await Promise.all(Array.from({ length: 100 }, (_, i) => twice(`key ${i}`)));
  expect(frames().slice(before)).toEqual([100, 100]);
});

test('a client that only reads reports how much it has read', async () => {
  const [node1] = cluster.nodes;
  node1.script = () => read('node1', 'x'.repeat(limits.valueBytesMax));
  const count = limits.clientCreditBytes / limits.valueBytesMax;
  for (let i = 0; i < count; i++) await cluster.db.get(`key ${i}`);
  await vi.waitFor(() => expect(node1.bytesRead).toBeGreaterThan(limits.clientCreditBytes / 2));
});

interface Held {
  readonly requests: readonly Request[];
  readonly answers: Promise<unknown>;
}

/** Sends reads in one frame, which the node does not answer until `release`. Stops the timers. */
async function hold(count: number): Promise<Held> {
  const [node1] = cluster.nodes;
  const first = node1.of('get').length;
  node1.script = (request) => (request.operation.kind === 'put' ? written('node1') : null);
  const answers = Promise.all(Array.from({ length: count }, (_, i) => cluster.db.get(`held ${i}`)));
  const requests = () => node1.of('get').slice(first, first + count);
  await vi.waitFor(() => expect(requests()).toHaveLength(count));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  return { requests: requests(), answers };
}

async function release({ requests, answers }: Held): Promise<void> {
  cluster.nodes[0].answer(requests, read('node1', 'held'));
  await answers;
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('while many requests are unanswered, new ones wait for the responses and share a frame', async () => {
  const many = await hold(100);
  const before = frames().length;
  const later: Promise<unknown>[] = [];
  for (let i = 0; i < 3; i++) {
    later.push(cluster.db.put(`later ${i}`, 'v'));
    await nextTurn();
  }
  later.push(many.answers.then(() => cluster.db.put('brought', 'v')));
  await release(many);
  await Promise.all(later);
  expect(frames().slice(before)).toEqual([4]);
});

test('a few unanswered requests do not delay others', async () => {
  const few = await hold(3);
  await cluster.db.put('next', 'v');
  await release(few);
});

test('many unanswered requests delay others for at most 10 ms', async () => {
  const many = await hold(100);
  const before = frames().length;
  const next = cluster.db.put('next', 'v');
  await nextTurn();
  vi.advanceTimersByTime(9);
  const later = cluster.db.put('later', 'v');
  await nextTurn();
  vi.advanceTimersByTime(1);
  await Promise.all([next, later]);
  expect(frames().slice(before)).toEqual([2]);
  await release(many);
});

test('a full frame does not wait for responses', async () => {
  const many = await hold(100);
  await cluster.db.put('big', new Uint8Array(300_000));
  await release(many);
});

test('large values get frames of their own', async () => {
  const value = new Uint8Array(limits.valueBytesMax);
  const before = frames().length;
  await Promise.all(Array.from({ length: 8 }, (_, i) => cluster.db.put(`key ${i}`, value)));
  expect(frames().slice(before)).toEqual(Array(8).fill(1));
});

test('writes wait while a node could not remember their results; reads do not', async () => {
  const [node1, node2, node3] = cluster.nodes;
  let isHeld = true;
  const { script } = node1;
  node1.script = (request, self) => {
    if (request.operation.kind === 'get') return read('node1', 'now');
    return isHeld && request.operation.kind === 'put' ? null : script(request, self);
  };
  for (const node of [node2, node3]) node.script = () => null;
  const names = (): number => new Set(node1.of('put').map(({ session }) => session?.seq)).size;
  const count = limits.sessionResultsMax + 500;
  const options = { timeoutMs: 20_000 };
  const puts = Array.from({ length: count }, (_, i) => cluster.db.put(`key ${i}`, 'v', options));
  expect((await cluster.db.get('k', options)).text).toBe('now');
  expect(names()).toBe(limits.sessionResultsMax);
  isHeld = false;
  node1.answer(node1.of('put'), written('node1'));
  await Promise.all(puts);
  expect(names()).toBe(count);
});

const origin = originOf({
  node: nodeId('node4'),
  storageId: storageId('00000000-0000-4000-8000-000000000004'),
  group: groupId(1),
  incarnation: incarnation(1),
});
const writeOf = (counter: number, value: Uint8Array): TentativeWrite => ({
  dot: { origin, counter },
  key: `key ${counter}`,
  value,
  context: {},
  hlc: { wallMs: 1, logical: 0 },
  appliedAt: logIndex(0),
});

test('large values from removed nodes get frames of their own', async () => {
  cluster.nodes[0].script = () => ({ kind: 'handed-in' });
  const value = new Uint8Array(limits.valueBytesMax);
  const count = 8;
  const writes = Array.from({ length: count }, (_, i) => writeOf(i + 1, value));
  await Promise.all(writes.map((write) => cluster.db.handIn(write)));
  expect(cluster.nodes[0].of('hand-in')).toHaveLength(count);
});

test('a new client asks for the topology only a few times', async () => {
  const { script } = cluster.nodes[0];
  for (const node of cluster.nodes)
    node.script = (request) =>
      request.operation.kind === 'hand-in' ? { kind: 'handed-in' } : script(request, node);
  const asked = () => cluster.nodes.flatMap((node) => node.of('topology')).length;
  const before = asked();
  const db = await cluster.connect();
  const writes = Array.from({ length: 100 }, (_, i) => writeOf(i + 1, new Uint8Array(1)));
  await Promise.all(writes.map((write) => db.handIn(write)));
  expect(asked() - before).toBeLessThan(10);
});
