// Tests the health, labels and times that `dsys status` and the library report for real nodes.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { readCluster } from '../../src/cluster/cluster.ts';
import { isNewcomer } from '../../src/cluster/status/member-history.ts';
import type { ClusterReport } from '../../src/cluster/status/report.ts';
import { connect } from '../../src/database/client/connect.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { Lab } from './lab.ts';

let lab: Lab;
const succeed = async (command: string) =>
  expect(await lab.run(command.split(' '))).toMatchObject({ code: 0 });
const status = async () => (await lab.json(['status'])).json.value as ClusterReport;
const patient = { timeout: 60_000 };

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--partitions', '4', '--label', 'role=a,b')).code).toBe(0);
});
afterAll(() => lab.close());

it('labels survive a replacement and a restart', async () => {
  await succeed('join --label role=worker --label zone=x node4');
  for (const command of ['kill node4', 'replace node4', 'down', 'up']) await succeed(command);
  const { nodes } = await status();
  expect(nodes.map(({ labels }) => labels)).toEqual([
    { role: 'a' },
    { role: 'b' },
    { role: 'a' },
    { role: 'worker', zone: 'x' },
  ]);
  expect(Date.parse(nodes[3]?.joinedAt ?? '')).toBeGreaterThan(
    Date.parse(nodes[0]?.joinedAt ?? ''),
  );
  const cluster = readCluster(clusterPaths('lab', lab.home));
  expect(cluster.nodes.filter((node) => isNewcomer(cluster, node))).toEqual([]);
  expect((await lab.run(['up', '--label', 'role=other'])).code).toBe(5);
});

it('the command and the library agree on the health', async () => {
  await using db = await connect({ cluster: 'lab', home: lab.home });
  const both = async () => [(await status()).health, (await db.status()).health];
  await expect.poll(both, patient).toEqual(['healthy', 'healthy']);
  await succeed('kill node1');
  // The cluster is also degraded while its control group is still electing the leader that is checked below.
  await succeed('wait --for leader --timeout 3m');
  await expect.poll(both, patient).toEqual(['degraded', 'degraded']);
  const { nodes, consensus } = await status();
  expect(Date.parse(nodes[0]?.lastSeen ?? '')).toBeLessThan(Date.parse(nodes[1]?.lastSeen ?? ''));
  const leader = consensus.control.nodes.find(({ role }) => role === 'leader');
  expect(leader).toMatchObject({ votedFor: leader?.name, logLength: expect.any(Number) });
  await succeed('kill node2,node3');
  expect(await both()).toEqual(['unavailable', 'unavailable']);
  await succeed('down');
  expect((await status()).nodes[0]?.lastSeen).toBeNull();
});
