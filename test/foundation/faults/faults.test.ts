// Every kind of fault can be parsed and described, and malformed faults are rejected.

import { describe, expect, test } from 'vitest';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import { describeFault } from '../../../src/foundation/faults/description.ts';
import { durationOf, type Fault } from '../../../src/foundation/faults/fault.ts';
import { formatFaultFile, parseFaultFile } from '../../../src/foundation/faults/file.ts';
import { faultKinds, type LiveEffect, liveKinds } from '../../../src/foundation/faults/kinds.ts';
import { MalformedFault, readFault } from '../../../src/foundation/faults/read-fault.ts';

const node1 = nodeId('node1');
const node2 = nodeId('node2');
const node3 = nodeId('node3');
const place = { members: [node1, node2, node3] };
const lasts = { at: tick(10), for: 120 };
const link = { from: node1, to: node2 };
const links = { from: [node1], to: [node2], oneWay: true };

const examples: Readonly<Record<Fault['kind'], Fault>> = {
  kill: { kind: 'kill', node: node1, ...lasts },
  'power-cut': { kind: 'power-cut', node: node1, ...lasts, tornBytes: 7, stateBatches: 1 },
  restart: { kind: 'restart', node: node1, ...lasts },
  pause: { kind: 'pause', node: node1, ...lasts },
  partition: {
    kind: 'partition',
    groups: [[node1], [node2, node3]],
    oneWay: false,
    breaks: true,
    ...lasts,
  },
  isolate: { kind: 'isolate', node: node2, breaks: false, ...lasts },
  slow: { kind: 'slow', ...links, delayMs: 100, jitterMs: 20, ...lasts },
  flaky: { kind: 'flaky', ...links, share: 0.25, ...lasts },
  dup: { kind: 'dup', ...links, oneWay: false, share: 0.5, ...lasts },
  reorder: { kind: 'reorder', ...links, to: [], share: 0.5, windowMs: 50, ...lasts },
  drop: { kind: 'drop', ...links, message: 'append', ...lasts },
  clients: { kind: 'clients', node: node1, how: 'slow', delayMs: 50, first: 3, ...lasts },
  corrupt: { kind: 'corrupt', node: node1, how: 'equivocate', ...lasts },
  skew: { kind: 'skew', node: node1, ms: -300, ...lasts },
  'clock-jump': { kind: 'clock-jump', node: node1, ms: 5000, at: tick(3) },
  'disk-slow': { kind: 'disk-slow', node: node1, delayMs: 40, ...lasts },
  'disk-full': { kind: 'disk-full', node: node1, ...lasts },
  'disk-failing': { kind: 'disk-failing', node: node1, ...lasts },
  'bit-flip': { kind: 'bit-flip', node: node1, where: 'log', block: 3, bit: 17, ...lasts },
  wipe: { kind: 'wipe', node: node1, ...lasts },
  restore: { kind: 'restore', node: node1, ...lasts },
  'foreign-frame': { kind: 'foreign-frame', ...link, stranger: 'storage', at: tick(3) },
  'garbage-frame': { kind: 'garbage-frame', ...link, content: 'flipped', at: tick(3) },
  join: { kind: 'join', node: node3, zone: 'a', at: tick(3) },
  leave: { kind: 'leave', node: node3, force: true, at: tick(3) },
  replace: { kind: 'replace', node: node2, at: tick(3) },
  configure: {
    kind: 'configure',
    replicationFactor: 5,
    deadNodeTimeoutMs: null,
    at: tick(3),
  },
  revive: { kind: 'revive', node: node2, at: tick(3) },
};

describe('a fault', () => {
  test.each(faultKinds)('of kind %s can be stored as JSON', (kind) => {
    const fault = examples[kind];
    expect(readFault(JSON.parse(JSON.stringify(fault)), place)).toEqual(fault);
    expect(durationOf(fault)).toBe('for' in fault ? 120 : 0);
  });

  test('of a running cluster can be stored in its file', () => {
    const lose = {
      kind: 'lose',
      nodes: [],
      key: 'a*',
      operation: null,
      times: 1,
      before: false,
      tally: 't',
    };
    const all = { ...examples, lose: { at: 0, ...lose } };
    const active = liveKinds.map((kind, at) => {
      const { at: _, for: duration, ...effect } = { for: 0, ...all[kind] };
      return { id: `f${at + 1}`, since: 5, expires: null, effect: effect as LiveEffect };
    });
    expect(parseFaultFile(formatFaultFile(active), 'faults.json')).toEqual(active);
  });

  test('is described in one line', () => {
    expect(faultKinds.map((kind) => describeFault(examples[kind]))).toMatchInlineSnapshot(`
      [
        "kill node1, 1.2 s",
        "cut the power of node1 (7 bytes of its last write survive), 1.2 s",
        "restart node1, 1.2 s",
        "pause node1, 1.2 s",
        "split node1 | node2 node3, connections break, 1.2 s",
        "isolate node2, 1.2 s",
        "slow node1→node2 100 ms to 120 ms, 1.2 s",
        "flaky node1→node2 25 %, 1.2 s",
        "dup node1–node2 50 %, 1.2 s",
        "reorder node1→all 50 % within 50 ms, 1.2 s",
        "drop append node1→node2, 1.2 s",
        "clients slow node1 50 ms (first 3), 1.2 s",
        "corrupt node1 (equivocate), 1.2 s",
        "skew node1 -300 ms, 1.2 s",
        "skew node1 +5 s for good",
        "disk slow node1 40 ms, 1.2 s",
        "disk full node1, 1.2 s",
        "break the disk of node1, 1.2 s",
        "kill node1 and flip a bit of its log, 1.2 s",
        "wipe node1, 1.2 s",
        "put back an old copy of the data directory of node1, 1.2 s",
        "send node2 a frame of another storage as node1",
        "send node2 a damaged frame as node1",
        "add node3 in zone a",
        "remove node3, forced",
        "replace node2",
        "set replication factor 5",
        "start the removed node2 again",
      ]
    `);
  });

  test.each([
    [
      { ...examples.kill, node: 'node9' },
      'kill.node: expected one of node1, node2, node3, found "node9"',
    ],
    [{ ...examples.kill, for: 0 }, 'kill.for: expected a whole number from 1, found 0'],
    [{ ...examples.flaky, share: 1.5 }, 'flaky.share: expected a number from 0 to 1, found 1.5'],
    [{ ...examples.pause, forever: true }, 'pause.forever: expected no such field, found true'],
    [
      { ...examples['garbage-frame'], to: 'node1' },
      'garbage-frame.to: expected another node than from, found "node1"',
    ],
    [{ ...examples.slow, from: [] }, 'slow.from: expected a list of nodes, not empty, found []'],
    [
      { ...examples.partition, groups: [['node1'], []] },
      'partition.groups: expected non-empty groups without duplicate nodes, found [["node1"],[]]',
    ],
    [{ ...examples.corrupt, how: 'lie' }, 'corrupt.how: expected wrong-value or equivocate or'],
    [{ ...examples['clock-jump'], ms: undefined }, 'found nothing'],
    [{ kind: 'meteor' }, 'kind: expected kill, power-cut'],
    ['kill node1', 'fault: expected an object, found "kill node1"'],
  ])('is rejected if it is malformed: %j', (value, message) => {
    expect(() => readFault(value, place)).toThrow(MalformedFault);
    expect(() => readFault(value, place)).toThrow(message);
  });
});
