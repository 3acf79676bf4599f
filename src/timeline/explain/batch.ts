// Explains the latest write of a key in a PBFT cluster: its place in the order, the votes of the nodes, and
// their responses. The client believes a response that more nodes have given than may lie.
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

/** As the first node has recorded it, which is usually the primary. */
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

/** Otherwise another batch may have taken its place in a later view. */
function isExecuted(events: readonly TimelineEvent[], entry: EntryEvent): boolean {
  return events.some((event) => isExecutionOf(event, entry));
}

/** The first response of each node after the request had its place. */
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

/** A node sends its votes to all others, so each is shown once, at the node that has sent it. */
function stepsOfBatch(
  events: readonly TimelineEvent[],
  { t: proposed, group, index }: EntryEvent,
): readonly DiagramStep[] {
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

/** Only what was recorded: a busy node may have done more. */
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

/** Nodes record the true answer, also when they are corrupt and send another one. */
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

/** The name of a client is its public key. The beginning is enough to tell it from others. */
function clientOf({ client }: EntryEvent): string {
  return `client ${client?.slice(0, 8)}`;
}
