// The witness of a checker proves a violation, but its read often comes long after the cause. The other
// operations of the history show when the data went wrong, and so which faults can have caused it.
//
//   write ───── last right read ───── first wrong read ───── the read of the witness
//                               └─ the data went wrong here

import type { Clue } from '../../../timeline/event.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';

export interface FoundClue extends Pick<Clue, 'role' | 'text' | 'remark'> {
  readonly operation: Operation;
}

/** For example `at node2`, or nothing if the history names no nodes. */
export function placeOf({ node }: Operation): string {
  return node === undefined ? '' : ` at ${node}`;
}

export function precedes(first: Operation, second: Operation): boolean {
  return first.return !== null && first.return < second.call;
}
