// What happens in a cluster, as plain events on one clock. Live clusters, recorded runs and simulations
// produce them; the page, `dsys top`, `dsys explain`, reports and traces only read them.
//
//   nodes (recorder.ts) ──┐
//   processes, faults ────┼─► events, sorted by time ─► cluster-state.ts · format-event.ts · diagram.ts
//   clients ──────────────┘
//
// In a file, each event is one line of JSON. Readers skip kinds that they do not know.

import type { ConsensusName } from '../../core/model/configuration.ts';
import type { NodeId } from '../../core/model/ids.ts';
import type { Consistency } from '../../core/model/operation.ts';
import type { ElectionDecision } from '../../core/raft/contract.ts';
import { describeEffect } from '../faults/description.ts';
import { type Effect, isNetworkEffect } from '../faults/fault.ts';
import { healthyLink, linkState } from '../faults/links.ts';
import type { Moment } from './moment.ts';
import type { Passage } from './passage.ts';
import type { ProgramActivity, Stack } from './program-events.ts';
import type { ReplicaEvent } from './replica-event.ts';

interface AtNode extends Moment {
  readonly node: string;
}

/** The first event. */
export interface TimelineHeader extends Moment {
  readonly kind: 'opening';
  readonly source: 'live' | 'recorded' | 'simulated';
  readonly cluster: string;
  /** Milliseconds since the epoch at t = 0; null in a simulation. */
  readonly epochMs: number | null;
  /** 0: the nodes are a user's program, whose roles and keys are unknown. */
  readonly partitions: number;
  /** Default: raft. */
  readonly consensus?: ConsensusName;
  /** Only in a run of `simulate`: its programs, which are under test instead of the nodes. */
  readonly programs?: readonly string[];
  /** For a history that tells only the order of its events: `t` is then their position, in thousandths. */
  readonly isUntimed?: true;
}

export type NodeCondition =
  | 'starting'
  | 'up'
  | 'paused'
  | 'suspect'
  | 'unreachable'
  | 'stopped'
  | 'killed'
  | 'crashed'
  | 'removed';

/** What the process of a node does, seen from outside. */
export interface ConditionEvent extends AtNode {
  readonly kind: 'condition';
  readonly condition: NodeCondition;
  /** How a server has crashed, for example `exit code 1: Error: no such table`. */
  readonly why?: string;
}

export type Role = 'leader' | 'follower' | 'candidate' | 'learner' | 'none';

/**
 * The role of a node in a Raft group has changed. `none`: it no longer has a replica. In a PBFT cluster, the
 * leader is the primary, the term is the view, and a candidate wants another view.
 */
export interface RoleEvent extends AtNode {
  readonly kind: 'role';
  /** 0: the control group. */
  readonly group: number;
  readonly role: Role;
  readonly term: number;
  readonly leader: string | null;
}

/** What a node has decided in an election of the control group, and why. */
export interface ElectionEvent extends AtNode {
  readonly kind: 'election';
  readonly decision: ElectionDecision;
}

/** A node was connected to a peer, or lost the connection. */
interface LinkEvent extends AtNode {
  readonly kind: 'link';
  readonly peer: string;
  readonly isConnected: boolean;
}

/** What a node believes about a peer. */
export interface BeliefEvent extends AtNode {
  readonly kind: 'belief';
  readonly peer: string;
  readonly belief: 'unknown' | 'alive' | 'suspect' | 'dead' | 'left';
}

/** The node has received a message. */
export interface MessageEvent extends AtNode {
  readonly kind: 'message';
  readonly from: string;
  readonly what: string;
  readonly group: number | null;
  /** The log index that it is about: the last entry sent or acknowledged. */
  readonly index: number | null;
  readonly term: number | null;
  readonly transaction: string | null;
  /** Only between the nodes of `dsys test`, where every message passes through dsys. */
  readonly program?: {
    readonly sentAt: number;
    readonly isLost: boolean;
    /** The beginning of its body, without type and ids. */
    readonly fields: string;
    /** The same for the request of a client and its response. */
    readonly request?: number;
    /** Where it was sent. */
    readonly stack?: Stack;
  };
}

/**
 * The node has added an entry to its log. In a PBFT cluster: the primary has given a request its place in the
 * order, where `index` is the number of the batch.
 */
export interface EntryEvent extends AtNode {
  readonly kind: 'entry';
  readonly group: number;
  readonly index: number;
  readonly term: number;
  readonly what: string;
  /** Keys that it writes, unless its transaction is aborted. */
  readonly keys: readonly string[];
  /** Keys that a transaction only reads. */
  readonly reads?: readonly string[];
  readonly client: string | null;
  readonly transaction: string | null;
}

/** The node has applied all entries up to `index`. */
interface AppliedEvent extends AtNode {
  readonly kind: 'applied';
  readonly group: number;
  readonly index: number;
}

/** A client's request was answered; in a recorded run, as the client saw it. */
export interface OperationEvent extends Moment {
  readonly kind: 'operation';
  /** The node that answered; null if unknown. */
  readonly node: string | null;
  readonly client: string;
  readonly what: string;
  readonly keys: readonly string[];
  readonly level: Consistency | null;
  /** How long it took. It began at `t - ms`. */
  readonly ms: number;
  readonly outcome: 'ok' | 'failed' | 'unknown';
  /** The reason of a refusal, or the error that the client got. */
  readonly why: string | null;
  /** The log index of the version that it wrote or read. */
  readonly index: number | null;
  /** Text that was written or read, if the source knows it. */
  readonly value?: string | null;
  /** As a checker prints it, without its key: `cas 1 to 2`. */
  readonly text?: string;
  /** The same with its JSON, if `text` is only a summary. */
  readonly fullText?: string;
}

/** How many operations ended in the last `ms`, at one node or (null) in the whole cluster. */
export interface RateEvent extends Moment {
  readonly kind: 'rate';
  readonly node: string | null;
  readonly ms: number;
  readonly done: number;
  readonly failed: number;
  /** Latencies in milliseconds; null if none was measured. */
  readonly p50: number | null;
  readonly p99: number | null;
}

export interface FaultEvent extends Moment {
  readonly kind: 'fault';
  readonly id: string;
  readonly phase: 'start' | 'end';
  /** For people, for example `split node1 | node2 node3`. */
  readonly text: string;
  /** Missing in recordings of earlier versions. */
  readonly effect?: Effect;
  /** Affected nodes. */
  readonly nodes: readonly string[];
  /** Links that no message passes, by direction. */
  readonly cuts: readonly (readonly [from: string, to: string])[];
  /** Links that lose or delay messages, by direction. */
  readonly disturbed: readonly (readonly [from: string, to: string])[];
}

/** The process that serves Redis clients. It is no member of the cluster. */
export interface GatewayEvent extends Moment {
  readonly kind: 'gateway';
  /** Such as `127.0.0.1:6379`. */
  readonly address: string;
  readonly condition: NodeCondition;
}

/** Merging a write at `one` found another write of the key that neither writer had seen. */
interface ConflictEvent extends AtNode {
  readonly kind: 'conflict';
  readonly group: number;
  /** All entries up to this index are applied. The conflict is in one of the latest. */
  readonly index: number;
}

/** A command of a user, or something that a node reported. */
interface NoteEvent extends Moment {
  readonly kind: 'note';
  readonly node: string | null;
  readonly text: string;
}

/** A scenario or lesson says something. */
export interface PassageEvent extends Moment {
  readonly kind: 'passage';
  readonly passage: Passage;
}

/** The verdict on a run. A violation is at the moment when it became visible, any other at the end. */
export interface VerdictEvent extends Moment {
  readonly kind: 'verdict';
  readonly verdict: 'valid' | 'invalid' | 'unknown';
  /** What is violated, or why there is no verdict; empty for a valid run. */
  readonly why: string;
  /** Further explanation by the checker, one step in each line. */
  readonly story: readonly string[];
  /** What was checked, what was left out, and which faults took effect. */
  readonly evidence: readonly string[];
  /** The operations that contradict each other. */
  readonly witness: readonly WitnessOperation[];
  /** Operations that show when the data went wrong. They may repeat those of the witness. */
  readonly clues?: readonly Clue[];
  /** For a test that has failed without a witness. `times`: those of the events that the sentences name. */
  readonly explanation?: {
    readonly sentences: readonly string[];
    readonly times: readonly number[];
  };
}

export interface Clue extends WitnessOperation {
  /** The write that was lost or repeated, the last right read, the first wrong one, or a later one. */
  readonly role: 'write' | 'right' | 'wrong' | 'result';
  /** What it shows, as a sentence; may be empty. */
  readonly remark: string;
}

export interface WitnessOperation extends OperationEvent {
  readonly text: string;
  /** In the history. */
  readonly line: number;
  /** The JSON of the value that it wrote, and of the value that it returned. */
  readonly written: string | null;
  readonly returned: string | null;
}

/** The node was busy, and did not record this many events of the kinds above. */
interface SkippedEvent extends AtNode {
  readonly kind: 'skipped';
  readonly events: number;
}

/** What a node records about itself. */
export type NodeRecord =
  | RoleEvent
  | ElectionEvent
  | LinkEvent
  | BeliefEvent
  | MessageEvent
  | EntryEvent
  | AppliedEvent
  | OperationEvent
  | ConflictEvent
  | RateEvent
  | NoteEvent
  | SkippedEvent;

export type TimelineEvent =
  | TimelineHeader
  | ConditionEvent
  | GatewayEvent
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
  verdict: true,
  skipped: true,
};

export function formatEvents(events: Iterable<TimelineEvent>): string {
  let text = '';
  for (const event of events) text += `${JSON.stringify(event)}\n`;
  return text;
}

/** Microseconds are exact enough, and shorter. */
export function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}

/** Skips lines that are damaged, such as the last one of an interrupted recording. */
export function parseEvents(text: string): TimelineEvent[] {
  return text.split('\n').flatMap((line) => parseEvent(line) ?? []);
}

function parseEvent(line: string): TimelineEvent | null {
  if (line === '') return null;
  try {
    const value: unknown = JSON.parse(line);
    return isEvent(value) ? value : null;
  } catch {
    return null;
  }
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
