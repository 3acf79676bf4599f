// A history in the form that all checkers use, independent of the file format: what each operation
// asked, what it returned, and when. Times are ranks: distinct integers in the order of the events.

import type { Json } from './json.ts';

/**
 * `fail`: the operation had no effect. `unknown`: it takes effect at any time after its call, or
 * never.
 */
export type Outcome = 'ok' | 'fail' | 'unknown';

export interface Operation {
  /** The id given in the file, otherwise the position of the call. */
  readonly id: number;
  /** Client, process or session. null if the file does not name it. */
  readonly client: string | null;
  /** The node that the client has talked to. */
  readonly node?: string;
  /** read, write, cas, append, delete, acquire, txn, add, transfer, … */
  readonly f: string;
  /** The operation's name in the file, if that differs from `f`. */
  readonly request?: string;
  /** The key, or null if the history has only one object. */
  readonly key: string | null;
  /** The value to write, [old, new] for a cas, or the steps of a transaction. */
  readonly input: Json;
  /** The result. null unless the outcome is `ok`. */
  readonly output: Json;
  readonly outcome: Outcome;
  readonly call: number;
  /** The rank of the return, or null if the operation never returned. */
  readonly return: number | null;
  /** Line of the call in the file. */
  readonly line: number;
  /** Call and return times as given in the file, or ranks if it has no times. */
  readonly times: readonly [call: number, end: number | null];
  /**
   * The times since the start of a run that dsys recorded. Set only on the operations of a witness, for
   * reports.
   */
  readonly micros?: readonly [call: number, end: number | null];
  /** Set for reads after the end of a test, when all replicas should have converged. */
  readonly isFinal?: boolean;
  /** For a read of everything at `node`: a number that changes when the node restarts. */
  readonly incarnation?: number;
  /** Why the operation did not succeed. */
  readonly error?: string;
  /** Set if the operation counts as failed only because a client adapter says so. */
  readonly hadNoEffect?: true;
  /** The version of the value that was read or written. Only a hint for the order of the operations. */
  readonly version?: number;
  /** When the written values expire, for each key that has a TTL. */
  readonly expires?: Readonly<Record<string, Expiry>>;
}

/** The fields that a run on a user's servers adds to an operation, in both `intervals` and `events` files. */
export type ServerDetails = Pick<Operation, 'node' | 'incarnation' | 'error' | 'hadNoEffect'>;

export function serverDetailsOf(
  fields: Readonly<Partial<Record<keyof ServerDetails, unknown>>>,
): ServerDetails {
  const { node, incarnation, error, hadNoEffect } = fields;
  return {
    ...(typeof node === 'string' && { node }),
    ...(typeof incarnation === 'number' && { incarnation }),
    ...(typeof error === 'string' && { error }),
    ...(hadNoEffect === true && { hadNoEffect }),
  };
}

/**
 * When a written value may expire and when it must have, in the time of the file. `keep`: the value has the
 * TTL that an earlier write has set.
 */
export type Expiry = readonly [earliest: number, latest: number | null] | 'keep';

/** How to interpret what a history does not state. This depends on its format. */
export interface Conventions {
  /** Possible initial values. The history is valid if it is valid for one of them. */
  readonly initials: readonly Json[];
  /** Whether a read of null means that the value was null (`exact`) or unknown (`free`). */
  readonly nullReads: 'exact' | 'free';
  /**
   * Whether a failed cas means that the comparison failed (`comparison`) or only that the cas had
   * no effect (`nothing`).
   */
  readonly failedCas: 'comparison' | 'nothing';
}

/** The text of a history. A long file comes in pieces of whole lines, which can be iterated several times. */
export type HistoryText = string | Iterable<string>;

export const wholeText = (text: HistoryText): string =>
  typeof text === 'string' ? text : [...text].join('');

export type Format = 'dsys' | 'jepsen' | 'jepsen-log' | 'porcupine' | 'etcd';

/** Lines or events of the file that are not part of the history. */
export interface Skipped {
  /** For example `events of the nemesis`. */
  readonly what: string;
  readonly count: number;
  /** The first line that was skipped. */
  readonly line: number;
  /** False if they may have been operations. The history is then never valid. */
  readonly isUnderstood: boolean;
}

/** Summarizes the skipped `lines` as one entry, or none if there are no lines. */
export function skippedLines(
  lines: readonly number[],
  { what, isUnderstood }: Pick<Skipped, 'what' | 'isUnderstood'>,
): readonly Skipped[] {
  const [line] = lines;
  return line === undefined ? [] : [{ what, count: lines.length, line, isUnderstood }];
}

export const nemesisEvents = { what: 'events of the nemesis', isUnderstood: true } as const;

export interface OperationHistory {
  readonly kind: 'operations';
  readonly format: Format;
  readonly operations: readonly Operation[];
  readonly conventions: Conventions;
  readonly skipped?: readonly Skipped[];
  /** Set if the file has only returns and no calls, so little is known about the order in time. */
  readonly hasNoCalls?: true;
  /** Set if the file says that keys had values before the history began, or that some clients are missing. */
  readonly isPartial?: true;
  /** Why it is not known whether the values are pairs of a key and a value. */
  readonly ambiguity?: string;
}

/** The state of a replica after applying its log up to `appliedIndex`. */
export interface ReplicaReport {
  readonly node: string;
  readonly group: number;
  readonly appliedIndex: number;
  readonly hash: string;
}

interface ReplicaHistory {
  readonly kind: 'replicas';
  readonly replicas: readonly ReplicaReport[];
}

/** The file is not a valid history. */
export interface Malformed {
  readonly kind: 'malformed';
  /** The line of the error, counted from 1. */
  readonly line: number;
  readonly expected: string;
  readonly found: string;
}

export type History = OperationHistory | ReplicaHistory;

export function malformed(line: number, expected: string, found: string): Malformed {
  const printable = found.replace(/\p{Cc}+/gu, ' ');
  const short = printable.length <= 80 ? printable : `${printable.slice(0, 77)}…`;
  return { kind: 'malformed', line, expected, found: short };
}
