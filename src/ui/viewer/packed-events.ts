// Events as columns, for reports: all times one after the other, then all names, and so on. Compressed, they
// need about a third of the space of lines of JSON.

import type { TimelineEvent } from '../../database/timeline/event.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The events with the same fields. */
interface Table {
  readonly fields: readonly string[];
  readonly columns: unknown[][];
}

interface Packed {
  readonly tables: readonly Table[];
  /** For each event its table. */
  readonly order: readonly number[];
}

/** Times are stored in microseconds, as the difference to the event before. */
export function packEvents(events: readonly TimelineEvent[]): string {
  const tables: Table[] = [];
  const known = new Map<string, number>();
  const order: number[] = [];
  let before = 0;
  for (const event of events) {
    const fields = Object.keys(event);
    const name = `${event.kind} ${fields.join(' ')}`;
    const at = known.get(name) ?? tables.length;
    if (at === tables.length) {
      known.set(name, at);
      tables.push({ fields, columns: fields.map(() => []) });
    }
    order.push(at);
    const t = Math.round(event.t * 1000);
    fields.forEach((field, index) => {
      const value = field === 't' ? t - before : rounded((event as unknown as Fields)[field]);
      tables[at]?.columns[index]?.push(value);
    });
    before = t;
  }
  return JSON.stringify({ tables, order } satisfies Packed);
}

export function unpackEvents(text: string): readonly TimelineEvent[] {
  const { tables, order } = JSON.parse(text) as Packed;
  const next = tables.map(() => 0);
  let t = 0;
  return order.map((at) => {
    const { fields, columns } = tables[at] ?? { fields: [], columns: [] };
    const row = next[at] ?? 0;
    next[at] = row + 1;
    const event: Record<string, unknown> = {};
    fields.forEach((field, index) => {
      event[field] = columns[index]?.[row];
    });
    t += Number(event.t);
    event.t = t / 1000;
    return event as unknown as TimelineEvent;
  });
}

function rounded(value: unknown): unknown {
  return typeof value === 'number' ? Math.round(value * 1000) / 1000 : value;
}

/** What the page knows when it opens. The rest it reads from the timeline. */
export interface PageFacts {
  readonly title: string;
  /** Can the page run commands? */
  readonly canRun: boolean;
  /** Does a lesson wait for its buttons? */
  readonly canReply: boolean;
  /** The whole timeline, packed; null: the server sends it. */
  readonly packed: string | null;
}
