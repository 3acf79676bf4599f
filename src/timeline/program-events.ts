// What a user's program does besides sending messages, as events of a timeline (event.ts).

import type { Moment, Stack } from '../database/events/node-events.ts';
import { ifPossible } from '../foundation/if-possible.ts';
import { shortened } from '../foundation/phrases.ts';

/** One line of the standard error of a node, or of the log of a server. */
export interface LogEvent extends Moment {
  readonly kind: 'log';
  readonly node: string;
  readonly text: string;
  readonly stack?: Stack;
}

/** The source code at a location. This event precedes the first event whose stack contains that location. */
export interface SourceEvent extends Moment {
  readonly kind: 'source';
  readonly place: string;
  readonly code: string;
}

/** What a node has published about itself. It replaces what the node has published before. */
export interface StateEvent extends Moment {
  readonly kind: 'state';
  readonly node: string;
  readonly fields: PublishedState;
  readonly stack?: Stack;
}

export type PublishedState = readonly (readonly [name: string, text: string])[];

/** The neighbors that a broadcast workload has assigned to each node. Not used if all nodes are neighbors. */
export interface Topology {
  readonly shape: 'grid' | 'line' | 'tree';
  readonly neighbors: Readonly<Record<string, readonly string[]>>;
}

interface TopologyEvent extends Moment, Topology {
  readonly kind: 'topology';
}

/** A step of a program in `simulate`. */
export interface StepEvent extends Moment {
  readonly kind: 'step';
  readonly role: 'fault' | 'failure' | 'log' | 'action';
  readonly text: string;
  /** The program that acts or sends; null: the step concerns the whole run. */
  readonly from: string | null;
  /** The receiver of a message: a program, or `clusterLane`. */
  readonly to: string | null;
  readonly isLost: boolean;
  /** For a step of an SQL statement: the name of its connection, such as `api#2`. */
  readonly connection?: string;
  /** The whole statement, if `text` has only a part of it. */
  readonly sql?: string;
  /** Set if the statement begins to wait for a lock: the connection that holds it. */
  readonly waitsFor?: string;
  /** How long its fault lasts; null: it starts none. */
  readonly ms: number | null;
  /** True for the few steps near the faults and the failure. */
  readonly isRelevant: boolean;
  readonly stack: Stack;
}

/** A transaction of PostgreSQL in `simulate`. `t` is its beginning. */
export interface TransactionEvent extends Moment {
  readonly kind: 'sql-transaction';
  /** The name of its connection, such as `api#2`, and the program that has opened that connection. */
  readonly connection: string;
  readonly program: string;
  /** How long it has lasted. One that is still `open` lasts until the end of the run. */
  readonly ms: number;
  readonly outcome: 'commit' | 'rollback' | 'open';
}

/** The name of a step's sender or receiver for a reader: `api#2` instead of `api` for an SQL statement. */
export function withConnection(lane: string, connection: string | undefined): string {
  return connection?.startsWith(`${lane}#`) ? connection : lane;
}

/** The single lane that represents all nodes of the simulated cluster. */
export const clusterLane = 'the cluster';

export type ProgramActivity =
  LogEvent | SourceEvent | StateEvent | TopologyEvent | StepEvent | TransactionEvent;

export const statePrefix = 'dsys.state ';
const lineLengthMax = 300;
const fieldsMax = 16;
const fieldLengthMax = 80;

/** A line that begins with `dsys.state` and continues with a JSON object publishes that object. */
export function eventOfLogLine(t: number, node: string, line: string): LogEvent | StateEvent {
  const fields = readState(line, fieldsIn);
  if (fields !== null) return { t, kind: 'state', node, fields };
  return { t, kind: 'log', node, text: shortened(line.trimEnd(), lineLengthMax) };
}

/** Converts the object that the line publishes. null: it is an ordinary line, or `convert` has thrown. */
export function readState<State>(line: string, convert: (state: object) => State): State | null {
  if (!line.startsWith(statePrefix)) return null;
  const value: unknown = ifPossible(() => JSON.parse(line.slice(statePrefix.length)));
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null;
  return ifPossible(() => convert(value));
}

function fieldsIn(state: object): PublishedState {
  const textOf = (each: unknown) =>
    shortened(typeof each === 'string' ? each : JSON.stringify(each), fieldLengthMax);
  return Object.entries(state)
    .slice(0, fieldsMax)
    .map(([name, each]) => [textOf(name), textOf(each)]);
}

export function fieldOf(fields: PublishedState | null, name: string): string | null {
  return fields?.find(([each]) => each === name)?.[1] ?? null;
}

/** For example `leader, term 3, commit 7`. */
export function stateText(fields: PublishedState): string {
  return fields.map(([name, text]) => (name === 'role' ? text : `${name} ${text}`)).join(', ');
}
