// Tests zones with latencies, labels as targets, and changes of several nodes, with real processes.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;
const latency = 'us-eu=20ms,us-ap=30ms,eu-ap=40ms';

beforeAll(async () => {
  lab = await Lab.open();
  expect(
    (await lab.up('--zones', 'us,eu,ap', '--latency', latency, '--partitions', '18')).code,
  ).toBe(0);
});
afterAll(() => lab.close());

async function readNodes() {
  return (await lab.json(['status'])).json.at('nodes') as {
    name: string;
    zone: string;
    leads: number;
  }[];
}

async function readPlacement() {
  const partitions = (await lab.json(['status'])).json.at('consensus', 'partitions') as {
    desired: string[];
  }[];
  return partitions.map(({ desired }) => desired.toSorted());
}

/** A busy machine can only make it longer. */
async function fastestPutMs(via: string): Promise<number> {
  await using db = await connect({ cluster: 'lab', home: lab.home });
  const times: number[] = [];
  for (const key of 'abcde') {
    const startedAt = performance.now();
    await db.put(key, 'x', { via, timeoutMs: 60_000 });
    times.push(performance.now() - startedAt);
  }
  return Math.min(...times);
}

describe('latencies', () => {
  it('are no fault, and outlast heal and a restart', async () => {
    await lab.succeed(['slow', 'zone=us', 'zone=eu', '10ms']);
    await lab.succeed(['heal']);
    await lab.succeed(['down']);
    await lab.succeed(['up', '--latency', latency]);
    expect(await fastestPutMs('zone=us')).toBeGreaterThanOrEqual(40);
    await eventually(async () => (await lab.json(['status'])).json.at('health') === 'healthy');
    expect((await lab.run(['status'])).stdout).toContain(
      'ZONES  latency us-eu=20ms us-ap=30ms eu-ap=40ms',
    );
  });

  it.each([
    [['up', '--latency', '40ms'], 'already exists with latency'],
    [['up', '--name', 'other', '--zones', 'a,b', '--latency', '1s'], 'would time out'],
    [['up', '--name', 'other', '--latency', '40ms'], '--zones'],
    [['join', '--label', 'zone=mars'], 'without a latency for us-mars'],
    [['join', 'node', '4'], 'would add 2 nodes'],
    [['join', 'a', 'A'], 'named twice'],
    [['join', 'a', '--count', '2'], '--count is 2'],
    [['kill', 'zone=mars'], 'use one of zone=us, zone=eu, zone=ap'],
    [['slow', 'us', 'eu', '80ms'], 'did you mean zone=us?'],
    [['leave', 'node1,node2'], '1 node would remain'],
  ])('%j is refused', async (words, text) => {
    const { code, stderr } = await lab.run(words);
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(text)]);
    expect(await readNodes()).toHaveLength(3);
  });
});

describe('three nodes', () => {
  it('join the smallest zones in one change, which continues after an interruption', async () => {
    const epoch = Number((await lab.json(['status'])).json.at('cluster', 'epoch'));
    // Without snapshots the new nodes get no replicas, so the first command cannot end.
    await lab.succeed(['drop', 'all', '--kind', 'install-snapshot', '--duration', '1h']);
    const first = lab.start(['join', '--count', '3']);
    await eventually(() => lab.pids().length === 6);
    first.kill('SIGINT');
    expect((await first).exitCode).toBe(130);
    await lab.succeed(['heal']);
    const { json } = await lab.json(['join', '--count', '3']);
    expect(json.value).toMatchObject({
      moved: 27,
      epoch: epoch + 1,
      nodes: [{ node: 'node4', zone: 'us' }, { zone: 'eu' }, { zone: 'ap' }],
    });
    expect(await fastestPutMs('node5')).toBeGreaterThanOrEqual(40);
  });

  it('share the leaderships when that is configured', async () => {
    expect((await lab.succeed(['configure', '--leaders', 'spread'])).stdout).toContain(
      'leaders spread',
    );
    await eventually(async () => (await readNodes()).every(({ leads }) => leads === 3));
  });

  it('keep their replicas when one is replaced', async () => {
    const before = await readPlacement();
    await lab.succeed(['kill', 'node5']);
    expect((await lab.json(['replace', 'node5'])).json.value).toMatchObject({
      zone: 'eu',
      moved: 9,
    });
    expect(await readPlacement()).toEqual(before);
  });

  it('can lose a zone', async () => {
    expect((await lab.succeed(['kill', 'zone=us', '-q'])).stdout).toBe('node1\nnode4\n');
    await lab.succeed(['get', 'a', '--via', 'zone=eu', '--timeout', '1m']);
    expect((await lab.run(['get', 'a', '--via', 'zone=us'])).stderr).toContain(
      'all nodes with zone=us failed',
    );
    await lab.succeed(['start', 'zone=us']);
    await lab.succeed(['wait', '--for', 'converged', '--timeout', '2m']);
  });

  it('do not lose a second node when `leave one` is repeated', async () => {
    await lab.succeed(['join', 'extra']);
    {
      await using db = await connect({ cluster: 'lab', home: lab.home });
      await db.leave('extra', { timeoutMs: 60_000 });
    }
    await eventually(() => lab.pids().length === 6);
    const { code, stderr } = await lab.run(['leave', 'one']);
    expect([code, stderr]).toEqual([5, expect.stringContaining('finish it: dsys leave extra')]);
    await lab.succeed(['restart', 'zone=us']);
    await lab.succeed(['leave', 'extra']);
    await lab.succeed(['wait', '--for', 'converged', '--timeout', '2m']);
  });

  it('leave in one change', async () => {
    const epoch = Number((await lab.json(['status'])).json.at('cluster', 'epoch'));
    const { json } = await lab.json(['leave', 'node1,node2', '6']);
    expect(json.value).toMatchObject({
      epoch: epoch + 1,
      nodes: [{ node: 'node1' }, { node: 'node2' }, { node: 'node6' }],
    });
    expect((await readNodes()).map(({ zone }) => zone).sort()).toEqual(['ap', 'eu', 'us']);
    expect(
      (await lab.succeed(['get', 'e', '--consistency', 'all', '--timeout', '1m'])).stdout,
    ).toBe('x');
  });

  it('keep their latencies in a snapshot', async () => {
    await lab.succeed(['snapshot', 'save', 'kept']);
    await lab.succeed(['down']);
    await lab.succeed(['snapshot', 'restore', 'kept', '--yes']);
    expect((await lab.json(['status'])).json.at('cluster', 'latencies')).toContainEqual({
      zones: ['us', 'eu'],
      ms: 20,
    });
  });
});
