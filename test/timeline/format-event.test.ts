// Timelines in plain sentences.

import { describe, expect, it } from 'vitest';
import { nodeId } from '../../src/core/model/ids.ts';
import type { Effect } from '../../src/foundation/faults/fault.ts';
import { ClusterState } from '../../src/timeline/cluster-state.ts';
import { type FaultEvent, faultEvent, type TimelineEvent } from '../../src/timeline/event.ts';
import {
  activityOf,
  EventFormatter,
  type EventLine,
  sentenceOf,
} from '../../src/timeline/format-event.ts';

function sentences(...events: readonly TimelineEvent[]): readonly string[] {
  const clusterState = new ClusterState();
  const formatter = new EventFormatter();
  const lines: EventLine[] = [];
  for (const event of events) {
    const line = formatter.describe(event, clusterState);
    if (line !== null) lines.push(line);
    clusterState.apply(event);
  }
  return lines.map(({ text }) => text);
}

const condition = (t: number, node: string, now: 'up' | 'killed' | 'paused'): TimelineEvent => ({
  t,
  kind: 'condition',
  node,
  condition: now,
});

const role = (
  t: number,
  node: string,
  facts: { readonly role: 'leader' | 'follower'; readonly term: number; readonly group?: number },
): TimelineEvent => ({ t, kind: 'role', node, group: 0, leader: null, ...facts });

const node1 = nodeId('node1');
const node2 = nodeId('node2');
const node3 = nodeId('node3');
const nodes = [node1, node2, node3];
const fault = (t: number, effect: Effect, phase: 'start' | 'end' = 'start'): TimelineEvent =>
  faultEvent({ t, id: 'f1', phase, effect, nodes });

describe('sentences', () => {
  it('say of servers only who leads, without terms or reasons', () => {
    const opening = {
      source: 'live',
      cluster: 'x',
      epochMs: null,
      partitions: 0,
      consensus: 'raft',
    } as const;
    expect(
      sentences(
        { t: 0, kind: 'opening', ...opening },
        role(0, 'db1', { role: 'leader', term: 0 }),
        role(0, 'db2', { role: 'leader', term: 0 }),
        role(0, 'db3', { role: 'follower', term: 0 }),
        role(2000, 'db3', { role: 'leader', term: 0 }),
        role(4000, 'db1', { role: 'follower', term: 0 }),
      ),
    ).toEqual(['db1 and db2 lead', 'db3 leads', 'db1 is no longer a leader']);
  });

  it('say why there is a new leader', () => {
    expect(
      sentences(
        role(0, 'node1', { role: 'leader', term: 1 }),
        condition(1000, 'node1', 'killed'),
        role(2000, 'node2', { role: 'leader', term: 2 }),
        fault(3000, { kind: 'isolate', node: node2, breaks: true }),
        role(4000, 'node3', { role: 'leader', term: 3 }),
        role(5000, 'node2', { role: 'follower', term: 3 }),
      ),
    ).toEqual([
      'node1 was elected leader in term 1',
      'node1 was killed',
      'node2 was elected leader in term 2, because node1 was killed',
      'No message reaches or leaves node2',
      'node3 was elected leader in term 3, because node2 is cut off',
      'node2 is no longer the leader: it has heard of term 3',
    ]);
  });

  it('put events together that belong together', () => {
    const believes = (t: number, node: string): TimelineEvent => ({
      t,
      kind: 'belief',
      node,
      peer: 'node3',
      belief: 'suspect',
    });
    expect(
      sentences(
        condition(0, 'node2', 'up'),
        condition(1, 'node1', 'up'),
        role(2, 'node1', { role: 'leader', term: 1, group: 4 }),
        role(3, 'node1', { role: 'leader', term: 1, group: 2 }),
        believes(4, 'node1'),
        believes(5, 'node2'),
        believes(5000, 'node4'),
        role(5001, 'node1', { role: 'follower', term: 2, group: 4 }),
        role(5002, 'node1', { role: 'leader', term: 1, group: 7 }),
      ),
    ).toEqual([
      'node1 and node2 started',
      'node1 was elected in partitions 2 and 4',
      'node1 and node2 believe that node3 may have failed',
      'node4 believes that node3 may have failed',
      'node1 stepped down in partition 4, and now leads 1',
      'node1 was elected in partition 7, and now leads 2',
    ]);
  });

  it('keep the order in which nodes restart one after the other', () => {
    expect(
      sentences(
        ...['node4', 'node3'].map((node) => condition(0, node, 'up')),
        condition(1000, 'node4', 'killed'),
        condition(1200, 'node4', 'up'),
        condition(1300, 'node3', 'killed'),
        condition(1450, 'node3', 'up'),
      ),
    ).toEqual([
      'node3 and node4 started',
      'node4 was killed',
      'node4 was started again',
      'node3 was killed',
      'node3 was started again',
    ]);
  });

  it('do not join what happened before and after an election', () => {
    expect(
      sentences(
        condition(1000, 'node1', 'killed'),
        role(1300, 'node2', { role: 'leader', term: 2 }),
        condition(1400, 'node2', 'killed'),
      ),
    ).toEqual(['node1 was killed', 'node2 was elected leader in term 2', 'node2 was killed']);
  });

  it('describe faults by their effect, and leave out what the nodes tell', () => {
    const groups = [[node3, node1], [node2]];
    const split = { kind: 'partition', groups, breaks: true, oneWay: false } as const;
    const links = { from: [node1], to: [node2], oneWay: false };
    const slow = { kind: 'slow', ...links, delayMs: 100, jitterMs: 0 } as const;
    expect(
      sentences(
        fault(0, split),
        fault(1, split, 'end'),
        fault(2, slow),
        fault(3, slow, 'end'),
        fault(4, { kind: 'kill', node: node1 }),
        fault(5, { kind: 'corrupt', node: node1, how: 'replay' }),
      ),
    ).toEqual([
      'A split separates node1 and node3 from node2',
      'The split has ended',
      'Messages are slow: node1–node2 100 ms',
      'Ended: slow node1–node2 100 ms',
      'A node is corrupt: node1 (replay)',
    ]);
  });

  it('keep the words of faults in older recordings', () => {
    const { effect: _, ...old } = fault(0, {
      kind: 'isolate',
      node: node1,
      breaks: false,
    }) as FaultEvent;
    expect(sentences(old)).toEqual(['Fault: isolate node1']);
  });

  it('leave out frequent events', () => {
    const applied = { t: 0, kind: 'applied', node: 'node1', group: 1, index: 5 } as const;
    expect(sentenceOf(applied, new ClusterState())).toBeNull();
  });
});

it('activityOf says what was done with a key', () => {
  const keys = ['x'];
  const facts = { t: 0, node: 'node1', what: 'put', keys } as const;
  const operation = { ...facts, kind: 'operation', client: 'c1', level: 'quorum', ms: 2 } as const;
  const failed = { ...operation, outcome: 'failed', why: 'overloaded', index: null } as const;
  expect(activityOf(failed, new ClusterState())).toBe('c1: put x at quorum: failed, overloaded');
  const place = { group: 3, index: 7, term: 1, client: null, transaction: null } as const;
  const entry = { ...facts, kind: 'entry', ...place } as const;
  expect(activityOf(entry, new ClusterState())).toBe('node1 logged put x: entry 7 of partition 3');
  expect(activityOf(entry, { isPbft: true })).toBe('node1 has put x in batch 7');
});
