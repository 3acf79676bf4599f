// What happens in a cluster, as plain events on one clock. Live clusters, recorded runs and simulations
// produce them; the web UI, `dsys top`, `dsys explain`, reports and traces only read them.
//
//   nodes (recorder.ts) ──┐
//   processes, faults ────┼─► events, sorted by time ─► cluster-state.ts · format-event.ts · diagram.ts
//   clients ──────────────┘
//
// In a file, each event is one line of JSON. Readers skip kinds that they do not know.

import type { ConsensusName } from '../core/model/configuration.ts';
import type { NodeId } from '../core/model/ids.ts';
import type { AtNode, Moment, NodeRecord, OperationEvent } from '../database/events/node-events.ts';
import type { NodeState } from '../database/status/reachability.ts';
import { describeEffect } from '../foundation/faults/description.ts';
import type { Effect } from '../foundation/faults/fault.ts';
import { isNetworkEffect } from '../foundation/faults/kinds.ts';
import { healthyLink, linkState } from '../foundation/faults/links.ts';
import { ifPossible } from '../foundation/if-possible.ts';
import type { Passage } from './passage.ts';
import type { ProgramActivity } from './program-events.ts';
import type { ReplicaEvent } from './replica-event.ts';
import type { StatusEvent } from './status-events.ts';

/** The header of a timeline, which is its first event. */
export interface TimelineHeader extends Moment {
  readonly kind: 'opening';
  readonly source: 'live' | 'recorded' | 'simulated';
  readonly cluster: string;
  /** Milliseconds since the epoch at t = 0; null in a simulation. */
  readonly epochMs: number | null;
  /**
   * The number of partitions. 0 means that the nodes are a user's program, whose roles and keys are
   * unknown.
   */
  readonly partitions: number;
  /** Default: raft. */
  readonly consensus?: ConsensusName;
  /** Only if the nodes are etcd servers. `attached`: dsys did not start them, and cannot break them. */
  readonly etcd?: 'started' | 'attached';
  /** Only in a run of `simulate`: its programs, which are under test instead of the nodes. */
  readonly programs?: readonly string[];
  /**
   * Set for a history that has only the order of its events, without times. `t` is then an event's position
   * divided by 1000.
   */
  readonly isUntimed?: true;
}

export type NodeCondition = NodeState | 'removed';

/** A change in the state of a node's process, as seen from outside. */
export interface ConditionEvent extends AtNode {
  readonly kind: 'condition';
  readonly condition: NodeCondition;
  /** How a server has ended, for example `exit code 1: Error: no such table`. */
  readonly why?: string;
}

export interface FaultEvent extends Moment {
  readonly kind: 'fault';
  readonly id: string;
  readonly phase: 'start' | 'end';
  /** A readable description, for example `split node1 | node2 node3`. */
  readonly text: string;
  /** Missing in recordings of earlier versions. */
  readonly effect?: Effect;
  /** Affected nodes. */
  readonly nodes: readonly string[];
  /** The directed links that deliver no messages. */
  readonly cuts: readonly (readonly [from: string, to: string])[];
  /** The directed links that lose or delay some messages. */
  readonly disturbed: readonly (readonly [from: string, to: string])[];
}

/** The process that serves Redis clients. It is not a member of the cluster. */
export interface GatewayEvent extends Moment {
  readonly kind: 'gateway';
  /** Such as `127.0.0.1:6379`. */
  readonly address: string;
  readonly condition: NodeCondition;
}

/**
 * Starts or ends a time in which nobody asked the nodes for their status. The events of that time did happen,
 * but others are missing, so they do not add up to the state of the cluster.
 */
interface GapEvent extends Moment {
  readonly kind: 'gap';
  readonly phase: 'start' | 'end';
}

/** The cluster was deleted, or replaced by another one with the same name. */
interface RemovalEvent extends Moment {
  readonly kind: 'removal';
}

/** A scenario or lesson shows a piece of text. */
export interface PassageEvent extends Moment {
  readonly kind: 'passage';
  readonly passage: Passage;
}

/**
 * The verdict on a run. The time of a violation is when it became visible; other verdicts are at the end of
 * the run.
 */
export interface VerdictEvent extends Moment {
  readonly kind: 'verdict';
  readonly verdict: 'valid' | 'invalid' | 'unknown';
  /** What is violated, or why there is no verdict; empty for a valid run. */
  readonly why: string;
  /** Further explanation by the checker, one step in each line. */
  readonly story: readonly string[];
  /** How the data differs from that of a correct run. The first row has the headings. */
  readonly table?: readonly (readonly string[])[];
  /** What was checked, what was left out, and which faults took effect. */
  readonly evidence: readonly string[];
  /** The operations that contradict each other. */
  readonly witness: readonly WitnessOperation[];
  /** Operations that show when the data went wrong. They may repeat those of the witness. */
  readonly clues?: readonly Clue[];
  /**
   * Explains a failed test that has no witness. `times` are the times of the events that the sentences
   * mention.
   */
  readonly explanation?: {
    readonly sentences: readonly string[];
    readonly times: readonly number[];
  };
}

/** What has led to the verdict. It is stored, because a page may get only a part of the other events. */
export interface CauseEvent extends Moment {
  readonly kind: 'cause';
  /** A `Cause` of explain/findings.ts. */
  readonly json: string;
}

export interface Clue extends WitnessOperation {
  /**
   * Why the operation matters: it is the lost or repeated write, the last correct read, the first wrong
   * read, or a later read.
   */
  readonly role: 'write' | 'right' | 'wrong' | 'result';
  /** A sentence about what the operation shows; may be empty. */
  readonly remark: string;
}

export interface WitnessOperation extends OperationEvent {
  readonly text: string;
  /** The operation's line in the history file. */
  readonly line: number;
  /** The JSON of the value that it wrote, and of the value that it returned. */
  readonly written: string | null;
  readonly returned: string | null;
}

export type TimelineEvent =
  | TimelineHeader
  | ConditionEvent
  | GatewayEvent
  | CauseEvent
  | GapEvent
  | RemovalEvent
  | StatusEvent
  | NodeRecord
  | FaultEvent
  | PassageEvent
  | ReplicaEvent
  | ProgramActivity
  | VerdictEvent;

const kinds: Readonly<Record<TimelineEvent['kind'], true>> = {
  opening: true,
  condition: true,
  gateway: true,
  cause: true,
  gap: true,
  removal: true,
  health: true,
  member: true,
  partition: true,
  load: true,
  role: true,
  election: true,
  link: true,
  belief: true,
  message: true,
  entry: true,
  applied: true,
  operation: true,
  rate: true,
  fault: true,
  conflict: true,
  note: true,
  passage: true,
  replica: true,
  log: true,
  source: true,
  state: true,
  topology: true,
  step: true,
  'sql-transaction': true,
  verdict: true,
  skipped: true,
};

export function formatEvents(events: Iterable<TimelineEvent>): string {
  let text = '';
  for (const event of events) text += `${JSON.stringify(event)}\n`;
  return text;
}

/** Skips lines that are damaged, such as the last one of an interrupted recording. */
export function parseEvents(text: string): TimelineEvent[] {
  return text.split('\n').flatMap((line) => parseEvent(line) ?? []);
}

function parseEvent(line: string): TimelineEvent | null {
  if (line === '') return null;
  const value: unknown = ifPossible(() => JSON.parse(line));
  return isEvent(value) ? value : null;
}

function isEvent(value: unknown): value is TimelineEvent {
  if (typeof value !== 'object' || value === null) return false;
  const { kind, t } = value as { readonly kind?: unknown; readonly t?: unknown };
  return typeof t === 'number' && typeof kind === 'string' && Object.hasOwn(kinds, kind);
}

/** A fault as an event, with the links that it cuts or degrades. */
export function faultEvent(options: {
  readonly t: number;
  readonly id: string;
  readonly phase: FaultEvent['phase'];
  readonly effect: Effect;
  /** All nodes of the cluster. */
  readonly nodes: readonly NodeId[];
}): FaultEvent {
  const { t, id, phase, effect, nodes } = options;
  const cuts: [string, string][] = [];
  const disturbed: [string, string][] = [];
  for (const from of isNetworkEffect(effect) ? nodes : []) {
    for (const to of nodes) {
      if (from === to || !isNetworkEffect(effect)) continue;
      const state = linkState([effect], { from, to });
      if (state.isCut) cuts.push([from, to]);
      else if (state !== healthyLink) disturbed.push([from, to]);
    }
  }
  const text = describeEffect(effect);
  return { t, kind: 'fault', id, phase, text, effect, nodes: nodesOf(effect), cuts, disturbed };
}

function nodesOf(effect: Effect): readonly string[] {
  if ('node' in effect) return [effect.node];
  if (effect.kind === 'lose') return effect.nodes;
  if ('groups' in effect) return effect.groups.flat();
  return 'from' in effect ? [effect.from, effect.to].flat() : [];
}
