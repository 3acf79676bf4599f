// Writes what clients observed as a file that `dsys check` and other checkers read, with the faults and
// leaders of the cluster on the same time line. formats.ts reads the two formats.

import type { ClusterEvent } from '../../../cluster/events.ts';
import { type Operation, type ServerDetails, serverDetailsOf } from './history.ts';
import type { Json } from './json.ts';

/** `intervals`: one line for each operation. `events`: one for its call and one for its return. */
export type HistoryFormat = 'intervals' | 'events';

/** Times are microseconds since the start. */
export type WrittenOperation = Pick<
  Operation,
  | 'f'
  | 'key'
  | 'input'
  | 'call'
  | 'return'
  | 'outcome'
  | 'output'
  | 'isFinal'
  | 'expires'
  | 'version'
  | keyof ServerDetails
> & { readonly client: number };

/** What happened to the cluster. Checkers skip it. */
export interface HistoryEvent {
  readonly time: number;
  readonly f: string;
  readonly value: Json;
}

/** Converts cluster events to entries of a history, whose times are microseconds since `startedAt`. */
export function historyEvents(
  events: readonly ClusterEvent[],
  startedAt: number,
): readonly HistoryEvent[] {
  return events.flatMap(({ at, kind: f, node, detail }) => {
    const time = (Date.parse(at) - startedAt) * 1000;
    return time < 0 ? [] : [{ time, f, value: { node, ...detail } as HistoryEvent['value'] }];
  });
}

interface Line {
  readonly time: number;
  readonly fields: { readonly [name: string]: Json };
}

/** The first line of a history whose keys may have had values before, or whose clients are not all in it. */
export const partialMark = { type: 'info', process: 'nemesis', f: 'partial-history' } as const;

/** The text of the file, in the order of time. */
export function formatHistory(
  format: HistoryFormat,
  operations: readonly WrittenOperation[],
  events: readonly HistoryEvent[],
  { isComplete = true } = {},
): string {
  const lines = operations.flatMap(format === 'intervals' ? intervalOf : eventsOf);
  const happened = events.map(({ time, f, value }): Line => {
    return { time, fields: { time, type: 'info', process: 'nemesis', f, value } };
  });
  const mark = isComplete || lines.length === 0 ? [] : [{ time: 0, fields: partialMark }];
  return [...mark, ...lines, ...happened]
    .sort((a, b) => a.time - b.time)
    .map(({ fields }, index) => {
      const number = format === 'intervals' ? { id: index } : { index };
      return `${JSON.stringify({ ...number, ...fields })}\n`;
    })
    .join('');
}

function intervalOf(operation: WrittenOperation): Line {
  const { client, f, input, call, outcome, output, expires, version } = operation;
  const key = f === 'txn' ? {} : { key: operation.key ?? '' };
  const end = outcome === 'unknown' ? null : operation.return;
  const out =
    outcome === 'unknown'
      ? null
      : { ok: outcome === 'ok', value: output, ...(version && { version }) };
  const asked = { client, f, ...key, ...inputOf(f, input), ...(expires && { expires }) };
  return {
    time: call,
    fields: { ...asked, call, return: end, out, ...serverDetailsOf(operation) },
  };
}

function inputOf(f: string, input: Json): { readonly [name: string]: Json } {
  if (f === 'read' || f === 'read-one') return {};
  if (f !== 'cas' || !Array.isArray(input)) return { value: input };
  const [old = null, value = null] = input as readonly Json[];
  return { value, old };
}

function eventsOf(operation: WrittenOperation): readonly Line[] {
  const { client: process, f, input, call, return: end, outcome, output } = operation;
  const { node, incarnation, error, hadNoEffect } = operation;
  const where = serverDetailsOf({ node, incarnation });
  const fields = { time: call, type: 'invoke', process, f, value: input, ...where };
  const begun = { time: call, fields: operation.isFinal ? { ...fields, final: true } : fields };
  if (end === null) return [begun];
  const type = outcome === 'unknown' ? 'info' : outcome;
  const value = outcome === 'ok' ? output : input;
  const why = serverDetailsOf({ error, hadNoEffect });
  return [begun, { time: end, fields: { time: end, type, process, f, value, ...why } }];
}
