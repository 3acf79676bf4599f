// Tests a real PBFT cluster of four nodes, of which one may fail in any way.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { parseClusterFile } from '../../src/foundation/wire/cluster-file.ts';
import { parseKeyFile } from '../../src/foundation/wire/json-file.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--consensus', 'pbft')).code).toBe(0);
});
afterAll(() => lab.close());

const patient = ['--timeout', '60s'];

function textOf(...names: string[]): string {
  return readFileSync(join(lab.home, 'lab', ...names), 'utf8');
}

it('stores what two nodes confirm, and shows how the nodes agree', async () => {
  const { json } = await lab.json(['put', 'a', '1', ...patient]);
  expect(json.at('acks')).toHaveLength(2);
  const status = await lab.json(['status']);
  expect(status.json.at('consensus', 'algorithm')).toBe('pbft');
  expect(status.json.at('consensus', 'pbft', 'tolerates')).toBe(1);
});

it('tells the truth while its primary lies', async () => {
  for (const how of ['wrong-value', 'equivocate', 'bad-signature']) {
    expect((await lab.run(['corrupt', 'leader', '--how', how])).code).toBe(0);
    expect((await lab.run(['put', 'a', how, ...patient])).code).toBe(0);
    expect((await lab.run(['get', 'a', ...patient])).stdout).toBe(how);
    expect((await lab.run(['heal'])).code).toBe(0);
    expect((await lab.run(['wait', '--for', 'leader', ...patient])).code).toBe(0);
  }
});

it('warns when more nodes lie than it survives', async () => {
  const one = await lab.run(['corrupt', 'node1']);
  expect(one.stderr).not.toContain('warning');
  const two = await lab.run(['corrupt', 'node2']);
  expect(two.stderr).toContain('2 of 4 nodes are corrupt, and PBFT survives 1');
  expect((await lab.run(['heal'])).code).toBe(0);
});

it('plays its own scenario, and refuses that of Raft', async () => {
  expect((await lab.run(['play', 'traitor-pbft'])).code).toBe(0);
  const { code, json } = await lab.json(['play', 'traitor-raft']);
  expect([code, json.at('error', 'code')]).toEqual([64, 'unsupported']);
});

it('explains how the nodes agreed on a write', async () => {
  await lab.run(['put', 'told', '1', ...patient]);
  const { stdout } = await lab.run(['explain', 'told']);
  expect(stdout).toMatch(/Its latest recorded write is in batch \d+: put/);
  expect(stdout).toMatch(/the primary, gave it this place in the order/);
});

it('continues without its primary, but not without two nodes', async () => {
  await lab.run(['put', 'b', '1', ...patient]);
  expect((await lab.run(['kill', 'leader'])).code).toBe(0);
  expect((await lab.json(['incr', 'b', ...patient])).json.at('value')).toBe(2);
  expect((await lab.run(['kill', 'one'])).code).toBe(0);
  const lost = await lab.run(['put', 'b', '3', '--timeout', '500ms']);
  expect(lost).toMatchObject({ code: 2, stderr: expect.stringContaining('cannot be reached') });
  expect((await lab.up()).code).toBe(0);
  expect((await lab.run(['wait', '--for', 'converged', ...patient])).code).toBe(0);
  expect((await lab.json(['get', 'a', ...patient])).json.at('found')).toBe(true);
});

it('refuses what PBFT does not support before it changes anything', async () => {
  const before = textOf('cluster.json');
  const commands = [
    ['join'],
    ['leave', 'node1'],
    ['replace', 'node1'],
    ['configure', '--replication', '3'],
    ['workload', 'bank'],
    ['redis'],
    ['txn', '--put', 'a=2'],
    ['watch'],
    ['lock', 'name'],
    ['get', 'a', '--consistency', 'one'],
  ];
  for (const command of commands) {
    const { code, json } = await lab.json(command);
    expect([code, json.at('error', 'code')], command.join(' ')).toEqual([64, 'unsupported']);
  }
  expect((await lab.run(['up', '--consensus', 'raft'])).code).toBe(5);
  expect(textOf('cluster.json')).toBe(before);
});

it('serves a program that has only addresses and keys', async () => {
  const { members, clusterId } = parseClusterFile(textOf('cluster.json'), 'cluster.json');
  const addresses = members.map(({ node, addresses: { client }, publicKey }) => {
    return { node, address: client, publicKey };
  });
  const keys = parseKeyFile(textOf('keys', 'client.json'), 'client.json');
  const db = await connect({ addresses, keys, clusterId, consensus: 'pbft' });
  try {
    await db.put('c', 'text', { timeoutMs: 60_000 });
    const found = [];
    for await (const { key } of db.scan({ prefix: 'c', timeoutMs: 60_000 })) found.push(key);
    expect(found).toEqual(['c']);
  } finally {
    await db.close();
  }
});

it('passes the check of a workload during faults', async () => {
  const faults = [
    '--faults',
    'kill,partition',
    '--duration',
    '4s',
    '--clients',
    '4',
    '--rate',
    '50',
  ];
  expect((await lab.run(['workload', 'register', ...faults])).code).toBe(0);
  expect((await lab.json(['check'])).json.at('verdict')).toBe('valid');
});
