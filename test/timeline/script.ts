// Timelines of `dsys test`, written as short scripts. Each line begins with its time in milliseconds:
//
//   10 c1 > n1 write {"value":8}     a message; with x instead of >, a lost one
//   12 split n1 | n2 n3              a split, which `heal` ends
//   14 n1 killed                     a condition
//   16 n1 logs some text             a line of its standard error

import { nodeId } from '../../src/core/model/ids.ts';
import { faultEvent, type TimelineEvent, type WitnessOperation } from '../../src/timeline/event.ts';
import { eventOfLogLine } from '../../src/timeline/program-events.ts';
import { verdictEvent } from '../../src/timeline/verdict.ts';

const nodes = ['n1', 'n2', 'n3'].map(nodeId);

export function timelineOf(script: string): TimelineEvent[] {
  const opening = { source: 'recorded', cluster: 'test', epochMs: null, partitions: 0 } as const;
  const events: TimelineEvent[] = [
    { t: 0, kind: 'opening', ...opening },
    ...nodes.map((node) => ({ t: 0, kind: 'condition', node, condition: 'up' }) as const),
  ];
  for (const line of script.trim().split('\n')) events.push(eventOf(line.trim(), events));
  return events;
}

function eventOf(line: string, before: readonly TimelineEvent[]): TimelineEvent {
  const [time, first = '', second = '', ...rest] = line.split(' ');
  const t = Number(time);
  if (first === 'heal') {
    const last = before.findLast((event) => event.kind === 'fault');
    if (last === undefined) throw new Error(`nothing to heal: ${line}`);
    return { ...last, t, phase: 'end' };
  }
  if (first === 'split') {
    const sides = [second, ...rest].join(' ').split(' | ');
    const groups = sides.map((side) => side.split(' ').map(nodeId));
    const effect = { kind: 'partition', groups, oneWay: false, breaks: false } as const;
    return faultEvent({ t, id: `f${t}`, phase: 'start', effect, nodes });
  }
  if (second === 'logs') return eventOfLogLine(t, first, rest.join(' '));
  if (second === 'killed' || second === 'crashed' || second === 'up')
    return { t, kind: 'condition', node: first, condition: second };
  const [node = '', what = '', fields = '{}'] = rest;
  const client = [first, node].find((name) => name.startsWith('c'));
  const request = client === undefined ? {} : { request: Number(client.slice(1)) };
  const program = { sentAt: t, isLost: second === 'x', fields, ...request };
  const unknown = { group: null, index: null, term: null, transaction: null };
  return { t, kind: 'message', from: first, node, what, ...unknown, program };
}

/** `span`: when it began and ended. Its client has the number of its node. */
export function operationAt(
  node: string,
  text: string,
  [start, t]: readonly [number, number],
): WitnessOperation {
  const [what = '', ...rest] = text.split(' ');
  const value = rest.at(-1) ?? null;
  return {
    t,
    kind: 'operation',
    node,
    client: `client ${node.slice(1)}`,
    what,
    keys: [],
    text,
    level: null,
    ms: t - start,
    outcome: 'ok',
    why: null,
    index: null,
    line: start,
    written: text.includes('→') ? null : value,
    returned: text.includes('→') ? value : null,
  };
}

export function violationOf(...witness: readonly WitnessOperation[]) {
  const why = 'the operations contradict each other';
  return verdictEvent(witness.at(-1)?.t ?? 0, { verdict: 'invalid', why, witness });
}
