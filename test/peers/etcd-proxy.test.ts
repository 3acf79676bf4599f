// A real etcd behind the proxy: as a foreign program of `dsys run`, and as a cluster that was stored before
// there was a proxy. Needs `etcd` on PATH.

import { once } from 'node:events';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { createCluster } from '../../src/cluster/lifecycle/create.ts';
import { etcdCommand } from '../../src/cluster/processes/etcd-program.ts';
import { spawnNode } from '../../src/cluster/processes/node-process.ts';
import { connect } from '../../src/database/client/connect.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { startCluster } from '../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../commands/lab.ts';
import { RawClient } from '../redis/raw-client.ts';

const etcd = `etcd --name {node} --data-dir {dir} --initial-cluster {member-urls}
  --listen-client-urls http://127.0.0.1:{port} --advertise-client-urls http://{address}
  --listen-peer-urls http://127.0.0.1:{peer-port} --initial-advertise-peer-urls http://{peer-address}`;

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

async function dsys(line: string): Promise<string> {
  const ran = await lab.run(line.split(/\s+/));
  expect(ran, ran.stderr).toMatchObject({ code: 0 });
  return ran.stdout;
}

/** Repeats work that an election can make fail. */
function patiently<Result>(work: () => Promise<Result>): Promise<Result> {
  return vi.waitFor(work, 200_000);
}

/** The sum of one of the server's own metrics, over the lines that contain `label`. */
async function metric(address: string, name: string, label = ''): Promise<number> {
  const lines = (await (await fetch(`http://${address}/metrics`)).text()).split('\n');
  const found = lines.filter((line) => line.startsWith(name) && line.includes(label));
  return found.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

test('etcd as a foreign program is split, slowed and killed, and checked valid', async () => {
  const flags = ['--json', '--timeout', '200s', '--ready', 'GET /health'];
  const running = lab.start(['run', ...flags, '--', ...etcd.split(/\s+/)]);
  onTestFinished(() => void running.kill('SIGKILL'));
  const { nodes } = JSON.parse(String(await once(running.stdout, 'data')));
  const [first, second, third] = nodes.map(({ address }: { address: string }) => address);
  await patiently(() => dsys(`attach judged etcd://${first},${second},${third}`));
  await dsys('record on --name judged');
  await dsys('use servers');
  await using db = await connect({ cluster: 'judged', home: lab.home });
  let writes = 0;
  let isOver = false;
  onTestFinished(() => {
    isOver = true;
  });
  const write = (via: string) => db.put('a', String(++writes), { via, timeoutMs: 3000 });
  const readers = ['node1', 'node2', 'node3'].map((via) =>
    eventually(async () => {
      await Promise.allSettled([db.get('a', { via, timeoutMs: 1000 })]);
      return isOver;
    }),
  );
  await patiently(() => write('node1'));

  await dsys('split node1');
  await patiently(() => write('node2'));
  await expect(write('node1')).rejects.toThrow();
  await eventually(async () => (await metric(first, 'etcd_server_has_leader')) === 0);
  await dsys('heal');
  await patiently(() => write('node1'));

  await dsys('slow node1 100ms');
  const writeMs = await patiently(async () => {
    const startedAt = performance.now();
    await write('node1');
    return performance.now() - startedAt;
  });
  // There and back. A busy machine can only make it longer.
  expect(writeMs).toBeGreaterThanOrEqual(200);

  await dsys('kill node3');
  await expect(write('node3')).rejects.toThrow();
  await patiently(() => write('node2'));
  await dsys('heal');
  await dsys('start node3 --timeout 200s');
  await patiently(() => write('node3'));

  isOver = true;
  await Promise.all(readers);
  await db.close();
  expect(await dsys('record off --name judged')).toMatch(/^recorded \d{2,} operations/);
  expect(await dsys('check --name judged')).toMatch(/^VALID/);
  running.kill('SIGKILL');
  await eventually(() => lab.pids().length === 0);
});

test('no message crosses a cut in either direction, by the counters of etcd itself', async () => {
  expect(await lab.up('--engine', 'etcd')).toMatchObject({ code: 0 });
  const { json } = await lab.json(['status']);
  const [first = '', ...others] = json.at('cluster', 'endpoints') as string[];
  const page = await (await fetch(`http://${first}/metrics`)).text();
  const [, id] = /server_id="(\w+)"/.exec(page) ?? [];
  const bytes = 'etcd_network_peer_received_bytes_total';
  const crossed = async () => {
    const received = await Promise.all(others.map((other) => metric(other, bytes, `"${id}"`)));
    return { inward: await metric(first, bytes), outward: received.reduce((a, b) => a + b) };
  };

  await dsys('split node1');
  await patiently(() => dsys('put a 1 --via node2'));
  await eventually(async () => (await metric(first, 'etcd_server_has_leader')) === 0);
  await patiently(() => dsys('put a 2 --via node3'));
  const before = await crossed();
  // Long enough for node1 to campaign, and for both sides to give up their connections and dial again.
  expect((await lab.run('put b 1 --via node1 --timeout 6s'.split(' '))).code).not.toBe(0);
  // Another key: a write of `a` that has timed out may still be applied after the cut.
  await patiently(() => dsys('put c 3 --via node2'));
  expect(await crossed()).toEqual(before);
  await patiently(async () => expect(await dsys('status')).toMatch(/degraded: node1 is cut off/));

  await dsys('heal');
  expect(await patiently(() => dsys('get c --via node1'))).toBe('3');
  const after = await crossed();
  expect(after.inward).toBeGreaterThan(before.inward);
  expect(after.outward).toBeGreaterThan(before.outward);
});

test('the health says that writes fail if the first server takes them, but cannot pass them on', async () => {
  expect(await lab.up('--engine', 'etcd')).toMatchObject({ code: 0 });
  await dsys('split node1 --one-way');
  await patiently(() => dsys('put a 1 --via node2'));
  await patiently(async () => expect((await lab.run(['put', 'b', '1'])).code).toBe(2));
  expect((await lab.json(['status'])).json.at('health')).toBe('unavailable');
});

test('a workload with splits is checked valid', async () => {
  expect(await lab.up('--engine', 'etcd')).toMatchObject({ code: 0 });
  const run = ['workload', 'register', '--faults', 'partition', '--duration', '5s'];
  const { code, json } = await lab.json(run);
  expect([code, json.at('faults')]).toEqual([0, { partition: expect.any(Number) }]);
  expect((await lab.run(['check'])).stdout).toMatch(/^VALID/);
});

test('a cluster that was started without a proxy gets one at its next start', async () => {
  const cluster = await createCluster({
    paths: clusterPaths('lab', lab.home),
    basePort: lab.basePort,
    engine: 'etcd',
    seed: '1',
    nodes: 3,
    replication: 3,
    partitions: 1,
    deadNodeTimeoutMs: 600_000,
    leaders: 'together',
    zones: [],
  });
  for (const node of cluster.nodes)
    await spawnNode(cluster.paths, node, etcdCommand(cluster, node));
  await patiently(() => dsys('put a old'));
  await dsys('kill all');
  await dsys('up --timeout 200s');
  await dsys('clients refuse node1');
  expect((await lab.run(['get', 'a', '--via', 'node1'])).code).not.toBe(0);
  expect(await patiently(() => dsys('get a --via node2'))).toBe('old');
  await dsys('kill all');
  expect(lab.commands()).toEqual([]);
});

test('a rule loses one call of an etcd client, while its watch and other calls go on', async () => {
  await using cluster = await startCluster({ engine: 'etcd', nodes: 1, redis: true });
  const db = await cluster.connect();
  await db.put('order:0', 'old');
  const answers = await cluster.loseResponse({ target: 'all', operation: 'put', key: 'order:*' });
  await cluster.loseResponse({ target: 'all', operation: 'del', before: true });
  await patiently(() => db.put('other', '1'));
  await expect(db.put('order:0', 'new', { ifVersion: 0 })).rejects.toMatchObject({
    outcome: 'failed',
  });
  expect(answers.count).toBe(0);
  await expect(db.put('order:1', 'book')).rejects.toMatchObject({ outcome: 'unknown' });
  await expect(db.del('order:1')).rejects.toMatchObject({ outcome: 'unknown' });
  expect((await db.get('order:1')).text).toBe('book');
  const changes = db.watch({ prefix: 'order:' });
  await changes.ready;
  await db.put('order:2', 'pen');
  for await (const { key } of changes) if (key === 'order:2') break;
  expect((await fetch(`http://${cluster.addresses[0]}/health`)).ok).toBe(true);
  using redis = new RawClient(Number(new URL(cluster.redisUrl ?? '').port));
  expect(await redis.call('rpush list a b')).toBe(':2\r\n');
});
