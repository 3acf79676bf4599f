// The outcome of a command: the next row, and the response to the client. Every replica computes both
// from the log alone.

import type { ControlRow } from '../model/control-row.ts';
import type { Refusal } from '../model/operation.ts';

export interface CommandOutcome {
  /** The same object when nothing changed. */
  readonly row: ControlRow;
  readonly result: ControlResult;
}

/**
 * The outcome of a command: the next row, and the response to the client. Every replica computes both
 * from the log alone.
 */
export type ControlResult =
  /** Also when nothing had to be changed, so that commands may be repeated. */
  { readonly kind: 'done' } | ControlRefusal;

/** Nothing was changed. */
export interface ControlRefusal {
  readonly kind: 'refused';
  readonly reason: Extract<
    Refusal['reason'],
    | 'member-exists'
    | 'member-unknown'
    | 'member-needed'
    | 'feature-missing'
    | 'overloaded'
    | 'invalid'
    | 'lease-gone'
    | 'lock-held'
  >;
  /** What failed, why, and what to do. */
  readonly message: string;
}

export function done(row: ControlRow): CommandOutcome {
  return { row, result: { kind: 'done' } };
}

export function refused(
  row: ControlRow,
  reason: ControlRefusal['reason'],
  message: string,
): CommandOutcome {
  return { row, result: { kind: 'refused', reason, message } };
}
