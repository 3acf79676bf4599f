// Tests `dsys/testing`: clusters that belong to a test.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, vi } from 'vitest';
import { runningPrograms } from '../../../src/foundation/running-programs.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { connectUnrecorded } from './unrecorded-client.ts';

const patiently = { timeout: 120_000, interval: 50 };
const nodesIn = (home: string): number =>
  runningPrograms().filter(({ command }) => command.includes(`node.cjs --home ${home}/`)).length;

describe('a cluster in a test', () => {
  it('can be broken, healed, checked and emptied', async () => {
    await using cluster = await startCluster();
    expect(cluster.nodes).toEqual(['node1', 'node2', 'node3']);
    const db = await cluster.connect();
    await db.put('a', '1');
    const [killed = ''] = await cluster.kill('leader');
    await vi.waitFor(async () => expect((await db.put('a', '2')).acks).toHaveLength(2), patiently);
    expect(await cluster.start()).toEqual([killed]);
    await cluster.pause('node2');
    expect(await cluster.start()).toEqual(['node2']);
    await cluster.split('node1', ['node2', 'node3']);
    await vi.waitFor(() => db.put('a', '3', { via: 'node3' }), patiently);
    await cluster.slow('node2', '20ms');
    await expect(cluster.waitFor('healthy' as never)).rejects.toThrow("unknown goal 'healthy'");
    await expect(cluster.kill(['node1'] as never)).rejects.toThrow('kill: target must be');
    await expect(cluster.kill('n1')).rejects.toHaveProperty('hint', 'did you mean node1?');
    await cluster.heal();
    await cluster.waitFor('converged', { timeoutMs: 120_000 });
    expect((await db.get('a')).text).toBe('3');
    expect(await cluster.check()).toMatchObject({ excluded: [] });
    await cluster.reset();
    expect((await db.get('a')).found).toBe(false);
    expect(await cluster.check()).toMatchObject({ operations: 1, excluded: [] });
  });

  it('is healthy and empty after cleanup, which reports a rule that never matched', async () => {
    await using cluster = await startCluster({ partitions: 2 } as object);
    const db = await cluster.connect();
    await db.put('a', '1', { timeoutMs: 120_000 });
    await cluster.loseResponse({ key: 'typo' });
    await cluster.isolate('node1');
    await cluster.kill('node2');
    await cluster.pause('node3');
    await expect(cluster.cleanup({ timeoutMs: 120_000 })).rejects.toMatchObject({
      code: 'not-as-expected',
      message: expect.stringMatching(/no operation has matched .*typo/),
    });
    expect(await cluster.status()).toMatchObject({ faults: [], data: { keys: 0 } });
    await db.put('typo', '1', { consistency: 'all', timeoutMs: 120_000 });
  });

  it('names the operations that are not linearizable', async () => {
    await using cluster = await startCluster({ nodes: 1 });
    const db = await cluster.connect();
    await db.put('a', '1');
    // The cluster does not know this connection, so the write seems to be lost.
    await using unknown = await connectUnrecorded(cluster.home);
    await unknown.del('a');
    await db.get('a');
    await expect(cluster.check({ simulateMs: 0 })).rejects.toMatchObject({
      code: 'not-as-expected',
      message: expect.stringContaining('key "a": client 1 read'),
    });
    await cluster.reset();
    await db.put('a', '1');
    await db.get('a');
    await unknown.put('a', '2');
    await db.get('a');
    await expect(cluster.check({ simulateMs: 0 })).rejects.toThrow('"2", which was never written');
    expect((await cluster.check({ allowUnwritten: true })).evidence.warnings).toHaveLength(1);
  });

  it('does not outlive the process of the test, not even with paused nodes', async () => {
    const built = new URL('../../../dist/src/harness/testing/testing.js', import.meta.url).href;
    const program = `
      const { startCluster } = await import(${JSON.stringify(built)});
      const cluster = await startCluster();
      await cluster.pause('node2');
      process.stdout.write(cluster.home);
      process.kill(process.pid, 'SIGKILL');`;
    const run = await execa('node', ['--input-type=module', '-e', program], { reject: false });
    expect(run.stdout).toContain('dsys-test-');
    await vi.waitFor(() => expect(nodesIn(run.stdout)).toBe(0), patiently);
    await vi.waitFor(() => expect(existsSync(join(run.stdout, 'test'))).toBe(false), patiently);
  });

  it('works while the test has fake timers and another date', async () => {
    vi.useFakeTimers({ now: new Date('2035-01-01') });
    try {
      const cluster = await startCluster({ nodes: 1 });
      const db = await cluster.connect();
      await db.put('a', '1');
      await cluster.kill('node1');
      await cluster.start();
      await cluster.waitFor('leader');
      expect((await db.get('a', { timeoutMs: 60_000 })).text).toBe('1');
      await cluster.stop();
    } finally {
      vi.useRealTimers();
    }
  });

  it('several run side by side', async () => {
    const clusters = await Promise.all([startCluster({ nodes: 1 }), startCluster({ nodes: 1 })]);
    const [first, second] = await Promise.all(clusters.map((cluster) => cluster.connect()));
    await first?.put('a', '1');
    expect((await second?.get('a'))?.found).toBe(false);
    await Promise.all(clusters.map((cluster) => cluster.stop()));
    for (const { home } of clusters) expect([nodesIn(home), existsSync(home)]).toEqual([0, false]);
  });
});
