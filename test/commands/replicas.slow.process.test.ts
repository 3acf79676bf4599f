// `dsys get --replicas` on real clusters, and the replicas in the timeline of a cluster.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { readCluster } from '../../src/cluster/cluster.ts';
import type { ReplicaReport } from '../../src/cluster/status/replicas.ts';
import { connect, type Db } from '../../src/database/client/connect.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { pastEventsOf, pastWithReplicasOf } from '../../src/harness/inspection/timelines.ts';
import { clusterStateAt } from '../../src/timeline/cluster-state.ts';
import { parseEvents } from '../../src/timeline/event.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;
let db: Db;

async function replicasOf(key: string, ...flags: string[]): Promise<readonly ReplicaReport[]> {
  const { code, json } = await lab.json(['get', key, '--replicas', ...flags]);
  expect([code, json.at('schema')]).toEqual([0, 1]);
  return json.at('replicas') as ReplicaReport[];
}

async function replicaOn(node: string, key: string) {
  const found = (await replicasOf(key)).find((each) => each.node === node);
  return found?.responded ? found : null;
}

const valuesOf = async (key: string) => (await replicasOf(key)).map(({ value }) => value);
const put = (...words: string[]) => lab.succeed(['put', ...words, '--timeout', '1m']);
const settle = () => lab.succeed(['wait', '--for', 'converged', '--timeout', '3m']);
const cluster = () => readCluster(clusterPaths('lab', lab.home));

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3', '--name', 'lab')).code).toBe(0);
  db = await connect({ home: lab.home, cluster: 'lab' });
});

afterAll(async () => {
  await db.close();
  await lab.close();
});

describe('dsys get --replicas', () => {
  it('shows an uncommitted entry, which the next leader overwrites (§5.3)', async () => {
    let leader = '';
    // A leader that has noticed the split adds no entry. Then the attempt is repeated.
    await eventually(async () => {
      await lab.succeed(['heal']);
      await settle();
      await put('balance', '100', '--consistency', 'all');
      ({ via: leader } = await db.get('balance', { timeoutMs: 60_000 }));
      await lab.succeed(['isolate', leader]);
      await expect(db.put('balance', '70', { via: leader, timeoutMs: 500 })).rejects.toThrow();
      return (await replicaOn(leader, 'balance'))?.log?.at(-1)?.value === '70';
    });
    const others = ['node1', 'node2', 'node3'].filter((node) => node !== leader);
    await put('balance', '40', '--via', String(others[0]));
    const during = await replicaOn(leader, 'balance');
    const lost = during?.log?.find(({ value }) => value === '70');
    expect(during?.value).toBe('100');
    expect(lost?.index).toBeGreaterThan(Number(during?.commitIndex));
    for (const node of others)
      await eventually(async () => (await replicaOn(node, 'balance'))?.value === '40');
    const { stdout } = await lab.succeed(['get', 'balance', '--replicas']);
    expect(stdout).toMatch(
      new RegExp(
        `log on ${leader}:[^:]* ${lost?.index} +${lost?.term} +uncommitted +put balance 70`,
      ),
    );

    await lab.succeed(['heal']);
    await eventually(async () => (await replicaOn(leader, 'balance'))?.value === '40');
    const after = await replicaOn(leader, 'balance');
    const replaced = after?.log?.find(({ index }) => index === lost?.index);
    expect(replaced?.term).toBeGreaterThan(Number(lost?.term));
    expect(after?.commitIndex).toBeGreaterThanOrEqual(Number(lost?.index));
    expect(after?.log?.map(({ value }) => value)).not.toContain('70');
  });

  it('shows a write at one until it is merged', async () => {
    await lab.succeed(['isolate', 'node3']);
    await put('cart', 'milk', '--via', 'node3', '--consistency', 'one');
    expect(await valuesOf('cart')).toEqual([null, null, 'milk']);
    expect(await replicaOn('node3', 'cart')).toMatchObject({
      version: { index: 0 },
      unmerged: [{ what: 'put', value: 'milk' }],
    });
    const { stdout } = await lab.succeed(['get', 'cart', '--replicas']);
    expect(stdout).toContain('Unmerged writes on node3: put milk');
    await lab.succeed(['heal']);
    await settle();
    for (const replica of await replicasOf('cart'))
      expect(replica).toMatchObject({ value: 'milk', unmerged: [] });
  });

  it('does not count as converged while a write at one is unmerged', async () => {
    await lab.succeed(['drop', '--kind', 'propose-merge', 'all']);
    // A leader merges its own writes without a message, so every node gets one.
    for (const node of ['node1', 'node2', 'node3'])
      await put('basket', node, '--via', node, '--consistency', 'one');
    await eventually(async () => {
      const { code, stderr } = await lab.run(['wait', '--for', 'converged', '--timeout', '3s']);
      expect(code).toBe(3);
      return /at one (is|are) not merged/.test(stderr);
    });
    await lab.succeed(['heal']);
    await settle();
    expect(new Set(await valuesOf('basket')).size).toBe(1);
  });

  it('lists replicas that are paused or killed, also if no node runs', async () => {
    await put('seat', 'Ann', '--consistency', 'all');
    await lab.succeed(['pause', 'node2']);
    await lab.succeed(['kill', 'node3']);
    // With this timeout, the test would not end if the command waited for them.
    expect(await replicasOf('seat', '--timeout', '1h')).toMatchObject([
      { node: 'node1', responded: true, value: 'Ann' },
      { node: 'node2', responded: false, state: 'paused', value: null },
      { node: 'node3', responded: false, state: 'killed', value: null },
    ]);
    await lab.succeed(['kill', 'node1', 'node2']);
    expect((await replicasOf('seat')).map(({ state }) => state)).toEqual(Array(3).fill('killed'));
    await lab.succeed(['start', 'all']);
    await settle();
  });

  it('keeps control characters and a megabyte out of the terminal, but not out of JSON', async () => {
    const key = `<b>\u001b[2J\n${'k'.repeat(4000)}`;
    const value = `\u001b]0;x\u0007\u202e<script>${'é'.repeat(500_000)}`;
    const patient = { consistency: 'all', timeoutMs: 60_000 } as const;
    await db.put(key, Uint8Array.of(0xff, 0), patient);
    await db.put(key, value, patient);
    const { stdout } = await lab.succeed(['get', key, '--replicas']);
    const lines = stdout.split('\n');
    expect(lines.filter((line) => line.length > 80 || /[\p{Cc}\u202e]/u.test(line))).toEqual([]);
    expect(stdout).toContain('<b>\\u001b[2J\\nkkk');
    expect(stdout).toContain('(1,000,017 bytes)');
    expect(await valuesOf(key)).toEqual([value, value, value]);
    expect(
      (await replicaOn('node1', key))?.log?.filter((entry) => entry.key === key),
    ).toMatchObject([
      { value: '/wA=', encoding: 'base64' },
      { value: value.slice(0, 38), truncated: true, bytes: 1_000_017 },
    ]);
  });

  it('refuses flags that select one replica, and an empty key', async () => {
    for (const words of [
      ['x', '--via', 'node1'],
      ['x', '--consistency', 'one'],
    ])
      expect((await lab.json(['get', ...words, '--replicas'])).json.at('error', 'code')).toBe(
        'usage',
      );
    const { json } = await lab.json(['get', '', '--replicas']);
    expect(json.at('error', 'code')).toBe('invalid-argument');
  });
});

describe('the timeline of a cluster', () => {
  it('has values only for whoever asks for replicas, and the asking leaves no trace', async () => {
    await put('password', 'swordfish', '--consistency', 'all');
    const watched = await pastWithReplicasOf(cluster());
    expect(watched).toContainEqual(
      expect.objectContaining({
        kind: 'replica',
        state: expect.objectContaining({ value: 'swordfish' }),
      }),
    );
    const unwatched = JSON.stringify(await pastEventsOf(cluster()));
    expect(unwatched).toContain('"password"');
    expect(unwatched).not.toMatch(/swordfish|"replica"/);
  });

  it('begins with running nodes as up, even if they respond slowly', async () => {
    await lab.succeed(['clients', 'slow', 'all', '300ms']);
    const events = await pastEventsOf(cluster());
    await lab.succeed(['heal']);
    const { sortedNodes } = clusterStateAt(events, Number.POSITIVE_INFINITY);
    expect(sortedNodes.map(({ condition }) => condition)).toEqual(['up', 'up', 'up']);
  });

  it('is recorded from the state at the start of a run, without earlier events or keys', async () => {
    await lab.succeed(['workload', 'register', '--duration', '5s']);
    const file = join(cluster().paths.root, 'runs', '1-register', 'timeline.jsonl');
    const events = parseEvents(readFileSync(file, 'utf8'));
    const conditions = events.filter((event) => event.kind === 'condition');
    expect(conditions.slice(0, 3)).toMatchObject(
      Array(3).fill({ condition: 'up', isInitial: true }),
    );
    const keys = events.flatMap((event) => (event.kind === 'replica' ? event.key : []));
    expect(new Set(keys.map((key) => key.split('/')[0]))).toEqual(new Set(['1-register']));
  });
});

it('the nodes of a PBFT cluster show their values and views, without a log', async () => {
  const other = await Lab.open();
  onTestFinished(() => other.close());
  expect((await other.up('--consensus', 'pbft')).code).toBe(0);
  await other.succeed(['kill', 'node4']);
  await other.succeed(['put', 'balance', '100', '--timeout', '1m']);
  const replicas = async () =>
    (await other.json(['get', 'balance', '--replicas'])).json.at('replicas');
  await expect
    .poll(replicas, { timeout: 60_000 })
    .toMatchObject([...Array(3).fill({ value: '100', log: null }), { state: 'killed' }]);
  expect((await other.succeed(['get', 'balance', '--replicas'])).stdout).toMatch(/VIEW.*primary/s);
});
