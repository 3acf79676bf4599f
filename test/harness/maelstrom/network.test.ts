// Tests the network between programs on a manual clock: its delays, and every fault of a link.

import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import type { NetworkEffect } from '../../../src/foundation/faults/kinds.ts';
import { type Envelope, type Latency, Network } from '../../../src/harness/maelstrom/network.ts';
import { nodeNames } from '../../../src/harness/maelstrom/program-system.ts';
import { messageOf } from '../../../src/harness/maelstrom/protocol.ts';
import { ManualTimer } from '../../database/faults/test-network.ts';

const nodes = nodeNames({ nodes: 3 });
const links = { from: nodes.slice(0, 1), to: [], oneWay: false };
const split = { kind: 'partition', groups: [links.from], oneWay: false, breaks: false } as const;

function network(
  effects: NetworkEffect[],
  meanMs = 0,
  distribution: Latency['distribution'] = 'constant',
) {
  const timer = new ManualTimer();
  const delays: number[] = [];
  const numbers: unknown[] = [];
  const lost: Envelope[] = [];
  const deliver = ({ sentAt, message }: Envelope): void => {
    delays.push(timer.monotonicMs() - sentAt);
    numbers.push(message.body.number);
  };
  const latency = { meanMs, distribution };
  const board = new Network({
    nodes,
    latency,
    timer,
    random: seededRandom(1),
    deliver,
    lose: (each) => lost.push(each),
  });
  board.change(effects);
  const send = (from: string, to: string, count = 1) => {
    for (let number = 0; number < count; number++)
      board.send(from, messageOf(from, to, { number }));
    timer.advance(5000);
    return { delays: delays.splice(0), numbers: numbers.splice(0) };
  };
  return { board, timer, send, lost };
}

it('delays messages between nodes and services, keeps their order, and counts them', () => {
  const { board, send } = network([{ kind: 'slow', ...links, delayMs: 30, jitterMs: 0 }], 100);
  expect(send('n2', 'n3', 3)).toEqual({ delays: [100, 100, 100], numbers: [0, 1, 2] });
  expect(send('n2', 'n1').delays).toEqual([130]);
  expect(send('n1', 'lin-kv').delays).toEqual([100]);
  expect([send('c1', 'n1').delays, send('n1', 'c1').delays]).toEqual([[0], [0]]);
  expect([board.sent, board.backlog]).toEqual([5, 0]);
});

it.each([
  ['uniform', 0],
  ['exponential', Math.exp(-2)],
] as const)('%s delays have their mean and their tail', (distribution, beyondTwice) => {
  const { delays } = network([], 100, distribution).send('n1', 'n2', 4000);
  expect(delays.reduce((sum, each) => sum + each) / 4000).toBeCloseTo(100, -1);
  expect(delays.filter((ms) => ms > 200).length / 4000).toBeCloseTo(beyondTwice, 1);
  expect(new Set(delays).size).toBeGreaterThan(150);
});

it('a split cuts only links between nodes, also in one direction', () => {
  const passing = (oneWay: boolean) =>
    ['n1 n2', 'n2 n1', 'n2 n3', 'n1 n1', 'c1 n1', 'n1 seq-kv'].filter((link) => {
      const [from = '', to = ''] = link.split(' ');
      return network([{ ...split, oneWay }]).send(from, to).numbers.length > 0;
    });
  expect(passing(false)).toEqual(['n2 n3', 'n1 n1', 'c1 n1', 'n1 seq-kv']);
  expect(passing(true)).toEqual(['n2 n1', ...passing(false)]);
});

it('a split takes the messages on their way, even those in the name of a client', () => {
  const { board, timer, lost } = network([], 100);
  board.send('n1', messageOf('c1', 'n2', {}));
  board.change([split]);
  timer.advance(100);
  expect(lost).toHaveLength(1);
});

it('loses, doubles and reorders messages', () => {
  const numbersOf = (effect: NetworkEffect) => network([effect]).send('n1', 'n2', 1000).numbers;
  expect(numbersOf({ kind: 'flaky', ...links, share: 0.3 }).length).toBeCloseTo(700, -2);
  expect(numbersOf({ kind: 'dup', ...links, share: 0.3 }).length).toBeCloseTo(1300, -2);
  const mixed = numbersOf({ kind: 'reorder', ...links, share: 0.3, windowMs: 20 });
  expect(new Set(mixed).size).toBe(1000);
  expect(mixed).not.toEqual([...mixed.keys()]);
});
