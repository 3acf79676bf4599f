// The path of one operation through the cluster, as steps between a client and the nodes:
//
//   client ─ put ─► node2 ─ append 118 ─► node1 ─ stored 118 ─► node2 ─ ok ─► client

import type { EntryEvent, OperationEvent } from '../../database/events/node-events.ts';
import type { TimelineEvent } from '../event.ts';

/** A message from one lane to another, or (`to` null) something that happens in one lane. */
export interface DiagramStep {
  readonly t: number;
  readonly from: string;
  readonly to: string | null;
  readonly text: string;
  readonly isLost?: true;
  /** What the node has done with the entry or batch. */
  readonly did?: 'stored' | 'applied' | 'prepare' | 'commit';
}

/** The lane of the client. No node can have this name, because of the space. */
export const clientLane = 'the client';
/** A pseudo lane for rows that concern all lanes. */
export const allLanes = 'all lanes';

/** A position in the log of a partition. */
interface Position {
  readonly group: number;
  readonly index: number;
  readonly term: number;
}

/** The request of a client and the response, as the node that answered has recorded them. */
export function stepsOfOperation(operation: OperationEvent): readonly DiagramStep[] {
  const { t, ms, node, what, keys, level, outcome, why } = operation;
  if (node === null) return [];
  const answer = outcome === 'ok' ? 'ok' : `${outcome}: ${why ?? 'no reason'}`;
  return [
    {
      t: t - ms,
      from: clientLane,
      to: node,
      text: [what, keys[0], level].filter(Boolean).join(' '),
    },
    { t, from: node, to: clientLane, text: answer },
  ];
}

/** A client may try again many times until its deadline. Shows the first and the last attempt. */
export function stepsOfAttempts(attempts: readonly OperationEvent[]): readonly DiagramStep[] {
  const [first, second, ...others] = attempts;
  const last = others.pop();
  if (first === undefined || second?.node == null || last === undefined || others.length === 0)
    return attempts.flatMap(stepsOfOperation);
  const text = `… ${others.length + 1} more attempts`;
  return [
    ...stepsOfOperation(first),
    { t: second.t, from: clientLane, to: null, text },
    ...stepsOfOperation(last),
  ];
}

/** How an entry reached the replicas: the first message or change on each node that includes it. */
export function stepsOfEntry(
  events: readonly TimelineEvent[],
  { group, index, term }: Position,
): readonly DiagramStep[] {
  const added = events.find(
    (event) =>
      event.kind === 'entry' &&
      event.group === group &&
      event.index === index &&
      event.term === term,
  );
  if (added?.kind !== 'entry') return [];
  // If the leader was too busy to record the entry, `added` comes from a follower. In that case, find the
  // append that brought the entry there.
  const cause = events.find(
    (event) =>
      event.kind === 'message' &&
      event.what === 'append' &&
      event.node === added.node &&
      event.group === group &&
      event.term === term &&
      (event.index ?? 0) >= index &&
      event.t <= added.t,
  );
  const logged = { t: added.t, from: added.node, to: null, text: `logs ${index}` };
  const steps: DiagramStep[] = [];
  const seen = new Set<string>();
  for (const event of events) {
    if (event === added) steps.push(logged);
    const step = event.t < (cause ?? added).t ? null : stepOf(event, { group, index });
    if (step === null) continue;
    const name = `${step.from} ${step.to} ${step.text}`;
    if (!seen.has(name)) steps.push(step);
    seen.add(name);
  }
  return steps;
}

/** null: the event does not concern the entry. */
function stepOf(
  event: TimelineEvent,
  { group, index }: Omit<Position, 'term'>,
): DiagramStep | null {
  if (!('group' in event) || event.group !== group) return null;
  const { t } = event;
  if (event.kind === 'applied' && event.index >= index)
    return { t, from: event.node, to: null, text: `applies ${index}`, did: 'applied' };
  if (event.kind !== 'message' || (event.index ?? 0) < index) return null;
  const { from, node: to } = event;
  if (event.what === 'append') return { t, from, to, text: `append ${index}` };
  return event.what === 'appended' ? { t, from, to, text: `stored ${index}`, did: 'stored' } : null;
}

/** The steps for what happened to nodes and links in this period, which may explain a failure. */
export function stepsOfFailure(
  events: readonly TimelineEvent[],
  { group, from, until }: { readonly group: number; readonly from: number; readonly until: number },
): readonly DiagramStep[] {
  return events.flatMap((event): DiagramStep[] => {
    if (event.t < from || event.t > until) return [];
    const { t } = event;
    if (event.kind === 'condition')
      return [{ t, from: event.node, to: null, text: `is ${event.condition}` }];
    if (event.kind === 'fault') {
      const node = event.nodes[0];
      const text = event.phase === 'start' ? event.text : `over: ${event.text}`;
      return node === undefined ? [] : [{ t, from: node, to: null, text }];
    }
    if (event.kind !== 'role' || event.group !== group) return [];
    if (event.role === 'leader')
      return [{ t, from: event.node, to: null, text: `leads, term ${event.term}` }];
    if (event.role !== 'candidate' && event.role !== 'pre-candidate') return [];
    const text = event.role === 'candidate' ? 'asks for votes' : 'asks for pre-votes';
    return [{ t, from: event.node, to: null, text }];
  });
}

/** The present state of a key. */
export interface KeyFacts {
  readonly key: string;
  readonly partition: number;
  /** The nodes that store it. */
  readonly replicas: readonly string[];
  /** The log index of its present version; null: it has none. */
  readonly version: number | null;
  /** False if no replica answered; then the version is unknown. */
  readonly isRead: boolean;
  /** Values that lost a conflict; the latest last. */
  readonly conflicts: readonly { readonly winner: string; readonly loser: string }[];
}

/** An operation that has failed, as its client saw it. */
export interface FailedOperation {
  /** For example `put-k3f9`. */
  readonly id: string;
  readonly what: string;
  readonly key: string;
  readonly client: string | null;
  readonly level: string;
  /** In milliseconds: since the epoch in the file of failures, otherwise on the clock of the timeline. */
  readonly began: number;
  readonly ended: number;
  readonly outcome: 'failed' | 'unknown';
  readonly message: string;
}

/** A failed write, with its log entry if it got one. */
export interface Outcome {
  readonly failed: FailedOperation;
  readonly entry: EntryEvent | undefined;
  readonly events: readonly TimelineEvent[];
}
