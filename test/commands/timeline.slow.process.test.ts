// Explains operations of a running cluster, and watches it.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3', '--leaders', 'spread')).code).toBe(0);
});
afterAll(() => lab.close());

async function explain(subject: string): Promise<string> {
  const { code, json } = await lab.json(['explain', subject]);
  expect(code).toBe(0);
  return (json.at('sentences') as string[]).join('\n');
}

/** Runs a command that fails, and explains the operation that its hint names. */
async function explainFailed(args: readonly string[]): Promise<string> {
  const { code, stderr } = await lab.run(args);
  expect([2, 3]).toContain(code);
  const [, id = ''] = /dsys explain (\S+)/.exec(stderr) ?? [];
  return explain(id);
}

describe('dsys explain', () => {
  it('follows a write from the client to the replicas', async () => {
    // A node that has just started may be too busy to record the first write. Only that is retried.
    const isRecorded = async () => {
      expect((await lab.run(['put', 'k', 'v'])).code).toBe(0);
      const { stdout } = await lab.run(['explain', 'k']);
      expect(stdout).toMatch(/k is in partition \d+, stored by node1, node2 and node3/);
      return /├─+►.* put k quorum\n/.test(stdout) && /logs (\d+)\n.*append \1\n/s.test(stdout);
    };
    await vi.waitUntil(isRecorded, { timeout: 120_000 });
    const mermaid = await lab.run(['explain', 'k', '--mermaid']);
    expect(mermaid.stdout).toMatch(/^sequenceDiagram\n {2}client->>node\d: put k quorum\n/);
  });

  it('explains a write on the smaller side of a partition, and one without running replicas', async () => {
    await lab.run(['split', 'node1']);
    const apart = await explainFailed(['put', 'k', 'x', '--via', 'node1', '--timeout', '1s']);
    expect(apart).toContain('Fault f1');
    expect(apart).toContain('kept node1 from reaching a majority');
    await lab.run(['heal']);
    await lab.run(['pause', 'node2,node3']);
    const alone = await explainFailed(['get', 'k', '--timeout', '1s']);
    expect(alone).toContain('node2 was paused and node3 was paused, so only node1 could answer');
    await lab.run(['resume', 'all']);
    expect((await lab.run(['wait', '--for', 'converged', '--timeout', '3m'])).code).toBe(0);
  });
});

describe('a transaction whose outcome does not arrive', () => {
  it('is named as the cause when a write of its key gets no response', async () => {
    for (const node of ['node1', 'node2', 'node3'])
      expect((await lab.run(['drop', node, '--kind', 'resolve'])).code).toBe(0);
    const keys = Array.from({ length: 12 }, (_, at) => `t${at}`);
    const puts = keys.flatMap((key) => ['--put', `${key}=1`]);
    const { json } = await lab.json(['txn', ...puts]);
    const txn = String(json.at('txnId'));
    // The first partition of the transaction keeps nothing locked.
    const runs = await Promise.all(
      keys.slice(0, 4).map((key) => lab.run(['put', key, 'x', '--timeout', '2s'])),
    );
    const failed = runs.find(({ code }) => code !== 0);
    const [, id = ''] = /dsys explain (\S+)/.exec(failed?.stderr ?? '') ?? [];
    expect(await explain(id)).toContain(`Transaction ${txn} had locked the key`);
    expect((await lab.run(['heal'])).code).toBe(0);
  });
});

describe('dsys top', () => {
  it('prints the state of all nodes as JSON lines', async () => {
    const top = lab.start(['top', '--json']);
    const updates: unknown[] = [];
    for await (const line of top.iterable()) {
      updates.push(JSON.parse(line));
      if (updates.length === 2) break;
    }
    top.kill('SIGINT');
    expect(updates[0]).toMatchObject({
      schema: 1,
      nodes: [{ name: 'node1' }, { name: 'node2' }, { name: 'node3' }],
    });
  });

  it('shows the partition of a hot key, and none once the cluster is idle', async () => {
    const top = lab.start(['top', '--json']);
    const bench = lab.start(['bench', '--keys', '1', '--clients', '1', '--duration', '1h']);
    let isLoaded = true;
    for await (const line of top.iterable()) {
      const { hotPartitions } = JSON.parse(line);
      if (!isLoaded && hotPartitions.length === 0) break;
      if (!isLoaded || hotPartitions.length === 0) continue;
      const [key = ''] = (await lab.run(['scan', '--prefix', 'bench/', '-q'])).stdout.split('\n');
      const id = (await lab.json(['get', key, '--replicas'])).json.at('partition');
      expect(hotPartitions).toMatchObject([{ id, leader: expect.any(String), reads: 0, share: 1 }]);
      bench.kill('SIGINT');
      isLoaded = false;
    }
    top.kill('SIGINT');
    expect([isLoaded, (await bench).exitCode]).toEqual([false, 130]);
  });
});
