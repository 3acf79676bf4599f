// Tests each verb of a test cluster by its effect on clients and processes, and that `cleanup` undoes it.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { groupOfKey } from '../../../src/foundation/wire/key-hash.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { parseEvents } from '../../../src/timeline/event.ts';

const cluster = await startCluster({ redis: true });
const db = await cluster.connect();
const patiently = { timeout: 120_000, interval: 20 };
const long = { timeoutMs: 120_000 };

/** What `dsys status --json` prints beside the test. */
async function shownStatus() {
  const env = { DSYS_HOME: cluster.home };
  return JSON.parse((await execa('node', ['bin/dsys.js', 'status', '--json'], { env })).stdout);
}

const nodeNamed = async (name: string) =>
  (await cluster.status()).nodes.find((node) => node.name === name) ?? expect.unreachable();
/** The state in /proc: T for a paused process. */
const stateOf = (pid: number | null) =>
  /\) (\w)/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1];
const writeVia = (via: string) => vi.waitFor(() => db.put('k', via, { via }), patiently);
const expectCutOff = (via: string) =>
  expect(db.put('k', 'lost', { via, timeoutMs: 500 })).rejects.toThrow();

/**
 * Writes one key from several clients. Returns how the last index changes from each append that a follower
 * has received to its next one. On healthy links, these steps are positive.
 */
async function stepsOfAppends(): Promise<number[]> {
  const { version } = await db.put('k', 'first', long);
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      const writer = await cluster.connect();
      for (let write = 0; write < 5; write++) await writer.put('k', 'next', long);
      await writer.close();
    }),
  );
  return (await db.records(0, long)).flatMap((records) => {
    const indexes = parseEvents(records.ok ? records.answer.text : '').flatMap((event) =>
      event.kind === 'message' && event.what === 'append' && event.group === groupOfKey('k', 64)
        ? [event.index ?? 0]
        : [],
    );
    const recent = indexes.filter((index) => index > version.index);
    return recent.slice(1).map((index, at) => index - (recent[at] ?? 0));
  });
}

afterEach(async () => {
  await cluster.cleanup(long);
  const { nodes, faults, data } = await cluster.status();
  expect(nodes.filter(({ pid }) => pid === null || stateOf(pid) === 'T')).toEqual([]);
  expect([faults, data.keys]).toEqual([[], 0]);
});
afterAll(() => cluster.stop());

describe('faults of the network', () => {
  test('split separates the groups', async () => {
    await cluster.split('node1', ['node2', 'node3']);
    await expectCutOff('node1');
    await writeVia('node2');
  });

  test('split takes options and shapes', async () => {
    await cluster.split('node1', { oneWay: true });
    expect((await shownStatus()).faults).toMatchObject([{ groups: [['node1']], oneWay: true }]);
    await expectCutOff('node1');
    await cluster.split('bridge');
    expect((await shownStatus()).faults).toMatchObject([
      { summary: 'split so that node1 and node3 cannot reach each other' },
    ]);
    await expect(cluster.split()).rejects.toThrow('split: each group must be');
  });

  test('isolate makes the others elect a new leader', async () => {
    const [former = ''] = await cluster.isolate('leader');
    await expectCutOff(former);
    await vi.waitFor(async () => {
      const { leader } = (await cluster.status()).consensus.control;
      expect(cluster.nodes.filter((node) => node !== former)).toContain(leader);
    }, patiently);
  });

  test('flaky loses messages', async () => {
    await cluster.flaky('node3', '100%');
    await expectCutOff('node3');
    await expect(cluster.flaky('node3', 30)).rejects.toThrow('flaky: share must be');
  });

  test('drop loses one kind of message', async () => {
    await cluster.drop('all', 'append');
    await expectCutOff('node1');
    await expect(cluster.drop('all', 'apend')).rejects.toHaveProperty(
      'hint',
      'did you mean append?',
    );
  });

  test('dup makes followers receive the same entries twice', async () => {
    await cluster.dup('all', 1);
    await vi.waitFor(async () => {
      const steps = await stepsOfAppends();
      expect(steps.filter((step) => step === 0).length).toBeGreaterThan(steps.length / 3);
    }, patiently);
  });

  test('reorder makes followers receive entries after later ones', async () => {
    await cluster.reorder('all', '50%');
    await vi.waitFor(
      async () => expect(Math.min(...(await stepsOfAppends()))).toBeLessThan(0),
      patiently,
    );
  });

  test('dup and reorder take links and shares, and do no harm', async () => {
    await cluster.dup(['node1', 'node2'], 1);
    await cluster.reorder('node3', '50%');
    expect((await shownStatus()).faults).toMatchObject([
      { kind: 'dup', from: ['node1'], to: ['node2'], share: 1 },
      { kind: 'reorder', from: ['node3'], share: 0.5 },
    ]);
    const log = readFileSync(join(cluster.home, 'test/node1/node.log'), 'utf8');
    expect(log).toContain('active faults: f1 f2');
    for (const via of cluster.nodes) await db.incr('n', 1, { via, ...long });
    expect((await db.get('n', long)).text).toBe('3');
  });
});

describe('faults of nodes', () => {
  test('resume continues paused nodes, and starts none', async () => {
    const { pid } = await nodeNamed('node1');
    await cluster.pause('node1');
    await cluster.kill('node2');
    expect(stateOf(pid)).toBe('T');
    expect(await cluster.resume()).toEqual(['node1']);
    expect(stateOf(pid)).not.toBe('T');
    expect(await nodeNamed('node2')).toMatchObject({ state: 'killed', pid: null });
    expect(await cluster.resume()).toEqual([]);
  });

  test('restart and stopNodes end the process', async () => {
    const { pid } = await nodeNamed('node2');
    expect(await cluster.restart('node2')).toEqual(['node2']);
    expect([pid, null]).not.toContain((await nodeNamed('node2')).pid);
    expect(await cluster.stopNodes('node2')).toEqual(['node2']);
    expect((await shownStatus()).nodes[1]).toMatchObject({ state: 'stopped', pid: null });
  });

  test('skew changes the time in the versions of a node', async () => {
    await using own = await startCluster({ nodes: 1 });
    const client = await own.connect();
    const startedAt = Date.now();
    await own.skew('node1', '1h');
    const { version } = await client.put('k', 'v', { consistency: 'one', ...long });
    expect(version.hlc.wallMs).toBeGreaterThanOrEqual(startedAt + 3_600_000);
    await own.skew('node1', '-2s');
    expect((await own.status()).faults).toMatchObject([{ kind: 'skew', ms: -2000 }]);
  });

  test('a slow disk delays writes, and a full one stops the node', async () => {
    await cluster.disk('slow', 'node1', '1h');
    const write = db.put('k', 'v', { via: 'node1', consistency: 'one', timeoutMs: 300 });
    await expect(write).rejects.toThrow();
    await cluster.kill('node1');
    await cluster.cleanup(long);
    await cluster.disk('full', 'node3');
    await writeVia('node1');
    await vi.waitFor(
      async () => expect((await nodeNamed('node3')).state).toBe('crashed'),
      patiently,
    );
  });

  test('corrupt makes a node return a false value', async () => {
    await db.put('k', '100', { consistency: 'all', ...long });
    await cluster.corrupt('node2');
    expect((await db.get('k', { via: 'node2', consistency: 'one', ...long })).text).not.toBe('100');
  });
});

test('join, replace and leave change the members', async () => {
  await using own = await startCluster({ nodes: 3 });
  const client = await own.connect();
  await client.put('k', 'v', long);
  expect(await own.join({ zone: 'b' })).toBe('node4');
  expect((await own.status()).nodes[3]).toMatchObject({ name: 'node4', zone: 'b' });
  await own.kill('node2');
  await own.replace('node2');
  await own.leave('node1');
  expect(own.nodes).toEqual(['node2', 'node3', 'node4']);
  expect((await client.get('k', { via: 'node2', consistency: 'one', ...long })).text).toBe('v');
});

test('status has the fields of dsys status --json', async () => {
  const { schema, ...shown } = await shownStatus();
  const status = await cluster.status();
  expect(Object.keys(status)).toEqual(Object.keys(shown));
  expect(status.nodes.map(({ pid }) => pid)).toEqual(
    shown.nodes.map(({ pid }: { pid: number }) => pid),
  );
});

describe('cleanup', () => {
  test('deletes writes at one that only a killed node has', async () => {
    await cluster.isolate('node1');
    await db.put('alone', 'v', { via: 'node1', consistency: 'one', ...long });
    await cluster.kill('node1');
    await cluster.cleanup(long);
    for (const via of cluster.nodes)
      expect((await db.get('alone', { via, consistency: 'one', ...long })).found).toBe(false);
  });

  test('starts all nodes and the Redis gateway', async () => {
    await cluster.pause('node3');
    await cluster.kill('node1,node2,redis');
    await cluster.cleanup(long);
    const redis = new Redis(cluster.redisUrl ?? expect.unreachable());
    onTestFinished(() => redis.disconnect());
    expect(await redis.ping()).toBe('PONG');
  });

  test('starts the servers of the user', async () => {
    const server = "require('net').createServer().listen(process.argv[1], '127.0.0.1')";
    await using own = await startCluster({ nodes: 2, command: ['node', '-e', server, '{port}'] });
    await own.split('node1');
    await own.kill('node2');
    await expect(own.cleanup(long)).rejects.toThrow('has had no effect');
    expect(await own.status()).toMatchObject({
      nodes: [{ state: 'up' }, { state: 'up' }],
      faults: [],
    });
  });
});

test('faults are listed, and cleanup rejects if a response was never lost', async () => {
  await cluster.split('node1');
  const lost = await cluster.loseResponse({ key: 'a' });
  await cluster.clients('slow', 'node2', { times: 2 });
  await cluster.clients('slow', 'node3', { times: 3 });
  expect((await shownStatus()).faults).toMatchObject([
    { kind: 'partition' },
    { kind: 'lose' },
    { first: 2 },
    { first: 3 },
  ]);
  await cluster.heal();
  await cluster.loseResponse({ key: 'a' });
  expect(lost.count).toBe(0);
  await expect(cluster.cleanup(long)).rejects.toThrow('no operation has matched');
});
