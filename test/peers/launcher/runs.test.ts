// `redirect: true` and power cuts through the command line and the library, with the flaws of server.mjs.

import { once } from 'node:events';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readCluster } from '../../../src/cluster/cluster.ts';
import { readProxyState } from '../../../src/cluster/processes/proxy-process.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import { ServerSystem } from '../../../src/harness/runs/server-system.ts';
import type { ServerWork } from '../../../src/harness/runs/workloads/server-work.ts';
import { WorkloadSystem } from '../../../src/harness/runs/workloads/workload-system.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../commands/lab.ts';

const config = new URL('dsys.yaml', import.meta.url).pathname;

async function run(flaw: string, faults: string, flags = '--duration 5s') {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const settle = flaw === 'none' ? '200s' : '2s';
  const line = `--workload set --set flaw=${flaw} --faults ${faults} ${flags} --settle ${settle}`;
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
  ['none', 'valid', /dropped \d+ unsynced bytes.*; these count as durable/],
  ['no-sync', 'invalid', /dropped [1-9]\d* unsynced bytes of elements/],
  ['elsewhere', 'unknown', /dropped 0 unsynced bytes/],
])('with power cuts and the flaw %s, the run is %s', async (flaw, verdict, warning) => {
  const result = await run(flaw, 'power-cut');
  expect(result.verdict, result.why).toBe(verdict);
  expect(result.evidence.faults.effective['power-cut']).toBeGreaterThan(0);
  expect(result.evidence.warnings).toContainEqual(expect.stringMatching(warning));
});

test.each(['only-a-log', 'renames'])(
  'a server that never syncs, but loses nothing because of the flaw %s, is not valid',
  async (flaw) => {
    expect(await run(flaw, 'power-cut')).toMatchObject({
      verdict: 'unknown',
      why: expect.stringContaining('node synced no file in its {dir}'),
    });
  },
);

test('a sync of another file does not hide that the cuts spared the data', async () => {
  expect(await run('renames-and-logs', 'power-cut')).toMatchObject({
    verdict: 'unknown',
    why: expect.stringContaining(
      "the workload's writes: elements (renamed, copied or truncated without a sync)",
    ),
  });
});

test('a server that happens to sync just before the cut is not valid', async () => {
  // On a busy machine, the cut can come before that sync, or even before the first write.
  expect((await run('lucky', 'power-cut')).verdict).toMatch(/^(unknown|invalid)$/);
});

test('a server that syncs right after its response is invalid', async () => {
  const result = await run('late', 'power-cut', '--duration 10s --set nodes=1');
  expect(result.verdict, result.why).toBe('invalid');
});

test('a server that does not start after a power cut is named', async () => {
  expect(await run('fragile', 'power-cut')).toMatchObject({
    verdict: 'unknown',
    why: expect.stringMatching(/^node\d did not start again after power-cut: .*EEXIST/),
  });
});

test('other commands cut the power of a running cluster, but not as a part of all faults', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const running = lab.start([
    'run',
    '--config',
    config,
    '--power-cuts',
    '--json',
    '--timeout',
    '200s',
  ]);
  onTestFinished(() => void running.kill('SIGINT'));
  await once(running.stdout, 'data');
  const scenario = join(lab.home, 'cut.yaml');
  writeFileSync(scenario, 'steps:\n  - power-cut: node1\n  - start: node1\n  - wait: all-up\n');
  await lab.succeed(['play', scenario, '--name', 'servers']);
  expect((await lab.succeed(['events'])).stdout).toMatch(
    /node1 .* power cut, and lost 0 unsynced bytes/,
  );
  const requested = async (faults: string) => {
    const { json } = await lab.json(['workload', 'set', '--duration', '500ms', '--faults', faults]);
    return json.at('evidence', 'faults', 'requested');
  };
  expect(await requested('power-cut')).toEqual(['power-cut']);
  expect(await requested('all')).not.toContain('power-cut');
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

test('a caller that closes at once is no unknown node if all nodes are redirected', async () => {
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  await cluster.split('node1');
  const paths = clusterPaths('test', cluster.home);
  const { pid } = Object(readProxyState(paths));
  process.kill(pid, 'SIGSTOP');
  const caller = connect(Number(new URL(String(cluster.urls.node2)).port), '127.0.0.1');
  await once(
    caller.end('hello', () => caller.destroy()),
    'close',
  );
  process.kill(pid, 'SIGCONT');
  await eventually(() => readProxyState(paths)?.guesses.length === 1);
  expect(await cluster.warnings()).not.toContainEqual(
    expect.objectContaining({ kind: 'unknown-caller' }),
  );
});

test('a cluster that was started without power cuts says how to get them', async () => {
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  await expect(cluster.kill('node1', { loseUnsynced: true })).rejects.toMatchObject({
    code: 'unsupported',
    hint: expect.stringContaining('powerCuts'),
  });
});

test('after a power cut, a service starts when those that it depends on are ready', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const file = join(lab.home, 'dsys.yaml');
  const services = {
    db: { command: 'sleep 999', ready: 'touch checked' },
    web: {
      command: `sh -c 'test -e checked && touch started && exec sleep 999'`,
      ready: 'test -e started',
      dependsOn: 'db',
    },
  };
  writeFileSync(file, JSON.stringify({ services }));
  await using cluster = await startCluster({ config: file, powerCuts: true, timeoutMs: 200_000 });
  const system = new ServerSystem(readCluster(clusterPaths('test', cluster.home)), null);
  const restorePower = await system.cutPower(cluster.nodes);
  for (const mark of ['checked', 'started']) rmSync(join(lab.home, mark));
  await restorePower();
  expect(await system.ready()).toEqual(cluster.nodes);
});

test.each(['kill', 'power-cut'] as const)(
  'in a workload, a node is stopped before a %s is prepared, and resumed if that is refused',
  async (action) => {
    await using cluster = await startCluster({ config, powerCuts: true, timeoutMs: 200_000 });
    const states = async () => (await cluster.status()).nodes.map(({ state }) => state).join();
    const act = vi.spyOn(ServerSystem.prototype, 'act').mockImplementation(async () => {
      await eventually(async () => (await states()) === 'paused,up');
      throw new DsysError({ code: 'unsupported', message: 'refused', hint: '' });
    });
    onTestFinished(() => act.mockRestore());
    const system = new WorkloadSystem({
      cluster: readCluster(clusterPaths('test', cluster.home)),
      adapter: null,
      plan: { settleMs: 0 },
      recorder: { operations: [] },
    } as unknown as ServerWork);
    await system.act(action, 'node1');
    expect(system.failure).toContain('refused');
    await eventually(async () => (await states()) === 'up,up');
  },
);
