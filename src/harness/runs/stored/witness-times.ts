// Gives the operations of a witness their times in the run, so that a verdict has the same seconds as
// `dsys explain` and the page. The checkers know only the order of the lines of most histories.

import { jsonObjectIn } from '../../../foundation/atomic-files.ts';
import type { HistoryText, Operation } from '../../../verification/checkers/history/history.ts';
import type { HistoryResult } from '../../../verification/checkers/result.ts';

/** Adds real times to the witness. `text` is a history that dsys wrote, with times in microseconds. */
export function withWitnessTimes(result: HistoryResult, text: HistoryText): HistoryResult {
  const { witness } = result;
  if (witness === undefined) return result;
  const positions = witness.flatMap(({ line, times: [, end] }) => [line - 1, end ?? 0]);
  const times = timesOfLines(text, new Set(positions));
  const timed = witness.map((operation): Operation => {
    const [call, end] = operation.times;
    const time = times.get(operation.line - 1);
    // In a history with one line per operation, lines have no `time` field, and `times` is already in
    // microseconds. In one with separate call and return lines, look up the time of each line.
    if (time === undefined) return { ...operation, micros: [call, end] };
    return { ...operation, micros: [time, end === null ? null : (times.get(end) ?? time)] };
  });
  return { ...result, witness: timed };
}

/** Returns the times of the wanted lines, by their position from 0. */
function timesOfLines(text: HistoryText, wanted: ReadonlySet<number>): ReadonlyMap<number, number> {
  const times = new Map<number, number>();
  let position = 0;
  for (const piece of typeof text === 'string' ? [text] : text)
    for (const [line] of piece.matchAll(/[^\n]*\n|[^\n]+/g)) {
      const time = wanted.has(position) ? jsonObjectIn(line)?.time : undefined;
      if (typeof time === 'number') times.set(position, time);
      position += 1;
    }
  return times;
}
