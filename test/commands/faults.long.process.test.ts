// Tests killing, pausing, stopping and starting nodes: what the commands do, and what status shows
// immediately afterwards.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up()).code).toBe(0);
});

afterAll(() => lab.close());

async function states(): Promise<Record<string, unknown>> {
  const { json } = await lab.json(['status']);
  const nodes = json.at('nodes') as { name: string; state: string }[];
  return Object.fromEntries(nodes.map(({ name, state }) => [name, state]));
}

async function leader(): Promise<string> {
  await lab.run(['wait', '--for', 'leader']);
  const { json } = await lab.json(['status']);
  return String(json.at('consensus', 'control', 'leader'));
}

async function allUp(): Promise<void> {
  await lab.run(['start', 'all']);
  expect((await lab.run(['wait', '--for', 'all-up'])).code).toBe(0);
}

describe('kill', () => {
  it('stops the leader: status shows it immediately, and writes continue', async () => {
    const dead = await leader();
    const kill = await lab.json(['kill', 'leader']);
    expect(kill.json.value).toMatchObject({
      action: 'kill',
      signal: 'SIGKILL',
      nodes: [{ name: dead }],
    });
    const { json } = await lab.json(['status']);
    const row = (json.at('nodes') as { name: string }[]).find(({ name }) => name === dead);
    expect(row).toMatchObject({ state: 'killed', pid: null, keys: null });
    expect(json.at('consensus', 'control', 'leader')).not.toBe(dead);
    expect((await lab.run(['put', 'after', 'kill', '--timeout', '5s'])).code).toBe(0);
    expect((await lab.run(['status', '--exit-code'])).code).toBe(1);
    await allUp();
  });

  it('on two of three nodes makes `quorum` unavailable, while writes at `one` succeed and are merged later', async () => {
    const kill = await lab.run(['kill', 'majority', '--seed', '7']);
    expect(kill.stdout).toMatch(/majority: selected node\d, node\d \(seed 7\)/);
    const quorum = await lab.json(['put', 'k', 'v']);
    expect(quorum.code).toBe(3);
    expect(quorum.json.value).toMatchObject({
      outcome: 'failed',
      error: { code: 'unavailable', retryable: true },
    });
    expect(quorum.json.at('error', 'message')).toContain('2 of 3');
    expect(quorum.json.at('error', 'hint')).toContain('dsys start');
    expect((await lab.run(['put', 'k', 'one', '--consistency', 'one'])).code).toBe(0);
    expect((await lab.run(['get', 'k', '--consistency', 'one'])).stdout).toBe('one');
    const bench = await lab.json(['bench', '--duration', '1s', '--clients', '2']);
    expect(bench.code).toBe(3);
    expect(bench.json.value).toMatchObject({ count: 0, error: { code: 'unavailable' } });
    await allUp();
    expect((await lab.run(['get', 'k', '--timeout', '5s'])).stdout).toBe('one');
    expect((await lab.run(['conflicts', 'k', '--timeout', '5s'])).stdout).toBe('no conflicts\n');
  });

  it('on one node makes a write at `all` fail, which says that it was committed and names the node', async () => {
    await lab.run(['kill', 'node3']);
    const put = await lab.json(['put', 'k', 'v', '--consistency', 'all', '--timeout', '5s']);
    expect(put.code).toBe(2);
    const error = { code: 'not-at-all', details: { committed: true, missing: ['node3'] } };
    expect(put.json.value).toMatchObject({ outcome: 'unknown', acks: ['node1', 'node2'], error });
    expect(put.json.at('error', 'details', 'outcome')).toBe('unknown');
    const got = await lab.json(['get', 'k']);
    expect(got.json.at('version', 'index')).toBe(put.json.at('version', 'index'));
    const text = await lab.run(['put', 'k', 'w', '--consistency', 'all', '--timeout', '5s']);
    expect(text.code).toBe(2);
    expect(text.stderr).toContain('committed by a quorum; node3 has not applied it yet');
    await allUp();
  });

  it('fails for an unknown node and for one that is not running', async () => {
    await lab.run(['kill', 'node3']);
    expect((await lab.run(['kill', 'node3'])).code).toBe(3);
    expect((await lab.run(['kill', 'node4'])).code).toBe(4);
    await allUp();
    expect((await lab.run(['start', 'node3'])).code).toBe(5);
  });

  it('from outside is reported as a crash, with the end of the log', async () => {
    const { json } = await lab.json(['status', 'node2']);
    process.kill(Number(json.at('nodes', 0, 'pid')), 'SIGKILL');
    const after = await lab.json(['status', 'node2']);
    expect(after.json.at('nodes', 0, 'state')).toBe('crashed');
    expect(after.json.at('nodes', 0, 'crash', 'log')).toContain('node2/node.log');
    expect((await lab.run(['status'])).stdout).toContain('node2 crashed');
    await allUp();
  });
});

describe('pause and resume', () => {
  it('suspend a node and let it continue, which status shows immediately', async () => {
    const paused = await leader();
    expect((await lab.run(['pause', 'leader'])).code).toBe(0);
    expect((await states())[paused]).toBe('paused');
    expect((await lab.run(['start', paused])).stderr).toContain(`resume it: dsys resume ${paused}`);
    expect((await lab.run(['put', 'while', 'paused', '--timeout', '5s'])).code).toBe(0);
    expect((await lab.run(['resume', 'all'])).stdout).toContain(`resumed ${paused}`);
    expect((await states())[paused]).toBe('up');
    expect((await lab.run(['wait', '--for', 'converged'])).code).toBe(0);
  });
});

describe('stop, start and restart', () => {
  it('stop a node normally and start it again', async () => {
    expect((await lab.run(['stop', '2'])).stdout).toMatch(/^stopped node2 \(pid \d+\)\n$/);
    expect((await states()).node2).toBe('stopped');
    expect((await lab.run(['stop', '2'])).stdout).toBe('node2 is already stopped\n');
    expect((await lab.run(['start', '2'])).code).toBe(0);
    expect((await states()).node2).toBe('up');
    expect((await lab.run(['restart', 'followers'])).code).toBe(0);
    expect(await states()).toEqual({ node1: 'up', node2: 'up', node3: 'up' });
  });

  it('are recorded in the event history, and the logs contain every node', async () => {
    const { json } = await lab.json(['events']);
    const kinds = (json.at('events') as { kind: string }[]).map(({ kind }) => kind);
    for (const kind of ['up', 'kill', 'start', 'pause', 'resume', 'stop', 'restart']) {
      expect(kinds).toContain(kind);
    }
    const logs = await lab.run(['logs', 'node1', '3']);
    expect(logs.stdout).toMatch(/^node1 {2}/m);
    expect(logs.stdout).toMatch(/^node3 {2}/m);
    expect(logs.stdout).not.toMatch(/^node2 {2}/m);
  });
});

describe('a quorum that is lost because nodes are paused', () => {
  it('comes with a hint to resume them, not to start them', async () => {
    expect((await lab.run(['pause', 'node1,node2'])).code).toBe(0);
    // The leader accepts a write until it notices that no other node answers. The outcome of that
    // write is unknown.
    const refused = await vi.waitFor(async () => {
      const { stderr } = await lab.run(['put', 'k', 'v', '--timeout', '3s']);
      expect(stderr).toMatch(/dsys resume node[12]/);
      return stderr;
    }, 60_000);
    expect(refused).not.toContain('dsys start');
    expect((await lab.run(['resume', 'all'])).code).toBe(0);
  });
});

describe('`up` with paused nodes', () => {
  it('fails if the cluster cannot be used, and says how to resume them', async () => {
    await allUp();
    await lab.run(['pause', 'all']);
    const { code, json } = await lab.json(['up']);
    expect(code).toBe(3);
    expect(json.at('error', 'code')).toBe('not-ready');
    expect(json.at('error', 'hint')).toContain('dsys resume node1,node2,node3');
    expect((await lab.run(['resume', 'node1,node2,node3'])).code).toBe(0);
    expect((await lab.run(['up'])).code).toBe(0);
  });

  it('starts no other nodes, because the cluster would never become ready', async () => {
    await lab.run(['kill', 'node1']);
    await lab.run(['pause', 'node2']);
    const up = await lab.run(['up']);
    expect(up.code).toBe(3);
    expect(up.stderr).toContain('node2 is paused');
    expect(up.stderr).toContain('dsys resume node2');
    expect(lab.pids()).toHaveLength(2);
    await lab.run(['resume', 'node2']);
    expect((await lab.run(['up'])).code).toBe(0);
  });
});
