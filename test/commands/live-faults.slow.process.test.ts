// Tests faults in a running cluster: partitions, slow links, wrong clocks, full disks, and clients that
// cannot connect.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3')).code).toBe(0);
});
afterAll(() => lab.close());

async function recover(): Promise<void> {
  expect((await lab.run(['heal'])).code).toBe(0);
  await lab.run(['start', 'all']);
  expect((await lab.run(['wait', '--for', 'converged', '--timeout', '3m'])).code).toBe(0);
}

const patiently = { timeout: 120_000, interval: 50 };
const logOf = (node: string): string =>
  readFileSync(join(lab.home, 'lab', node, 'node.log'), 'utf8');
const put = (node: string, ...rest: string[]) =>
  lab.json(['put', 'truth', node, '--via', node, ...rest]);
const faultsFile = () => join(lab.home, 'lab', 'faults.json');

describe('a partition', () => {
  afterEach(recover);

  it('stops quorum writes on the smaller side only, keeps both truths at `one`, and heals', async () => {
    const { code, json } = await lab.json(['split', 'leader']);
    expect(code).toBe(0);
    const [alone] = json.at('faults', 0, 'targets') as string[];
    const [other = ''] = ['node1', 'node2', 'node3'].filter((node) => node !== alone);
    const smaller = await put(String(alone), '--timeout', '2s');
    // 2 as long as the old leader has not stepped down.
    expect([2, 3]).toContain(smaller.code);
    await vi.waitFor(async () => expect((await put(other)).code).toBe(0), patiently);
    expect((await put(String(alone), '--consistency', 'one')).code).toBe(0);
    expect((await put(other, '--consistency', 'one')).code).toBe(0);
    const status = await lab.run(['status']);
    expect(status.stdout).toMatch(/^CLUSTER .* is cut off.*^FAULTS f\d+ /ms);
    expect(status.stdout).toContain('isolated');
    const healed = await lab.json(['heal']);
    expect(healed.json.at('ended', 0, 'kind')).toBe('partition');
    await lab.run(['wait', '--for', 'converged', '--timeout', '3m']);
    const reads = await Promise.all(
      ['node1', 'node2', 'node3'].map((node) =>
        lab.run(['get', 'truth', '--via', node, '--consistency', 'one']),
      ),
    );
    expect(new Set(reads.map(({ stdout }) => stdout)).size).toBe(1);
    expect((await lab.json(['conflicts', 'truth'])).json.at('conflicts')).not.toEqual([]);
  });

  it('replaces the earlier one, and survives the restart of a node', async () => {
    await lab.run(['split', 'node1']);
    const second = await lab.json(['split', 'node3']);
    expect(second.json.at('replaced')).toEqual(['f1']);
    await lab.run(['restart', 'node3']);
    expect(logOf('node3').trimEnd().split('\n').join('\n')).toMatch(
      /active faults: f2\n.*node-started/s,
    );
    const { json } = await lab.json(['faults']);
    expect(json.at('faults')).toHaveLength(1);
    expect([2, 3]).toContain((await put('node3', '--timeout', '1s')).code);
  });
});

describe('faults', () => {
  afterEach(recover);

  it('end by themselves with --duration', async () => {
    const { json } = await lab.json(['slow', 'node2', '5ms', '--duration', '300ms']);
    expect(json.at('faults', 0)).toMatchObject({ kind: 'slow', delayMs: 5, targets: ['node2'] });
    const isOver = /active faults: none\n(?!.*active faults)/s;
    await vi.waitFor(() => expect(logOf('node2')).toMatch(isOver), patiently);
    expect((await lab.json(['status'])).json.at('faults')).toEqual([]);
  });

  it('reach a node that is paused, as soon as it resumes', async () => {
    await lab.run(['pause', 'node2']);
    expect((await lab.run(['isolate', 'node2'])).code).toBe(0);
    await lab.run(['resume', 'node2']);
    expect(logOf('node2')).toMatch(/active faults: f1\n/);
    expect([2, 3]).toContain((await put('node2', '--timeout', '1s')).code);
  });

  it('leave nothing behind when the command is killed', async () => {
    for (const delayMs of [60, 100, 140, 180, 220]) {
      const command = lab.start(['isolate', 'leader']);
      setTimeout(() => command.kill('SIGKILL'), delayMs);
      await command;
    }
    expect((await lab.run(['heal'])).code).toBe(0);
    expect(existsSync(faultsFile())).toBe(false);
    for (const node of ['node1', 'node2', 'node3']) {
      expect(readFileSync(join(lab.home, 'lab', node, 'faults-seen.json'), 'utf8')).toContain(
        'none',
      );
    }
    expect((await lab.json(['faults'])).json.at('faults')).toEqual([]);
  });

  it('can be ended even if their file is damaged', async () => {
    await lab.run(['slow', 'node1', '1ms']);
    writeFileSync(faultsFile(), readFileSync(faultsFile(), 'utf8').slice(0, 60));
    const status = await lab.run(['status']);
    expect(status.code).toBe(0);
    expect(status.stdout).toContain('FAULTS unknown');
    const list = await lab.json(['faults']);
    expect([list.code, list.json.at('error', 'code')]).toEqual([64, 'config-invalid']);
    expect(list.json.at('error', 'hint')).toContain('dsys heal');
    expect((await lab.run(['heal'])).stdout).toBe('no faults\n');
  });

  it('can fill a disk, which stops the node until the fault ends', async () => {
    await lab.run(['disk', 'full', 'node3']);
    await lab.run(['put', 'k', 'v']);
    const state = async () => (await lab.json(['status'])).json.at('nodes', 2);
    await vi.waitFor(
      async () => expect(await state()).toMatchObject({ state: 'crashed' }),
      patiently,
    );
    expect(await state()).toMatchObject({ crash: { code: 'disk-full' } });
    await lab.run(['heal']);
    expect((await lab.run(['start', 'node3'])).code).toBe(0);
  });

  it('can make a node lie to clients, also after its restart, until the fault ends', async () => {
    await lab.run(['put', 'balance', '100']);
    const read = async () => (await lab.run(['get', 'balance', '--via', 'node2'])).stdout;
    const { code, stdout, stderr } = await lab.run(['corrupt', 'node2']);
    expect([code, stdout]).toEqual([
      0,
      'f1 corrupt node2 (wrong-value)\nnode2 answers clients with wrong values\n',
    ]);
    expect(stderr).toContain('Raft survives nodes that stop, not nodes that lie');
    expect(await read()).toBe('200');
    await lab.run(['stop', 'node2']);
    const again = await lab.run(['corrupt', 'node2']);
    expect(again.stdout).toContain('node2 is not running; after its start, it answers');
    await lab.run(['start', 'node2']);
    expect(await read()).toBe('200');
    expect((await lab.run(['status'])).stdout).toContain('corrupt wrong-value');
    await lab.run(['heal']);
    expect(await read()).toBe('100');
  });

  it('can keep clients away from a node, which the others still reach', async () => {
    await lab.run(['clients', 'refuse', 'node1']);
    const refused = await lab.json(['get', 'k', '--via', 'node1', '--timeout', '500ms']);
    expect(refused.code).toBe(3);
    expect((await lab.run(['put', 'k', 'w', '--consistency', 'all', '--via', 'node2'])).code).toBe(
      0,
    );
    await lab.run(['heal']);
    expect((await lab.run(['get', 'k', '--via', 'node1'])).stdout).toBe('w');
  });
});

describe('invalid faults', () => {
  it.each([
    [['slow', 'node9'], 4, 'node-not-found'],
    [['slow', 'node1', '--duration', '0'], 64, 'usage'],
    [['split', 'node1,node2', 'node2,node3'], 64, 'invalid-argument'],
    [['split', 'all'], 64, 'invalid-argument'],
    [['split', 'ring'], 64, 'invalid-argument'],
    [['slow', 'node1', 'node1'], 64, 'invalid-argument'],
    [['slow', 'node1', 'node2', 'node3'], 64, 'usage'],
    [['flaky', 'node1', '0%'], 64, 'usage'],
    [['drop', 'node1', 'node2'], 64, 'usage'],
    [['drop', '--kind', 'apend', 'node1'], 64, 'usage'],
    [['clients', 'refuse', 'node1', '--times', '2'], 64, 'usage'],
    [['heal', 'f77'], 4, 'fault-not-found'],
  ])('%j fails with %i', async (args, code, reason) => {
    const { code: found, json } = await lab.json(args);
    expect([found, json.at('error', 'code')]).toEqual([code, reason]);
    expect(json.at('error', 'hint')).not.toBe('');
    expect((await lab.json(['faults'])).json.at('faults')).toEqual([]);
  });
});
