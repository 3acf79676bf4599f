// The outcome of a command: the next row, and the response to the client. Every replica computes both
// from the log alone.

import type { ControlRow } from '../model/control-row.ts';
import type { Refusal } from '../model/operation.ts';

export interface CommandOutcome {
  /** The next state, which is the same object if nothing changed. */
  readonly row: ControlRow;
  readonly result: ControlResult;
}

/** The response to a command of the control group. */
export type ControlResult =
  /** Success, even if nothing had to change, so that commands can be repeated safely. */
  { readonly kind: 'done' } | ControlRefusal;

/** The command was refused, and nothing was changed. */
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
