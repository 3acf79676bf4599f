// `redirect: true` and power cuts through the command line and the library, with the flaws of server.mjs.

import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { Lab } from '../../commands/lab.ts';

const config = new URL('dsys.yaml', import.meta.url).pathname;

async function run(flaw: string, faults: string) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const settle = flaw === 'none' ? '200s' : '2s';
  const line = `--workload set --set flaw=${flaw} --faults ${faults} --time 5s --settle ${settle}`;
  const { json } = await lab.json([
    'run',
    '--config',
    config,
    '--timeout',
    '200s',
    ...line.split(' '),
  ]);
  return Object(json.value);
}

test.each([
  ['none', 'valid'],
  ['hides-errors', 'invalid'],
])(
  'a split hits connections to real ports, so with the flaw %s the run is %s',
  async (flaw, verdict) => {
    const result = await run(flaw, 'split');
    expect(result.verdict, result.why).toBe(verdict);
    expect(result.evidence.faults.effective.partition).toBeGreaterThan(0);
    expect(result.evidence.warnings.join()).not.toMatch(/bypass|caller/);
  },
);

test.each([
  ['none', 'valid', /dropped \d+ unsynced bytes; these count as durable/],
  ['no-sync', 'invalid', /dropped [1-9]\d* unsynced bytes/],
  ['elsewhere', 'unknown', /dropped 0 unsynced bytes/],
])('with power cuts and the flaw %s, the run is %s', async (flaw, verdict, warning) => {
  const result = await run(flaw, 'power-cut');
  expect(result.verdict, result.why).toBe(verdict);
  expect(result.evidence.faults.effective['power-cut']).toBeGreaterThan(0);
  expect(result.evidence.warnings).toContainEqual(expect.stringMatching(warning));
});

test('a test cuts the power of a paused node, and a plain kill loses nothing', async () => {
  const settings = { flaw: 'no-sync' };
  await using cluster = await startCluster({
    config,
    settings,
    powerCuts: true,
    timeoutMs: 200_000,
  });
  const post = async (body: object) => {
    const options = {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { connection: 'close' },
    };
    return (await fetch(String(cluster.urls.node1), options)).json();
  };
  await post({ key: 'k', element: 1 });
  await cluster.kill('node1');
  await cluster.start();
  await post({ key: 'k', element: 2 });
  const pid = await post({ asks: 'pid' });
  await cluster.pause('node1');
  await cluster.kill('node1', { loseUnsynced: true });
  // Not even a zombie is left, whose pid a server would find in its old lock file.
  expect(existsSync(`/proc/${pid}`)).toBe(false);
  await cluster.start();
  expect(await post({ key: 'k' })).toEqual([1]);
  await cluster.restart('all');
});

test('a cluster that was started without power cuts says how to get them', async () => {
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  await expect(cluster.kill('node1', { loseUnsynced: true })).rejects.toMatchObject({
    code: 'unsupported',
    hint: expect.stringContaining('powerCuts'),
  });
});
