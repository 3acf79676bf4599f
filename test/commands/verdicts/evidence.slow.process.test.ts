// What a verdict says about its run, its faults and its nodes, and which calls a test's cluster checks.

import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../lab.ts';

const program = new URL('register-node.cjs', import.meta.url).pathname;
const patient = { timeoutMs: 60_000 };

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

async function dsys(words: string, ...rest: string[]) {
  const { code, stdout } = await lab.run([...words.split(' '), '--json', ...rest]);
  return { code, ...JSON.parse(stdout) };
}

const tested = (flags: string, bug = 'none') =>
  dsys(`test lin-kv --nodes 3 --seed 1 --start-timeout 60s ${flags}`, '--', 'node', program, bug);

describe('dsys test', () => {
  test.each(['--settle 3s', '--simulate --seeds 3 --faults none'])(
    'one node that goes silent is named, with %s',
    async (flags) => {
      const result = await tested(`--duration 2s ${flags}`, 'goes-silent');
      expect(result).toMatchObject({ code: 2, verdict: 'unknown' });
      expect(result.evidence.answered).toBeLessThan(result.evidence.operations);
      // On a busy machine, no request may have succeeded before.
      expect(result.why).toMatch(/n2.* did not respond in|no \w+ succeeded/);
    },
  );

  test('a cas that denies an existing key is a violation', async () => {
    const flags = '--simulate --seeds 3 --duration 3s --faults none';
    expect(await tested(flags)).toMatchObject({ verdict: 'valid' });
    const result = await tested(flags, 'denies-key');
    expect(result).toMatchObject({ verdict: 'invalid', why: expect.stringContaining('null') });
  });

  test('nodes that never talk to each other survive a split, with a warning that check repeats', async () => {
    const result = await tested('--duration 2s --faults split --timeout 60s --settle 60s');
    const evidence = {
      run: result.run,
      faults: { requested: ['partition'], effective: {} },
      warnings: [expect.stringMatching(/^the nodes never sent each other a message/)],
    };
    expect(result.faults.partition).toBeGreaterThan(0);
    expect(result.evidence).toEqual(expect.objectContaining(evidence));
    expect((await dsys('check')).evidence).toEqual(result.evidence);
  });

  test.each(['--settle 60s', '--simulate --seeds 1'])(
    'nodes that talk, but not during a split, have no verdict: %s',
    async (mode) => {
      const result = await tested(`--duration 1s --faults split --timeout 60s ${mode}`, 'greets');
      const why = expect.stringMatching(/^these faults never took effect.*: split;/);
      expect(result).toMatchObject({ code: 2, verdict: 'unknown', why });
    },
  );

  test('a request that a fault has dropped has certainly failed', async () => {
    const { evidence } = await tested('--simulate --seeds 10 --faults clients');
    const reasons = evidence.omitted.map(({ reason }: { reason: string }) => reason);
    expect(reasons).toEqual(['failed without effect']);
  });

  test.each(['partition', 'slow', 'flaky', 'dup', 'reorder', 'clients'])(
    'the fault %s counts when it changes a message',
    async (kind) => {
      const raft = new URL('../../../templates/samples/raft.mjs', import.meta.url).pathname;
      const flags = `--simulate --seed 1 --seeds 2 --nodes 3 --duration 3s --faults ${kind}`;
      const { evidence } = await dsys(`test lin-kv ${flags}`, '--', 'node', raft);
      expect(Object.keys(evidence.faults.effective)).toEqual([kind]);
    },
  );
});

test('check takes a test of a program only if it is newer than the cluster, and none is named', async () => {
  const first = await tested('--simulate --duration 1s --faults none');
  expect(await dsys('check')).toMatchObject({ code: 0, run: first.run });
  await lab.up('--nodes', '1');
  const { error } = await dsys('check');
  expect(error).toMatchObject({ code: 'run-not-found', hint: expect.stringContaining(first.run) });
  const second = await tested('--simulate --duration 1s --faults none');
  expect(await dsys('check')).toMatchObject({ run: second.run });
  expect((await lab.shell('DSYS_CLUSTER=lab dsys check')).code).toBe(4);
  await lab.shell('dsys record on && dsys put a 1 --timeout 60s');
  expect(await dsys('check')).toMatchObject({ code: 2, recording: true, operations: 1 });
  // The end of a recording reads the written keys back.
  await lab.succeed(['record', 'off']);
  expect(await dsys('check')).toMatchObject({ code: 0, operations: 2 });
});

test('a workload whose node stays silent is not valid', async () => {
  await lab.up();
  await lab.run(['pause', 'node3']);
  const result = await dsys('workload register --duration 3s');
  expect(result).toMatchObject({ code: 2, replicas: { verdict: 'unsettled' } });
  expect(await dsys('check')).toMatchObject({
    code: 2,
    why: expect.stringMatching(/^node3 did not respond|^no \w+ succeeded/),
  });
});

test('a workload ends with a read of each key, and is not valid if a node has crashed', async () => {
  await lab.up();
  const { nodes } = await dsys('status');
  process.kill(nodes[2].pid, 'SIGKILL');
  await expect.poll(async () => (await dsys('status')).nodes[2].state).toBe('crashed');
  await lab.succeed(['put', 'a', '1', '--timeout', '60s']);
  const { code, why, history } = await dsys('workload register --duration 3s --rate 50');
  expect([code, why]).toEqual([2, expect.stringMatching(/^node3 crashed/)]);
  const lines = readFileSync(history, 'utf8').trim().split('\n');
  expect(lines.slice(-4).map((line) => JSON.parse(line))).toMatchObject(
    [0, 1, 2, 3].map((at) => ({ f: 'read', key: `1-register/0.${at}` })),
  );
});

test('a scenario that only injects faults has no verdict', async () => {
  const path = join(lab.home, 'faults.yaml');
  writeFileSync(path, 'name: faults\nsteps: [{ pause: node1 }, { resume: node1 }]\n');
  expect(await dsys('play --fresh', path)).toMatchObject({
    code: 2,
    passed: false,
    verdict: 'unknown',
    evidence: { checked: 0, faults: { effective: { pause: 1 } } },
  });
});

test('a scenario whose split has no link to cut has no verdict', async () => {
  const path = join(lab.home, 'split.yaml');
  writeFileSync(
    path,
    'name: split\nnodes: 1\nsteps: [{ isolate: node1 }, { put: a, value: 1, within: 60s }]\n',
  );
  const why = expect.stringContaining('never took effect');
  expect(await dsys('play --fresh', path)).toMatchObject({ code: 2, verdict: 'unknown', why });
});

test('the check of a scenario reads the written keys back', async () => {
  const path = join(lab.home, 'unread.yaml');
  const steps =
    '{ get: a }, { put: a, value: 100, within: 60s }, corrupt: all, check: linearizable';
  writeFileSync(path, `steps: [${steps}]`);
  expect(await dsys('play --fresh', path)).toMatchObject({ code: 1 });
});

const notReadBack = expect.stringMatching(/"b" could not be read back.*start the nodes/);

test('a scenario has no verdict if its check cannot read a key back', async () => {
  const path = join(lab.home, 'unreadable.yaml');
  const steps = '{ put: a, within: 60s }, { get: a }, { put: b }, kill: all, check: linearizable';
  writeFileSync(path, `name: unreadable\nnodes: 1\nsteps: [${steps}]`);
  expect(await dsys('play --fresh', path)).toMatchObject({
    code: 2,
    error: { message: notReadBack },
  });
});

describe('cluster.check()', () => {
  test('and record off have no verdict if a key cannot be read back', async () => {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    const db = await cluster.connect();
    await db.put('a', '1', patient);
    await db.get('a', patient);
    await db.put('b', '1', patient);
    await cluster.kill('node1');
    await expect(cluster.check({ simulateMs: 0 })).rejects.toMatchObject({
      message: notReadBack,
      details: { verdict: 'unknown' },
    });
    await lab.jsonIn(cluster.home, ['record', 'off']);
    const { code, json } = await lab.jsonIn(cluster.home, ['check']);
    expect([code, json.value]).toMatchObject([2, { why: notReadBack }]);
    await cluster.start('node1');
    await cluster.check();
  });

  test('reads back a key that was read only before its last write', async () => {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    const db = await cluster.connect();
    await db.get('a', patient);
    await db.put('a', '100', patient);
    await lab.jsonIn(cluster.home, ['corrupt', 'node1']);
    await expect(cluster.check({ simulateMs: 0 })).rejects.toMatchObject({
      details: { verdict: 'invalid' },
    });
  });

  test('reads back the oldest of many keys too', async () => {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    const db = await cluster.connect();
    await db.put('oldest', '100', patient);
    // A node that lies changes only letters and digits, so it returns these values as they are.
    await Promise.all(Array.from({ length: 1100 }, (_, at) => db.put(`k${at}`, '-', patient)));
    await lab.jsonIn(cluster.home, ['corrupt', 'node1']);
    await expect(cluster.check({ simulateMs: 0 })).rejects.toMatchObject({
      message: expect.stringContaining('oldest'),
      details: { verdict: 'invalid' },
    });
  });

  test('has no verdict if a fault has met nothing', async () => {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    await (await cluster.connect()).incr('n', 1, patient);
    await lab.jsonIn(cluster.home, ['isolate', 'node1']);
    await expect(cluster.check()).rejects.toThrow(/no verdict: these faults never took effect/);
    await expect(cluster.stop()).rejects.toThrow(/no link/);
  });

  test('checks TTLs, increments without a response, and transactions', async () => {
    await using cluster = await startCluster({ timeoutMs: 200_000 });
    const db = await cluster.connect();
    await db.put('session', 'x', { ttlMs: 3_600_000, ...patient });
    await cluster.advance('2h', patient);
    expect((await db.get('session', patient)).found).toBe(false);
    await db.incr('n', 1, patient);
    const lost = await cluster.loseResponse({ operation: 'incr' });
    await expect(db.incr('n', 1, { timeoutMs: 5000 })).rejects.toMatchObject({
      outcome: 'unknown',
    });
    await eventually(() => lost.count > 0);
    await db.transaction((tx) => Promise.all([tx.incr('n', -1), tx.incr('m', 1)]), patient);
    const { excluded, evidence } = await cluster.check();
    expect(excluded).toEqual([]);
    expect(evidence).toMatchObject({ operations: 7, answered: 6, checked: 6 });
    expect(evidence.faults?.effective).toEqual({ lose: 1 });
  });

  test('knows the writes of commands, of Redis clients, and of a process that was killed', async () => {
    await using cluster = await startCluster({ nodes: 1, redis: true, timeoutMs: 200_000 });
    const db = await cluster.connect();
    const redis = new Redis(cluster.redisUrl ?? '');
    await lab.jsonIn(cluster.home, ['put', 'a', 'from a command', '--timeout', '60s']);
    await redis.multi().incr('b').rpush('c', 'x').set('d', '1', 'EX', 3600).exec();
    redis.disconnect();
    await cluster.loseResponse({ key: 'e' });
    const entry = new URL('../../../bin/dsys.js', import.meta.url).pathname;
    const env = { DSYS_HOME: cluster.home };
    const child = execa('node', [entry, 'put', 'e', 'x', '--timeout', '200s'], {
      env,
      reject: false,
    });
    await eventually(async () => (await db.get('e', patient)).found);
    child.kill('SIGKILL');
    await once(child.nodeChildProcess, 'close');
    for (const key of ['a', 'b', 'c', 'd']) expect((await db.get(key, patient)).found).toBe(true);
    expect(await cluster.check()).toMatchObject({ excluded: [], evidence: { warnings: [] } });
  });

  test('begins anew after a reset, and a recording beside the test does not end it', async () => {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    const db = await cluster.connect();
    await db.put('a', '1', patient);
    await cluster.reset();
    await expect(cluster.check()).rejects.toThrow(/^nothing was checked/);
    await db.get('a', patient);
    await lab.jsonIn(cluster.home, ['record', 'off']);
    await db.put('a', '2', patient);
    expect((await cluster.check()).operations).toBe(3);
  });

  test('knows what a program has written during a reset', async () => {
    await using cluster = await startCluster({ nodes: 1, timeoutMs: 200_000 });
    const db = await cluster.connect();
    let jobs = 0;
    let isReset = false;
    const writer = (async () => {
      while (!isReset) await db.put(`job${jobs++}`, 'x', patient);
    })();
    await eventually(() => jobs > 20);
    await cluster.reset();
    isReset = true;
    await writer;
    for (let job = 0; job < jobs; job++) await db.get(`job${job}`, patient);
    expect((await cluster.check()).evidence.checked).toBeGreaterThanOrEqual(jobs);
  });

  test('leaves out what a replica has kept from before the reset', async () => {
    await using cluster = await startCluster({ timeoutMs: 200_000 });
    const db = await cluster.connect();
    await db.put('a', 'old', { consistency: 'all', ...patient });
    const stale = { consistency: 'one', via: 'node3', ...patient } as const;
    await eventually(async () => (await db.get('a', stale)).found);
    await cluster.split(['node3']);
    await cluster.reset();
    expect((await db.get('a', stale)).text).toBe('old');
    await db.get('a', patient);
    const { evidence } = await cluster.check();
    expect(evidence).toMatchObject({ operations: 2, checked: 1, omitted: [{ operations: 1 }] });
  });
});
