// Packs events into columns for the web UI: all times, then all names, and so on. That takes about a fifth
// of the space of JSON lines, and is several times faster to read.

import type { TimelineEvent } from './event.ts';

type Fields = Record<string, unknown>;

/**
 * A column is a plain list of values, or the distinct values and each row's index into them. With a single
 * distinct value, the indexes are omitted.
 */
type Column =
  | readonly unknown[]
  | { readonly values: readonly unknown[]; readonly positions?: readonly number[] };

/** The events with the same fields. */
interface Table<Each> {
  readonly fields: readonly string[];
  /** The fields of a message's `program`. Their columns come after the others. */
  readonly inner: readonly string[];
  readonly columns: Each[];
}

interface Packed {
  readonly tables: readonly Table<Column>[];
  /** The index of each event's table. */
  readonly order: readonly number[];
}

/**
 * Packs events into one string. Each event's time is stored in microseconds since the previous event. A
 * message's send time is stored relative to its arrival.
 */
export function packEvents(events: readonly TimelineEvent[]): string {
  const tables: Table<unknown[]>[] = [];
  const known = new Map<string, number>();
  const order: number[] = [];
  let before = 0;
  for (const event of events) {
    const { program, own } = splitFields(event);
    const fields = definedIn(own);
    const inner = definedIn(program ?? {});
    const name = `${event.kind} ${fields} ${inner}`;
    const at = known.get(name) ?? tables.length;
    if (at === tables.length) {
      known.set(name, at);
      tables.push({ fields, inner, columns: [...fields, ...inner].map(() => []) });
    }
    order.push(at);
    const t = micros(event.t);
    const columns = tables[at]?.columns ?? [];
    let column = 0;
    for (const field of fields)
      columns[column++]?.push(field === 't' ? t - before : rounded(own[field]));
    for (const field of inner)
      columns[column++]?.push(
        field === 'sentAt' ? t - micros(Number(program?.sentAt)) : program?.[field],
      );
    before = t;
  }
  const packed = tables.map((table) => ({ ...table, columns: table.columns.map(packColumn) }));
  return JSON.stringify({ tables: packed, order } satisfies Packed);
}

export function unpackEvents(text: string): readonly TimelineEvent[] {
  const { tables, order } = JSON.parse(text) as Packed;
  const next = tables.map(() => 0);
  let t = 0;
  return order.map((at) => {
    const { fields, inner, columns } = tables[at] ?? { fields: [], inner: [], columns: [] };
    const row = next[at] ?? 0;
    next[at] = row + 1;
    const event: Fields = {};
    let column = 0;
    for (const field of fields) event[field] = valueIn(columns[column++] ?? [], row);
    t += Number(event.t);
    event.t = t / 1000;
    if (inner.length > 0) {
      const program: Fields = {};
      for (const field of inner) program[field] = valueIn(columns[column++] ?? [], row);
      program.sentAt = (t - Number(program.sentAt)) / 1000;
      event.program = program;
    }
    return event as unknown as TimelineEvent;
  });
}

/** Only the `program` of a message is an object with columns of its own. That of a transaction is a name. */
function splitFields(event: TimelineEvent): { own: Fields; program: Fields | undefined } {
  if (event.kind !== 'message') return { own: event as unknown as Fields, program: undefined };
  const { program, ...own } = event;
  return { own, program: program as Fields | undefined };
}

function definedIn(fields: Fields): readonly string[] {
  return Object.keys(fields).filter((name) => fields[name] !== undefined);
}

function packColumn(all: readonly unknown[]): Column {
  const known = new Map<unknown, number>();
  for (const value of all) if (!known.has(value)) known.set(value, known.size);
  const values = [...known.keys()];
  if (values.length === 1) return { values };
  if (typeof all[0] === 'number' || values.length > all.length / 2) return all;
  return { values, positions: all.map((value) => known.get(value) ?? 0) };
}

function valueIn(column: Column, row: number): unknown {
  if (Array.isArray(column)) return column[row];
  const { values, positions } = column as Exclude<Column, readonly unknown[]>;
  return values[positions?.[row] ?? 0];
}

function micros(ms: number): number {
  return Math.round(ms * 1000);
}

function rounded(value: unknown): unknown {
  return typeof value === 'number' ? micros(value) / 1000 : value;
}

/** The response to a page's request for events. */
export interface EventUpdate {
  /** True if the page must forget the events that it has. */
  readonly isRestart: boolean;
  /** Packed events. */
  readonly chunks: readonly string[];
  /** The number of the last chunk, after which the next request continues. */
  readonly last: number;
  /** True if no more events will come. */
  readonly isComplete: boolean;
}

/** What the page knows when it opens. The rest it reads from the timeline. */
export interface PageFacts {
  readonly title: string;
  /** Can the page run commands? */
  readonly canRun: boolean;
  /** True if a lesson is waiting for the user to reply with the page's buttons. */
  readonly canReply: boolean;
  /** The value of --name in the commands that the page shows, if they need one. */
  readonly nameFlag?: string | null;
  /** The whole timeline, packed; null: the server sends it. */
  readonly packed: string | null;
}
