// The health of real nodes under troubles that dsys has not injected, and the traces that asking leaves.

import { afterEach, beforeEach, expect, it } from 'vitest';
import type { ClusterReport } from '../../src/cluster/status/report.ts';
import { healthPrefix } from '../../src/core/model/health-check.ts';
import { connect } from '../../src/database/client/connect.ts';
import { parseEvents } from '../../src/timeline/event.ts';
import { Lab } from './lab.ts';

let lab: Lab;
const status = async () => (await lab.json(['status'])).json.value as ClusterReport;
const patient = { timeout: 120_000 };

beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

it('notices nodes that a signal has stopped', async () => {
  expect((await lab.up('--partitions', '4')).code).toBe(0);
  await using db = await connect({ cluster: 'lab', home: lab.home });
  const both = async () => [(await status()).health, (await db.status()).health];
  const pids = (await status()).nodes.slice(0, 2).map(({ pid }) => Number(pid));
  try {
    for (const [at, health] of ['degraded', 'unavailable'].entries()) {
      process.kill(Number(pids[at]), 'SIGSTOP');
      await expect.poll(both, patient).toEqual([health, health]);
    }
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  }
  await expect.poll(both, patient).toEqual(['healthy', 'healthy']);
});

it('is unavailable if the disks take almost the whole timeout', async () => {
  expect((await lab.up('--partitions', '4')).code).toBe(0);
  expect((await lab.run(['disk', 'slow', 'all', '1995ms'])).code).toBe(0);
  const { code, stdout } = await lab.run(['status', '--exit-code']);
  expect([code, stdout]).toEqual([1, expect.stringContaining('unavailable: ')]);
  expect(stdout).not.toContain('quorum OK');
});

it('shows its write in the log as a health check, not as a refused write of the user', async () => {
  expect((await lab.up('--partitions', '1', '--nodes', '1')).code).toBe(0);
  for (const key of [`${healthPrefix}0`, 'a'])
    await lab.run(['del', key, '--if-version', '99', '--timeout', '1m']);
  const { stdout } = await lab.succeed(['get', 'a', '--replicas']);
  expect(stdout).toMatch(/committed +health check\n.*committed +refused/);
});

it('names the nodes that were killed from outside in one line', async () => {
  expect((await lab.up('--partitions', '4')).code).toBe(0);
  for (const { pid } of (await status()).nodes) process.kill(Number(pid), 'SIGKILL');
  const lastLines = async () => (await lab.run(['status'])).stdout.trim().split('\n').slice(-4);
  await expect
    .poll(lastLines, patient)
    .toEqual([
      'CONTROL no leader  quorum LOST, no node runs',
      expect.stringMatching(/^DATA/),
      'node1, node2, node3 crashed without a message, and may have been killed',
      expect.stringMatching(/dsys up$/),
    ]);
});

it.each([
  ['Raft', ['--nodes', '4', '--partitions', '4']],
  ['PBFT', ['--nodes', '4', '--consensus', 'pbft']],
])('asking is in no rate, and is not recorded as an operation or entry (%s)', async (_, flags) => {
  expect((await lab.up(...flags)).code).toBe(0);
  await expect.poll(async () => (await status()).health, patient).toBe('healthy');
  await using db = await connect({ cluster: 'lab', home: lab.home });
  await db.put('mine', 'v', { timeoutMs: 60_000 });
  const events = (await db.records(0, { timeoutMs: 60_000 })).flatMap((each) =>
    each.ok ? parseEvents(each.answer.text) : [],
  );
  const named = events.flatMap((each) =>
    each.kind === 'operation' || each.kind === 'entry' ? each.what : [],
  );
  expect(named).toContain('put');
  expect(named.filter((what) => /^(delete|get|lease-end|observe)$/.test(what))).toEqual([]);
  const rates = events.flatMap((each) => (each.kind === 'rate' ? each : []));
  expect(rates.filter(({ done }) => done > 1)).toEqual([]);
});
