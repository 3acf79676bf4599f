// Tests that a node which is dead for too long is removed automatically. When it returns, it learns
// that and exits, and the cluster continues without it.

import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import { connect } from '../../src/database/client/connect.ts';
import { type Json, Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  const up = await lab.up('--nodes', '4', '--zones', 'a,b', '--dead-node-timeout', '7m');
  expect(up.code).toBe(0);
  expect((await lab.run(['put', 'k', 'v'])).code).toBe(0);
});
afterAll(() => lab.close());

let onlyAtNode4 = '';

/** Writes a key that belongs to the node and returns it. */
async function writeAtOne(node: string): Promise<string> {
  for (let i = 0; i < 50; i++) {
    const key = `alone${i}`;
    const put = ['put', key, 'acknowledged', '--consistency', 'one', '--via', node];
    if ((await lab.run(put)).code === 0) return key;
  }
  throw new Error(`none of fifty keys belongs to ${node}`);
}

async function status(): Promise<Json> {
  return (await lab.json(['status'])).json;
}

function zonesOf(json: Json): Map<unknown, unknown> {
  const nodes = json.at('nodes') as { name: string; zone: string }[];
  return new Map(nodes.map(({ name, zone }) => [name, zone]));
}

describe('zones', () => {
  it('separate the replicas of every partition', async () => {
    const json = await status();
    const zones = zonesOf(json);
    expect([...zones.values()]).toEqual(['a', 'b', 'a', 'b']);
    const partitions = json.at('consensus', 'partitions') as { replicas: string[] }[];
    expect(partitions).toHaveLength(64);
    for (const { replicas } of partitions)
      expect(new Set(replicas.map((node) => zones.get(node))).size).toBe(2);
  });
});

it('up sets the timeout for dead nodes', async () => {
  const db = await connect({ cluster: 'lab', home: lab.home });
  const { row } = await db.control({ timeoutMs: 200_000 }).finally(() => db.close());
  expect(row.settings.deadNodeTimeoutMs).toBe(7 * 60_000);
});

describe('a node that is dead for longer than the timeout', () => {
  it('is removed, and its replicas are created elsewhere until nothing is under-replicated', async () => {
    expect((await lab.run(['kill', 'node1,node2,node3'])).code).toBe(0);
    onlyAtNode4 = await writeAtOne('node4');
    expect((await lab.run(['kill', 'node4'])).code).toBe(0);
    expect((await lab.run(['start', 'node1,node2,node3'])).code).toBe(0);
    const seen = [Number((await status()).at('data', 'underReplicated'))];
    // The timeout is short only for this removal, because it also removes a node that starts slowly.
    await lab.succeed(['configure', '--dead-node-timeout', '1s']);
    const whole = await waitUntil({
      everyMs: 50,
      timeoutMs: 200_000,
      ask: async () => {
        const json = await status();
        seen.push(Number(json.at('data', 'underReplicated')));
        const removed = json.at('membership', 'removed') as string[];
        return seen.at(-1) === 0 && removed.includes('node4') ? json : null;
      },
    });
    expect(whole).not.toBeNull();
    await lab.succeed(['configure', '--dead-node-timeout', '10m']);
    expect(Math.max(...seen)).toBeGreaterThan(0);
    expect(whole?.at('nodes', 3, 'state')).toBe('killed');
    expect((await lab.run(['get', 'k', '--consistency', 'all'])).stdout).toBe('v');
  });

  it('is not started again, and the cluster also resumes without it', async () => {
    const start = await lab.json(['start', 'node4']);
    expect(start.code).toBe(1);
    expect(start.json.at('error', 'code')).toBe('member-removed');
    expect(start.json.at('error', 'hint')).toContain('dsys replace node4');
    // The acknowledged write that existed only on its disk is not lost.
    expect((await lab.run(['get', onlyAtNode4])).stdout).toBe('acknowledged');
    expect((await lab.run(['stop', 'node3'])).code).toBe(0);
    const others = await lab.json(['start', 'all']);
    expect(others.code).toBe(0);
    expect(others.json.at('nodes')).toMatchObject([{ name: 'node3', changed: true }]);
    expect(others.json.at('removed')).toEqual(['node4']);
    expect((await lab.run(['down'])).code).toBe(0);
    const all = await lab.run(['start', 'all']);
    expect(all.code).toBe(0);
    expect(all.stdout).toContain('started node1');
    expect(all.stdout).toContain('node4 was removed from the cluster');
    expect((await lab.run(['down'])).code).toBe(0);
    const up = await lab.run(['up']);
    expect(up.code).toBe(0);
    expect(up.stdout).toContain('node4 was removed from the cluster; run dsys replace node4');
    const gone = await waitUntil({
      everyMs: 50,
      timeoutMs: 200_000,
      ask: () => (lab.pids().length === 3 ? true : null),
    });
    expect(gone).toBe(true);
    expect((await lab.run(['get', 'k'])).stdout).toBe('v');
    const json = await status();
    expect(json.at('nodes', 3)).toMatchObject({ state: 'stopped', crash: null });
    expect(json.at('membership', 'removed')).toEqual(['node4']);
  });

  it('can be replaced with a new disk in the same zone', async () => {
    const { code, json } = await lab.json(['replace', 'node4']);
    expect(code).toBe(0);
    expect(existsSync(String(json.at('kept')))).toBe(true);
    const after = await status();
    expect(zonesOf(after).get('node4')).toBe('b');
    expect(after.at('data', 'underReplicated')).toBe(0);
  });
});

describe('a node that is permanently down', () => {
  it('can be removed with --force, and its directory is kept', async () => {
    expect((await lab.run(['kill', 'node2'])).code).toBe(0);
    const { code, json } = await lab.json(['leave', 'node2', '--force']);
    expect(code).toBe(0);
    expect(json.value).toMatchObject({ node: 'node2', how: 'lost' });
    expect(existsSync(String(json.at('kept')))).toBe(true);
    expect((await lab.run(['get', 'k'])).stdout).toBe('v');
  });

  it('does not prevent a rolling restart with a canary', async () => {
    const { code, json } = await lab.json(['rolling-restart', '--canary', '1', '--yes']);
    expect(code).toBe(0);
    expect(json.at('nodes')).toHaveLength(3);
  });
});
