// Explains what happened to a key or to one operation: where the key is stored, who led its partition, the
// path of the latest write, and why an operation failed. Everything comes from the timeline, except the
// present state of the key, which the caller provides.

import { quorumOf } from '../../core/model/configuration.ts';
import type { EntryEvent, OperationEvent } from '../../database/events/node-events.ts';
import { scopeOf } from '../../foundation/faults/description.ts';
import { type ClusterState, clusterStateAt } from '../cluster-state.ts';
import type { TimelineEvent } from '../event.ts';
import { listOf } from '../format-event.ts';
import { explainBatch, orderSentence, placeInOrder } from './batch.ts';
import {
  type DiagramStep,
  type FailedOperation,
  type KeyFacts,
  type Outcome,
  stepsOfAttempts,
  stepsOfEntry,
  stepsOfFailure,
  stepsOfOperation,
} from './steps.ts';

export interface Explanation {
  readonly sentences: readonly string[];
  /** In order of time. */
  readonly steps: readonly DiagramStep[];
  /** When the operation began. The times of the steps are shown relative to it. */
  readonly began: number | null;
}

/** How long after the client's response the steps of a write are still shown, since replicas may lag. */
const aftermathMs = 2000;

export function explainKey(facts: KeyFacts, events: readonly TimelineEvent[]): Explanation {
  const { key, partition: group, version } = facts;
  const clusterState = clusterStateAt(events, Number.POSITIVE_INFINITY);
  if (clusterState.isPbft) return explainBatch(facts, { events, clusterState });
  const leader = clusterState.leaderOf(group);
  const where = [`${placeOf(facts)} ${leaderWords(leader, 'leads')}`];
  const conflicts = conflictSentences(facts);
  const entry = events.findLast(
    (event): event is EntryEvent =>
      event.kind === 'entry' &&
      event.group === group &&
      event.keys.includes(key) &&
      (version === null || event.index <= version) &&
      isKept(events, event) &&
      isCommitted(events, event, version),
  );
  if (entry === undefined) {
    const lost = `Its last write happened too long ago: nodes remember only their latest steps.`;
    const none = facts.isRead
      ? 'It has no value, and no write to it was recorded.'
      : 'No replica could be asked whether it has a value.';
    const sentences = [...where, version === null ? none : lost, ...conflicts];
    return { sentences, steps: [], began: null };
  }
  const operation = operationOf(events, entry);
  const began = operation === undefined ? entry.t : operation.t - operation.ms;
  const until = (operation?.t ?? entry.t) + aftermathMs;
  const steps = [
    ...(operation === undefined ? [] : stepsOfOperation(operation)),
    ...stepsOfEntry(events, entry),
    ...stepsOfFailure(events, { group, from: began, until: operation?.t ?? entry.t }),
  ].filter(({ t }) => t <= until);
  // A step can be earlier than `began`, if the response belongs to a retry and the first attempt had already
  // reached the log.
  const first = Math.min(began, ...steps.map(({ t }) => t));
  return {
    sentences: [
      ...where,
      writeSentence(entry, operation),
      ...ackSentences(steps, facts),
      ...conflicts,
    ],
    steps: inOrder(steps),
    began: first,
  };
}

export function explainFailure(
  failed: FailedOperation,
  facts: KeyFacts,
  events: readonly TimelineEvent[],
): Explanation {
  const { began, ended, what, key, level, client } = failed;
  const { partition: group } = facts;
  const written = events.filter(
    (event): event is EntryEvent =>
      event.kind === 'entry' && event.group === group && client !== null && event.client === client,
  );
  const before = clusterStateAt(events, began);
  const { isPbft } = before;
  const leader = before.followedLeaderOf(group);
  // In a PBFT cluster, a request that was not executed is ordered again, so its last entry counts.
  const kept = isPbft ? written.at(-1) : written.find((each) => isKept(events, each));
  const entry = kept ?? written[0];
  const effect = isPbft ? orderSentence : effectSentence;
  const answers = events.filter(
    (event): event is OperationEvent =>
      event.kind === 'operation' && event.keys.includes(key) && belongsTo(event, failed),
  );
  const steps = [
    ...stepsOfAttempts(answers),
    ...(entry === undefined ? [] : stepsOfEntry(events, entry)).filter(
      // Skip the later steps of an entry that was replaced, because they belong to its replacement.
      ({ t }) => t <= ended || (entry !== undefined && isKept(events, entry)),
    ),
    ...stepsOfFailure(events, { group, from: began, until: ended }),
  ];
  return {
    sentences: [
      `${what} ${key} at ${level}: ${failed.message}.`,
      isPbft
        ? placeInOrder(facts, leader, 'was')
        : `${placeOf(facts)} ${leaderWords(leader, 'led')}`,
      ...causesOf({ failed, facts, events }),
      ...(what === 'get' ? [] : [effect({ failed, entry, events })]),
    ],
    steps: inOrder(steps),
    began,
  };
}

function inOrder(steps: readonly DiagramStep[]): readonly DiagramStep[] {
  return [...steps].sort((a, b) => a.t - b.t);
}

/**
 * False if the leader of a later term has overwritten the entry. That shows as a recorded entry with a higher
 * term at the same or a lower index. It cannot be missed, because nodes always record the first entry of a
 * term.
 */
function isKept(events: readonly TimelineEvent[], { group, index, term }: EntryEvent): boolean {
  return !events.some(
    (event) =>
      event.kind === 'entry' && event.group === group && event.index <= index && event.term > term,
  );
}

/**
 * True if the entry's write took effect. A transaction writes only when its outcome is committed, which may
 * be in another entry.
 */
function isCommitted(
  events: readonly TimelineEvent[],
  { group, index, what, transaction }: EntryEvent,
  version: number | null,
): boolean {
  if (transaction === null) return true;
  if (what === 'commit') return index === version;
  return events.some(
    (event) =>
      event.kind === 'entry' &&
      event.group === group &&
      event.transaction === transaction &&
      event.what === 'resolve-committed' &&
      event.index === version,
  );
}

/** The operation of a client that wrote the entry. */
function operationOf(
  events: readonly TimelineEvent[],
  { t, what, client, index, keys }: EntryEvent,
): OperationEvent | undefined {
  return events.findLast((event): event is OperationEvent => {
    if (event.kind !== 'operation' || !keys.some((key) => event.keys.includes(key))) return false;
    // A write at `one` gets its response before it is merged.
    if (what === 'merge') return event.level === 'one' && event.what !== 'get' && event.t <= t;
    return event.client === client && (event.index === index || event.what === 'transact');
  });
}

/**
 * True if the event is an attempt of the failed operation. Reads have no client name, so they are matched
 * by time.
 */
function belongsTo(
  event: OperationEvent,
  { client, began, ended, what }: FailedOperation,
): boolean {
  if (client !== null) return event.client === client;
  return event.what === what && event.t - event.ms >= began && event.t <= ended + 1;
}

function placeOf({ key, partition, replicas }: KeyFacts): string {
  const nodes = replicas.length === 0 ? '' : `, stored by ${listOf(replicas)}`;
  return `${key} is in partition ${partition}${nodes}.`;
}

function leaderWords(leader: ReturnType<ClusterState['leaderOf']>, verb: 'leads' | 'led'): string {
  if (leader !== null) return `${leader.node} ${verb} it (term ${leader.term}).`;
  return verb === 'leads' ? 'No running node leads it.' : 'No node remembers its leader.';
}

function writeSentence(entry: EntryEvent, operation: OperationEvent | undefined): string {
  const { what, index, term, client, transaction } = entry;
  const by = transaction === null ? client : `transaction ${transaction}`;
  const level = operation?.level == null ? '' : ` at ${operation.level}`;
  const how = what === 'merge' ? 'a write at one, which was merged' : `${what}${level}`;
  const writer = by === null ? '' : `, by ${by}`;
  return `Its latest recorded write is entry ${index} of term ${term}: ${how}${writer}.`;
}

/**
 * Describes which replicas stored and applied the entry. A busy or restarted node may have done more than
 * it recorded.
 */
function ackSentences(steps: readonly DiagramStep[], { replicas }: KeyFacts): readonly string[] {
  const having = (what: DiagramStep['did']): readonly string[] =>
    replicas.filter((node) => steps.some(({ from, did }) => from === node && did === what));
  const stored = having('stored');
  const applied = having('applied');
  return [
    ...(stored.length === 0 ? [] : [`${listOf(stored)} confirmed it to the leader.`]),
    ...(applied.length === 0 ? [] : [`${listOf(applied)} applied it.`]),
  ];
}

function conflictSentences({ conflicts }: KeyFacts): readonly string[] {
  const last = conflicts.at(-1);
  if (last === undefined) return [];
  const times = conflicts.length === 1 ? 'One conflict' : `${conflicts.length} conflicts`;
  return [
    `${times}: two clients wrote at one, and neither had seen the other's value. ` +
      `${last.winner} won over ${last.loser}; see dsys conflicts.`,
  ];
}

/** Whether a write that failed or timed out has taken effect after all. */
function effectSentence({ failed, entry, events }: Outcome): string {
  if (failed.outcome === 'failed') return 'It was not written.';
  if (entry === undefined)
    return 'No node remembers adding it to its log. A paused or separated node may still do it.';
  if (!isKept(events, entry))
    return 'It has no effect: the next leader did not have its entry, and replaced it.';
  const applied = events.find(
    (event) =>
      event.kind === 'applied' &&
      event.group === entry.group &&
      event.index >= entry.index &&
      event.t >= entry.t,
  );
  if (applied === undefined)
    return (
      `${entry.node} added it to its log as entry ${entry.index}. ` +
      'Whether a majority has stored it was not recorded.'
    );
  const late = Math.round(applied.t - failed.began);
  return `It took effect: entry ${entry.index} was committed ${late} ms after the request.`;
}

interface Failure {
  readonly failed: FailedOperation;
  readonly facts: KeyFacts;
  readonly events: readonly TimelineEvent[];
}

/**
 * Explains why an operation failed, from the state of the partition's leader and replicas at that time.
 * Returns sentences, the most important first, or none if the timeline shows nothing unusual.
 */
function causesOf(failure: Failure): readonly string[] {
  const { failed, events } = failure;
  const clusterState = clusterStateAt(events, failed.ended);
  const causes = [
    ...lostLeader(failure),
    ...separated(failure, clusterState),
    ...stopped(failure, clusterState),
    ...locked(failure),
    ...corrupt(clusterState),
  ];
  return [...causes, ...elected(failure)];
}

const ended: readonly string[] = ['killed', 'paused', 'stopped', 'crashed'];

/** Reports if the leader was killed or paused during the operation. */
function lostLeader({ failed, facts, events }: Failure): readonly string[] {
  const before = clusterStateAt(events, failed.began).followedLeaderOf(facts.partition)?.node;
  const lost = events.findLast(
    (event) =>
      event.kind === 'condition' &&
      event.node === before &&
      ended.includes(event.condition) &&
      event.t >= failed.began &&
      event.t <= failed.ended,
  );
  if (lost?.kind !== 'condition') return [];
  const ms = Math.round(lost.t - failed.began);
  const { leader } = clusterStateAt(events, failed.began).words;
  return [`${lost.node}, the ${leader}, was ${wordOf(lost.condition)} ${ms} ms after the request.`];
}

/** Reports the faults that cut a node off from so many replicas that it has no quorum. */
function separated({ facts }: Failure, clusterState: ClusterState): readonly string[] {
  const { replicas } = facts;
  const quorum = quorumOf(clusterState.isPbft ? 'pbft' : 'raft', replicas.length);
  const { enough } = clusterState.words;
  return [...clusterState.faults.values()].flatMap(({ id, text, cuts }) => {
    const isCut = (a: string, b: string): boolean =>
      cuts.some(([from, to]) => from === a && to === b);
    const alone = replicas.filter((node) => {
      const others = replicas.filter((other) => other === node || !isCut(node, other));
      return others.length < quorum;
    });
    if (alone.length === 0) return [];
    return [
      `Fault ${id} (${text}) kept ${listOf(alone)} from reaching a ${enough} of the replicas.`,
    ];
  });
}

function stopped({ facts: { replicas } }: Failure, { nodes }: ClusterState): readonly string[] {
  const down = replicas.flatMap((name) => {
    const condition = nodes.get(name)?.condition ?? 'up';
    return condition === 'up' || condition === 'suspect' ? [] : [{ name, condition }];
  });
  if (down.length === 0) return [];
  const left = replicas.filter((name) => !down.some((each) => each.name === name));
  const states = down.map(({ name, condition }) => `${name} was ${condition}`);
  const others = left.length === 0 ? 'no replica was left' : `only ${listOf(left)} could answer`;
  return [`${listOf(states)}, so ${others}.`];
}

/** Reports corrupt nodes, whose silence or forged messages look like a node that is down. */
function corrupt({ faults }: ClusterState): readonly string[] {
  const nodes = [...faults.values()].flatMap(({ effect }) =>
    effect?.kind === 'corrupt' ? [scopeOf(effect)] : [],
  );
  return nodes.length === 0 ? [] : [`Corrupt at that time: ${listOf(nodes)}.`];
}

/** Reports an unfinished transaction that had locked the key. */
function locked({ failed, facts, events }: Failure): readonly string[] {
  const inPartition = events.filter(
    (event): event is EntryEvent =>
      event.kind === 'entry' && event.group === facts.partition && event.t <= failed.ended,
  );
  const lock = inPartition.findLast(
    ({ what, keys, reads = [] }) => what === 'prepare' && [...keys, ...reads].includes(facts.key),
  );
  if (lock === undefined) return [];
  const isOver = inPartition.some(
    ({ what, transaction, t }) =>
      transaction === lock.transaction && what.startsWith('resolve') && t < failed.ended,
  );
  if (isOver) return [];
  return [
    `Transaction ${lock.transaction} had locked the key, and its outcome had not arrived yet.`,
  ];
}

/** Reports the next leader that was elected after the operation began. */
function elected({ failed, facts, events }: Failure): readonly string[] {
  const next = events.find(
    (event) =>
      event.kind === 'role' &&
      event.group === facts.partition &&
      event.role === 'leader' &&
      event.t > failed.began,
  );
  if (next?.kind !== 'role') return [];
  const ms = Math.round(next.t - failed.began);
  const { leader, term } = clusterStateAt(events, next.t).words;
  return [`${next.node} became the ${leader} ${ms} ms after the request (${term} ${next.term}).`];
}

function wordOf(condition: string): string {
  return condition === 'crashed' ? 'lost' : condition;
}
