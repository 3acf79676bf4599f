// Explains the latest write of a key in a PBFT cluster: its place in the order, the votes of the nodes, and
// their responses. The client accepts a response once f + 1 nodes have given it.
//
//   client ─ put ─► all nodes · node1 ─ pre-prepare ─► the others · prepare · commit ─ ok ─► client

import { liarsMax, quorumOf } from '../../core/model/configuration.ts';
import type { EntryEvent, OperationEvent } from '../../database/events/node-events.ts';
import { type ClusterState, clusterStateAt } from '../cluster-state.ts';
import type { TimelineEvent } from '../event.ts';
import { listOf } from '../format-event.ts';
import { type DiagramStep, type KeyFacts, type Outcome, stepsOfOperation } from './steps.ts';

/** Slow nodes may execute a write this much later than the others. */
const aftermathMs = 2000;

export function explainBatch(
  facts: KeyFacts,
  {
    events,
    clusterState,
  }: { readonly events: readonly TimelineEvent[]; readonly clusterState: ClusterState },
) {
  const { key, partition, version, isRead } = facts;
  const place = placeInOrder(facts, clusterState.leaderOf(partition), 'is');
  const entry = latestWrite(events, key);
  if (entry === undefined) {
    const none = isRead
      ? 'It has no value, and no write to it was recorded.'
      : 'Too few nodes have answered to say whether it has a value.';
    const old = 'Its last write happened too long ago: nodes remember only their latest steps.';
    return { sentences: [place, version === null ? none : old], steps: [], began: null };
  }
  const answers = responsesTo(events, entry);
  const then = clusterStateAt(events, entry.t);
  const began = Math.min(entry.t, ...answers.map(({ t, ms }) => t - ms));
  const steps = [...answers.flatMap(stepsOfOperation), ...stepsOfBatch(events, entry)];
  return {
    sentences: [
      place,
      `Its latest recorded write is in batch ${entry.index}: ${entry.what}, by ${clientOf(entry)}.`,
      ...voteSentences(events, entry, then),
      ...responseSentences(answers, then),
    ],
    steps: steps.filter(({ t }) => t <= began + aftermathMs).sort((a, b) => a.t - b.t),
    began,
  };
}

/** The latest executed write of the key, as recorded by the first node that saw it, usually the primary. */
function latestWrite(events: readonly TimelineEvent[], key: string): EntryEvent | undefined {
  const writes = events.filter(
    (event): event is EntryEvent => event.kind === 'entry' && event.keys.includes(key),
  );
  const latest = writes.findLast((entry) => isExecuted(events, entry));
  return writes.find(({ index, client }) => index === latest?.index && client === latest.client);
}

export function placeInOrder(
  { key, replicas }: KeyFacts,
  primary: ReturnType<ClusterState['leaderOf']>,
  verb: 'is' | 'was',
): string {
  const stored = `${key} is stored by ${replicas.length === 0 ? 'all nodes' : listOf(replicas)}.`;
  if (primary === null) return `${stored} No node ${verb} known to be the primary.`;
  return `${stored} ${primary.node} ${verb} the primary (view ${primary.term}).`;
}

/** Whether a write that failed or timed out has taken effect after all. */
export function orderSentence({ failed, entry, events }: Outcome): string {
  if (failed.outcome === 'failed') return 'It was not written.';
  if (entry === undefined)
    return 'It has no place in the order yet. A node that has received it may still propose it.';
  const executed = events.find((event) => isExecutionOf(event, entry));
  if (executed === undefined)
    return `It is in batch ${entry.index}. Whether a node has executed it was not recorded.`;
  const late = Math.round(executed.t - failed.began);
  return `It took effect: batch ${entry.index} was executed ${late} ms after the request.`;
}

function isExecutionOf(event: TimelineEvent, { t, index }: EntryEvent): boolean {
  return event.kind === 'applied' && event.index >= index && event.t >= t;
}

/** True if the entry's batch was executed. If not, another batch may have replaced it in a later view. */
function isExecuted(events: readonly TimelineEvent[], entry: EntryEvent): boolean {
  return events.some((event) => isExecutionOf(event, entry));
}

/** The first response of each node after the request was ordered. */
function responsesTo(
  events: readonly TimelineEvent[],
  { t, client, what, keys }: EntryEvent,
): readonly OperationEvent[] {
  const first = new Map<string | null, OperationEvent>();
  for (const event of events) {
    if (event.kind !== 'operation' || event.client !== client || event.what !== what) continue;
    const isResponse = event.t >= t && event.t <= t + aftermathMs && event.keys[0] === keys[0];
    if (isResponse && !first.has(event.node)) first.set(event.node, event);
  }
  return [...first.values()];
}

/**
 * The diagram steps of a batch. A node sends each vote to all others, but it is shown only once, at its
 * sender.
 */
function stepsOfBatch(events: readonly TimelineEvent[], entry: EntryEvent): readonly DiagramStep[] {
  const { group, index } = entry;
  // If a busy primary did not record the entry, this is that of a backup, which follows its pre-prepare.
  const isCause = (each: TimelineEvent) =>
    each.kind === 'message' &&
    each.what === 'pre-prepare' &&
    each.index === index &&
    each.node === entry.node &&
    each.t <= entry.t;
  const proposed = (events.findLast(isCause) ?? entry).t;
  const steps = new Map<string, DiagramStep>();
  const add = (step: DiagramStep): void => {
    const name = `${step.from} ${step.to} ${step.text}`;
    if (!steps.has(name)) steps.set(name, step);
  };
  for (const event of events) {
    if (event.t < proposed || !('group' in event) || event.group !== group) continue;
    const { t, node } = event;
    if (event.kind === 'applied' && event.index >= index)
      add({ t, from: node, to: null, text: `executes ${index}` });
    if (event.kind !== 'message' || event.index !== index) continue;
    const { from, what } = event;
    if (what === 'pre-prepare') add({ t, from, to: node, text: `${what} ${index}` });
    else if (what === 'prepare' || what === 'commit')
      add({ t, from, to: null, text: `${what} ${index}`, did: what });
  }
  return [...steps.values()];
}

/** Describes the recorded votes. A busy node may have sent votes that it did not record. */
function voteSentences(
  events: readonly TimelineEvent[],
  entry: EntryEvent,
  clusterState: ClusterState,
): readonly string[] {
  const { nodes } = clusterState;
  const primary = clusterState.followedLeaderOf(entry.group)?.node;
  const steps = stepsOfBatch(events, entry);
  const voters = (vote: DiagramStep['did']): readonly string[] =>
    steps.flatMap(({ from, did }) => (did === vote ? [from] : [])).sort();
  const prepared = voters('prepare');
  const committed = voters('commit');
  const quorum = `${quorumOf('pbft', nodes.size)} of ${nodes.size} nodes are enough`;
  return [
    ...(primary === undefined ? [] : [`${primary}, the primary, gave it this place in the order.`]),
    ...(prepared.length === 0 ? [] : [`${listOf(prepared)} agreed (prepare).`]),
    ...(committed.length === 0 ? [] : [`${listOf(committed)} committed it; ${quorum}.`]),
  ];
}

/**
 * Describes the responses. A corrupt node records its true response, even though it sends a different one.
 */
function responseSentences(
  answers: readonly OperationEvent[],
  clusterState: ClusterState,
): readonly string[] {
  const names = answers.flatMap(({ node }) => node ?? []).sort();
  const corrupt = names.filter((node) => clusterState.isCorrupt(node));
  const honest = names.filter((node) => !corrupt.includes(node));
  const needed = `The client needs ${liarsMax(clusterState.nodes.size) + 1} equal responses.`;
  return [
    ...(honest.length === 0 ? [] : [`${listOf(honest)} gave the same response. ${needed}`]),
    ...corrupt.map((node) => `${node} is corrupt, so it may have given another response.`),
  ];
}

/** A client's name is its public key, whose first characters are enough to identify it. */
function clientOf({ client }: EntryEvent): string {
  return `client ${client?.slice(0, 8)}`;
}
