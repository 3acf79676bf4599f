// What real nodes serve over HTTP, and what `dsys export` makes of it.

import { expect, test, vi } from 'vitest';
import { readCluster } from '../../../../src/cluster/cluster.ts';
import { metricsAddress } from '../../../../src/cluster/status/probe.ts';
import { clusterPaths } from '../../../../src/foundation/home/home.ts';
import { dashboardOf, forPrometheus } from '../../../../src/harness/inspection/export.ts';
import { startCluster } from '../../../../src/harness/testing/testing.ts';

const patiently = { timeout: 120_000, interval: 50 };

test('nodes serve the metrics of the dashboard, and say why they are not ready', async () => {
  await using running = await startCluster();
  const cluster = readCluster(clusterPaths('test', running.home));
  /** Tries again, because a node listens a moment after its start. */
  const ask = (node: string, page: string): Promise<string> =>
    vi.waitFor(async () => {
      const answer = await fetch(`http://${metricsAddress(cluster, node)}/${page}`);
      return `${answer.status} ${await answer.text()}`;
    }, patiently);
  const allReady = () =>
    vi.waitFor(async () => {
      for (const node of running.nodes) expect(await ask(node, 'readyz')).toBe('200 ok\n');
    }, patiently);
  await allReady();

  const db = await running.connect();
  await db.put('a', '1');
  const pages = await Promise.all(running.nodes.map((node) => ask(node, 'metrics')));
  const queries = JSON.stringify(dashboardOf('test')).match(/\b(dsys|process)_[a-z_]+/g) ?? [];
  const metrics = queries.map((name) => name.replace(/_bucket$/, ''));
  expect(metrics.length).toBeGreaterThan(10);
  for (const page of pages)
    for (const metric of metrics) expect(page).toContain(`\n# TYPE ${metric} `);
  expect(pages.join('\n')).toMatch(/dsys_requests_total\{operation="put"\} [1-9]/);

  const [config = ''] = Object.values(forPrometheus(cluster).files);
  for (const node of running.nodes) expect(config).toContain(`'${metricsAddress(cluster, node)}'`);

  const paused = await running.pause('followers');
  const [leader = ''] = running.nodes.filter((node) => !paused.includes(node));
  await vi.waitFor(async () => {
    expect(await ask(leader, 'readyz')).toContain('503 the control group has no leader\n');
  }, patiently);
  expect(await ask(leader, 'livez')).toBe('200 ok\n');
  await running.start();
  await allReady();
  await running.kill('leader');
  await running.start();
  await allReady();
});
