// Tests checkpoints and copies of the state (Castro and Liskov 1999, section 4.3).

import { expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { pbftBounds } from '../../../src/core/pbft/contract.ts';
import { type Flight, PbftCluster, request } from './cluster.ts';

const bounds = { checkpointBatches: 2 };
const keys = ['u', 'v', 'w', 'x', 'y', 'z'];

/** Node d has missed several checkpoints. */
function withNodeBehind(): PbftCluster {
  const cluster = new PbftCluster({ bounds });
  cluster.crash('d');
  for (const key of keys) cluster.propose(key);
  cluster.restart('d');
  return cluster;
}

test('A checkpoint is stable when a quorum has signed it', () => {
  const cluster = new PbftCluster({ bounds });
  cluster.change = ({ from, message }) =>
    message.kind === 'checkpoint' && from !== 'b' ? null : message;
  cluster.propose('x');
  cluster.propose('y');
  expect(cluster.view('a')).toMatchObject({ executed: 2, stable: 0 });
  cluster.change = ({ message }) => message;
  cluster.tick(30);
  expect(cluster.view('a')).toMatchObject({ executed: 2, stable: 2 });
  const kinds = [...cluster.member('a').rows.values()].map(({ kind }) => kind);
  expect(kinds).not.toContain('slot');
});

test('Nothing is ordered two checkpoints ahead', () => {
  const cluster = new PbftCluster({ bounds });
  const batch = [request('x')];
  for (const sequence of [4, 5]) {
    const signed = cluster.vote('a', 'prepare', { sequence, batch });
    cluster.inject('a', 'b', { kind: 'pre-prepare', signed, batch });
  }
  const voted = cluster.sentOf('prepare').filter(({ from }) => from === 'b');
  expect(new Set(voted.map(({ message }) => message.signed.statement.sequence))).toEqual(
    new Set([4]),
  );
});

test('A node that is far behind copies the state of another one', () => {
  const cluster = withNodeBehind();
  expect(cluster.member('d').applied).toEqual([]);
  cluster.tick(100);
  expect(cluster.member('d').applied).toEqual(keys);
  expect(cluster.sentOf('state').length).toBeGreaterThanOrEqual(keys.length);
});

test('A state is copied although each chunk takes longer than the first timeout', () => {
  const cluster = withNodeBehind();
  const delayTicks = 8 * pbftBounds.repeatTicks;
  const due = new Map<number, Flight[]>();
  for (let now = 0; now < 20 * delayTicks; now++) {
    cluster.change = (flight) => {
      if (flight.message.kind !== 'state') return flight.message;
      due.set(now + delayTicks, [...(due.get(now + delayTicks) ?? []), flight]);
      return null;
    };
    cluster.tick(1);
    for (const { from, to, message } of due.get(now) ?? []) cluster.inject(from, to, message);
  }
  expect(cluster.member('d').applied).toEqual(keys);
});

test('A state that does not match its digest is refused, and another node is asked', () => {
  const cluster = withNodeBehind();
  const lies = new Set<string>();
  cluster.change = ({ from, message }) => {
    if (message.kind !== 'state' || (lies.size > 0 && !lies.has(from))) return message;
    lies.add(from);
    return { ...message, rows: [] };
  };
  cluster.tick(400);
  expect(lies.size).toBe(1);
  expect(cluster.member('d').applied).toEqual(keys);
});

test('A checkpoint is not forgotten when all nodes restart', () => {
  const cluster = new PbftCluster({ bounds: { checkpointBatches: 2 } });
  cluster.change = ({ message }) => (message.kind === 'checkpoint' ? null : message);
  for (const key of ['1', '2', '3', '4']) cluster.propose(key);
  cluster.change = ({ message }) => message;
  for (const name of ['a', 'b', 'c', 'd']) cluster.crash(name);
  for (const name of ['a', 'b', 'c', 'd']) cluster.restart(name);
  cluster.tick(100);
  cluster.propose('5');
  cluster.tick(100);
  expect(cluster.applied).toEqual(Array(4).fill(['1', '2', '3', '4', '5']));
});

test('A node that copies from a liar, which never comes to an end, asks another one', () => {
  const cluster = withNodeBehind();
  let liar: string | null = null;
  let asked = 0;
  let isSilent = false;
  cluster.change = ({ to, from, message }) => {
    if (message.kind === 'ask-state') {
      liar ??= to;
      if (to !== liar) return message;
      asked = message.chunk;
      return { ...message, chunk: 0 };
    }
    if (message.kind !== 'state' || from !== liar) return message;
    if (isSilent) return null;
    isSilent = true;
    return { ...message, chunk: asked, rows: [] };
  };
  for (let i = 0; i < 3000; i++) {
    isSilent = false;
    cluster.tick(1);
  }
  expect(cluster.member('d').applied).toEqual(keys);
  expect(liar).not.toBeNull();
});

test('A state is copied with the word of one honest node, if the others of the quorum are down', () => {
  const cluster = new PbftCluster({ bounds });
  cluster.crash('d');
  for (const key of ['u', 'v']) cluster.propose(key);
  expect(cluster.view('a').stable).toBe(2);
  cluster.change = ({ message }) => (message.kind === 'checkpoint' ? null : message);
  for (const key of ['w', 'x']) cluster.propose(key);
  cluster.change = ({ message }) => message;
  for (const name of ['a', 'b', 'c']) cluster.crash(name);
  for (const name of ['a', 'b', 'd']) cluster.restart(name);
  cluster.tick(200);
  expect(cluster.member('d').applied).toEqual(['u', 'v', 'w', 'x']);
  expect(cluster.view('d').stable).toBe(4);
  cluster.propose('y');
  cluster.tick(200);
  expect(cluster.applied).toEqual(Array(3).fill(['u', 'v', 'w', 'x', 'y']));
});

test('A liar cannot add rows to a copy', () => {
  const cluster = withNodeBehind();
  let liar: string | null = null;
  cluster.change = ({ from, message }) => {
    if (message.kind === 'state') liar ??= from;
    if (message.kind !== 'state' || from !== liar) return message;
    return { ...message, rows: Array.from({ length: 200_000 }, () => message.rows).flat() };
  };
  cluster.tick(400);
  expect(liar).not.toBeNull();
  expect(cluster.member('d').applied).toEqual(keys);
});

test('Rows that arrive after a complete copy are not added to it', () => {
  const cluster = withNodeBehind();
  let liar: string | null = null;
  cluster.change = ({ from, to, message }) => {
    if (message.kind === 'state') liar ??= from;
    if (message.kind !== 'state' || from !== liar) return message;
    const rows = Array.from({ length: message.proof.statement.rows }, () => message.rows).flat();
    cluster.member(to).pbft.step(nodeId(from), { ...message, rows });
    return { ...message, chunk: message.chunk + 1, rows };
  };
  cluster.tick(400);
  expect(liar).not.toBeNull();
  expect(cluster.member('d').applied).toEqual(keys);
});
