// The timeline of a cluster under full load, for the replay in the page.

import { Quota } from '../../src/database/events/operations.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';

const busyMs = 10_000;
const operationsPerSecond = 5000;
const busyNodes = 9;
const busyPartitions = 64;

/** Nine nodes that all lead partitions. Each records as much as its quota admits. */
export function busyTimeline(): readonly TimelineEvent[] {
  const names = Array.from({ length: busyNodes }, (_, at) => `node${at + 1}`);
  const nodeAt = (at: number): string => names[at % busyNodes] ?? '';
  const quotas = new Map(names.map((name) => [name, new Quota()]));
  const events: TimelineEvent[] = [
    { t: 0, kind: 'opening', source: 'simulated', cluster: 'busy', epochMs: null, partitions: 64 },
    ...names.map((node) => ({ t: 0, kind: 'condition', node, condition: 'up' }) as const),
  ];
  for (let group = 0; group <= busyPartitions; group++) {
    const leader = nodeAt(group);
    for (const at of [0, 1, 2]) {
      const role = at === 0 ? 'leader' : 'follower';
      events.push({ t: 1, kind: 'role', node: nodeAt(group + at), group, role, term: 1, leader });
    }
  }
  const record = (group: number, event: TimelineEvent & { readonly node: string }): void => {
    const quota = quotas.get(event.node);
    quota?.onTurn(event.t);
    if (quota?.admits(group) === true) events.push(event);
  };
  for (let index = 1; index <= (busyMs / 1000) * operationsPerSecond; index++) {
    const t = 2 + (index * 1000) / operationsPerSecond;
    const group = 1 + (index % busyPartitions);
    const leader = nodeAt(group);
    const entry = { t, kind: 'entry', group, index, term: 1, what: 'put', client: 'c' } as const;
    const facts = { t, kind: 'message', group, index, term: 1, transaction: null } as const;
    for (const at of [0, 1, 2]) {
      const node = nodeAt(group + at);
      record(group, { ...entry, node, keys: [`k${index}`], transaction: null });
      record(group, { t, kind: 'applied', node, group, index });
      if (at === 0) continue;
      record(group, { ...facts, node, from: leader, what: 'append' });
      record(group, { ...facts, node: leader, from: node, what: 'appended' });
    }
    if (index % (operationsPerSecond / 5) !== 0) continue;
    const done = operationsPerSecond / 5 / busyNodes;
    for (const node of names)
      events.push({ t, kind: 'rate', node, ms: 200, done, failed: 0, p50: 1.5, p99: 6 });
  }
  return events;
}
