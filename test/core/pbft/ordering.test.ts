// Tests the normal case of PBFT (Castro and Liskov 1999, section 4.2). The nodes are a, b, c and d; a is the
// primary and may lie.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import type { Batch } from '../../../src/core/model/statement.ts';
import type { PbftMessage } from '../../../src/core/pbft/contract.ts';
import { largeRequest, PbftCluster, request } from './cluster.ts';

const first = [request('first')];
const second = [request('second')];

function prePrepare(cluster: PbftCluster, batch: Batch, told = batch): PbftMessage {
  const signed = cluster.vote('a', 'prepare', { sequence: 1, batch: told });
  return { kind: 'pre-prepare', signed, batch };
}

/** The batches for which the node has sent `prepare` votes. */
function votesOf(cluster: PbftCluster, name: string): ReadonlySet<string> {
  const own = cluster.sentOf('prepare').filter(({ from }) => from === name);
  return new Set(own.map(({ message }) => message.signed.statement.digest));
}

test.each([4, 7])('All of %i nodes execute the requests in the same order', (nodes) => {
  const cluster = new PbftCluster({ nodes });
  for (const key of ['x', 'y', 'z']) cluster.propose(key);
  expect(cluster.applied).toEqual(Array(nodes).fill(['x', 'y', 'z']));
});

test('A request is executed once, although it arrives several times', () => {
  const cluster = new PbftCluster();
  const signed = request('x');
  for (const name of 'abcd') {
    cluster.member(name).pbft.propose(signed);
    cluster.member(name).pbft.propose(signed);
  }
  cluster.run();
  cluster.inject('b', 'a', { kind: 'relay', request: signed });
  cluster.tick(50);
  expect(cluster.applied).toEqual(Array(4).fill(['x']));
});

test('A large request is sent again only rarely while the votes are late, and is executed in the end', () => {
  const cluster = new PbftCluster({ bounds: { patienceTicks: 100 } });
  cluster.change = ({ message }) => (message.kind === 'prepare' ? null : message);
  const large = largeRequest('x', 1 << 20);
  for (const name of 'abcd') cluster.member(name).pbft.propose(large);
  cluster.tick(90);
  const count = (kind: string, from: string, to: string) =>
    cluster.sent.filter(
      (each) => each.message.kind === kind && each.from === from && each.to === to,
    ).length;
  expect(count('pre-prepare', 'a', 'b')).toBe(3);
  expect(count('relay', 'b', 'a')).toBe(1);
  cluster.change = ({ message }) => message;
  cluster.tick(30);
  expect(cluster.applied).toEqual(Array(4).fill(['x']));
});

describe('A backup accepts a pre-prepare message provided that', () => {
  test('it has not accepted one for the same view and place with a different digest', () => {
    const cluster = new PbftCluster();
    for (const batch of [first, second]) cluster.inject('a', 'b', prePrepare(cluster, batch));
    expect([...votesOf(cluster, 'b')]).toEqual([cluster.member('b').seals.digestOf(first)]);
  });

  test('the digest is that of the batch', () => {
    const cluster = new PbftCluster();
    cluster.inject('a', 'b', prePrepare(cluster, first, second));
    expect(votesOf(cluster, 'b').size).toBe(0);
  });

  test('the client has signed the requests', () => {
    const cluster = new PbftCluster();
    const changed = first.map((one) => ({ ...one, operation: { kind: 'get', key: 'z' } as const }));
    cluster.inject('a', 'b', prePrepare(cluster, changed));
    expect(votesOf(cluster, 'b').size).toBe(0);
  });

  test('it is from the primary', () => {
    const cluster = new PbftCluster();
    const signed = cluster.vote('c', 'prepare', { sequence: 1, batch: first });
    cluster.inject('c', 'b', { kind: 'pre-prepare', signed, batch: first });
    expect(votesOf(cluster, 'b').size).toBe(0);
  });
});

test('A node keeps its promise to accept no other batch when it restarts', () => {
  const cluster = new PbftCluster();
  cluster.inject('a', 'b', prePrepare(cluster, first));
  cluster.crash('b');
  cluster.restart('b');
  cluster.inject('a', 'b', prePrepare(cluster, second));
  expect([...votesOf(cluster, 'b')]).toEqual([cluster.member('b').seals.digestOf(first)]);
});

test('Votes for different batches do not count together', () => {
  const cluster = new PbftCluster();
  cluster.change = () => null;
  cluster.inject('a', 'b', prePrepare(cluster, first));
  for (const [name, batch] of [
    ['c', second],
    ['d', second],
  ] as const) {
    const signed = cluster.vote(name, 'prepare', { sequence: 1, batch });
    cluster.inject(name, 'b', { kind: 'prepare', signed });
  }
  expect(cluster.sentOf('commit')).toEqual([]);
  const signed = cluster.vote('c', 'prepare', { sequence: 2, batch: first });
  cluster.inject('c', 'b', { kind: 'prepare', signed });
  expect(cluster.sentOf('commit')).toEqual([]);
});

test('Votes of different views do not count together', () => {
  const cluster = new PbftCluster();
  cluster.change = () => null;
  cluster.inject('a', 'b', prePrepare(cluster, first));
  const vote = (name: string, kind: 'prepare' | 'commit', view: number) => {
    const signed = cluster.vote(name, kind, { view, sequence: 1, batch: first });
    cluster.inject(name, 'b', { kind, signed });
  };
  vote('c', 'prepare', 0);
  vote('c', 'commit', 0);
  vote('d', 'commit', 1);
  expect(cluster.member('b').applied).toEqual([]);
  vote('a', 'commit', 0);
  expect(cluster.member('b').applied).toEqual(['first']);
});

test('Two nodes never execute different batches, even if the primary proposes two', () => {
  const cluster = new PbftCluster();
  const one = request('one', 1);
  const other = request('other', 2);
  cluster.change = ({ from, to, message }) => {
    if (from !== 'a' || message.kind !== 'pre-prepare') return message;
    return prePrepare(cluster, to === 'b' ? [one] : [other]);
  };
  for (const name of 'abcd')
    for (const each of [one, other]) cluster.member(name).pbft.propose(each);
  cluster.run();
  cluster.tick(200);
  const [, b = [], ...others] = cluster.applied;
  expect([...new Set(b)].sort()).toEqual(['one', 'other']);
  expect(others).toEqual([b, b]);
});

test('A node that has left the view alone executes what the others commit, although one withholds its votes', () => {
  const cluster = new PbftCluster();
  cluster.member('d').pbft.onPeerDown(nodeId('a'));
  cluster.change = ({ from, to, message }) =>
    from === 'c' && to === 'd' && message.kind === 'commit' ? null : message;
  cluster.propose('x');
  expect(cluster.member('d').applied).toEqual([]);
  cluster.tick(30);
  expect(cluster.member('d').applied).toEqual(['x']);
});
