// Tests which faults an error names, and that its hint fits the state of the nodes.

import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import type { ProcessState } from '../../../src/database/faults/blame.ts';
import { diagnose } from '../../../src/database/faults/diagnosis.ts';
import {
  advice,
  adviceText,
  DsysError,
  type DsysErrorOptions,
  dsys,
} from '../../../src/foundation/errors.ts';
import type { LiveEffect } from '../../../src/foundation/faults/kinds.ts';

const node1 = nodeId('node1');
const links = { from: [node1], to: [], oneWay: false };
const isolate = (node: string): LiveEffect => ({
  kind: 'isolate',
  node: nodeId(node),
  breaks: false,
});
const slow = (delayMs: number): LiveEffect => ({ kind: 'slow', ...links, delayMs, jitterMs: 0 });
const refuse: LiveEffect = { kind: 'clients', node: node1, how: 'refuse', delayMs: 0, first: null };
const rule = { nodes: [], operation: null, times: 1, before: false, tally: '' };
const lose = (key: string): LiveEffect => ({ kind: 'lose', key, ...rule });

const unavailable: DsysErrorOptions = {
  code: 'unavailable',
  message: 'too few replicas',
  hint: [advice`start a node (${dsys`start node2`})`, ', or write with --consistency one'],
  details: { replicas: ['node1', 'node2', 'node3'], reachable: ['node1'] },
};
const unknown: DsysErrorOptions = {
  code: 'outcome-unknown',
  outcome: 'unknown',
  message: 'no response',
  hint: 'read the key before you write it again',
  details: { operation: 'put', key: 'order:1', timeoutMs: 2000 },
};
const notRunning: DsysErrorOptions = {
  code: 'not-running',
  message: 'node1 does not answer',
  hint: advice`start it: ${dsys`start node1`}`,
  details: { node: 'node1' },
};

/** The nodes node1 to node3 run, unless `states` says otherwise; null: it is not in cluster.json. */
function diagnosed(
  error: DsysErrorOptions,
  effects: readonly LiveEffect[],
  states: Readonly<Record<string, ProcessState | null>> = {},
): DsysError {
  const all = { node1: 'running', node2: 'running', node3: 'running', ...states } as const;
  const members = Object.entries(all).flatMap(([node, state]) =>
    state ? [[node, state] as const] : [],
  );
  const faults = effects.map((effect, at) => ({
    id: `f${at + 1}`,
    since: 0,
    expires: null,
    effect,
  }));
  const readFacts = () => ({ faults, nodes: new Map(members) });
  // An error may pass through several layers that each diagnose it.
  return diagnose(diagnose(new DsysError(error), readFacts), readFacts) as DsysError;
}

describe('an error', () => {
  it.each<[string, DsysErrorOptions, LiveEffect]>([
    ['an isolated node', unavailable, isolate('node1')],
    ['lost messages', unavailable, { kind: 'flaky', ...links, share: 1 }],
    [
      'a cut link between replicas that cannot elect a leader',
      {
        code: 'unavailable',
        message: '',
        details: { ...unavailable.details, reason: 'no-leader', reachable: ['node1', 'node2'] },
      },
      { kind: 'flaky', from: [nodeId('node2')], to: [node1], oneWay: true, share: 1 },
    ],
    ['dropped votes', unavailable, { kind: 'drop', ...links, message: 'vote' }],
    ['a long delay', unknown, slow(3000)],
    ['a slow disk', unknown, { kind: 'disk-slow', node: node1, delayMs: 1000 }],
    ['a rule for its key', unknown, lose('order:*')],
    ['refused clients', notRunning, refuse],
    [
      'a clock that is weeks behind',
      { code: 'clock-ahead', message: '' },
      { kind: 'skew', node: node1, ms: -1e10 },
    ],
  ])('names %s', (_, error, effect) => {
    const { hint, details, code, outcome } = diagnosed(error, [effect]);
    expect(hint).toMatch(/^the fault f1 \(.+\) may be the cause; end it: dsys heal f1/);
    expect(hint).not.toContain('dsys start');
    expect(details.faults).toEqual(['f1']);
    expect([code, outcome]).toEqual([error.code, error.outcome ?? 'failed']);
  });

  it.each<[string, DsysErrorOptions, LiveEffect]>([
    ['duplicates', unknown, { kind: 'dup', ...links, share: 1 }],
    ['a short delay', unknown, slow(20)],
    ['a wrong clock', unknown, { kind: 'skew', node: node1, ms: 60_000 }],
    ['a rule for other keys', unknown, lose('user:*')],
    ['a fault of clients if a node has responded', unavailable, refuse],
    ['a split if the client cannot connect', notRunning, isolate('node1')],
    ['any fault for a missing key', { code: 'key-not-found', message: '' }, isolate('node1')],
  ])('does not blame %s', (_, error, effect) => {
    expect(diagnosed(error, [effect]).hint).not.toContain('heal');
  });

  it('does not blame a fault if the missing replicas are down anyway', () => {
    const down = { node2: 'stopped', node3: 'stopped', node4: 'running' } as const;
    expect(diagnosed(unavailable, [isolate('node4')], down).hint).toBe(
      'start a node (dsys start node2), or write with --consistency one',
    );
  });

  it('ends only the faults that it blames, and keeps its other advice', () => {
    expect(diagnosed(unavailable, [slow(20), isolate('node2')], { node3: 'paused' }).hint).toBe(
      'the fault f2 (isolate node2) may be the cause; end it: dsys heal f2; ' +
        'resume the paused node: dsys resume node3, or write with --consistency one',
    );
  });

  it('says to end a full disk before it says to start its node', () => {
    const full = { kind: 'disk-full', node: node1 } as const;
    expect(diagnosed(notRunning, [full], { node1: 'disk-full' }).hint).toMatch(
      /\(disk full node1\).* dsys heal f1; start it: dsys start node1$/,
    );
  });

  it.each([null, 'removed'] as const)('does not name a node that was removed (%s)', (node2) => {
    expect(diagnosed(unavailable, [], { node2, node3: 'stopped' }).hint).toBe(
      'start the stopped node: dsys start node3, or write with --consistency one',
    );
  });

  it('does not say to start a node that runs', () => {
    expect(diagnosed(notRunning, []).hint).toBe('see dsys status');
  });

  it('keeps the wording of the library', () => {
    const libraryWording = { message: 'in other words', hint: 'raise timeoutMs' };
    const { message, hint = '' } = diagnosed({ ...unknown, libraryWording }, [
      refuse,
    ]).libraryWording;
    expect(message).toBe('in other words');
    expect(adviceText(hint)).toMatch(/dsys heal f1; raise timeoutMs$/);
  });
});
