// Parses the lines of PostgreSQL's output plugin test_decoding, such as
//
//   table public.stock: UPDATE: old-key: note[text]:'it''s' new-tuple: note[text]:null

import type { Row, Write } from '../../verification/effects/changes.ts';
import type { TimedWrite } from '../../verification/requests/observations.ts';

export type Table = Pick<Write, 'table' | 'keyColumns'>;

const identifier = String.raw`(?:(?:"[^"]*")+|\w+)`;
const tableName = new RegExp(String.raw`${identifier}\.${identifier}`, 'g');
const heading = /^table ((?:"[^"]*"|[^":])+): (INSERT|UPDATE|DELETE|TRUNCATE):/;
const type = String.raw`\[(?:"[^"]*"|[^":])+\]`;
const token = new RegExp(
  String.raw` (?:(old-key|new-tuple):|(${identifier})${type}:(B?(?:'[^']*')+|\S+))`,
  'gy',
);

/** `tables` has the tables by their quoted names. Writes to dropped tables are left out. */
export function parseDecodedLines(
  lines: readonly string[],
  tables: ReadonlyMap<string, Table>,
): readonly TimedWrite[] {
  const writes: TimedWrite[] = [];
  let atMs = 0;
  // A transaction's time is in its last line.
  for (const line of lines.toReversed()) {
    const [, time] = /^COMMIT.* \(at (.+)\+00\)$/.exec(line) ?? [];
    if (time !== undefined) atMs = Date.parse(`${time}Z`);
    const [start = '', names = '', action = ''] = heading.exec(line) ?? [];
    for (const [name] of names.matchAll(tableName)) {
      const table = tables.get(name);
      if (table !== undefined)
        writes.push({ ...table, ...parseRows(action, line.slice(start.length)), atMs });
    }
  }
  return writes.reverse();
}

function parseRows(action: string, text: string): Pick<Write, 'before' | 'after'> {
  const before = new Map<string, string>();
  const after = new Map<string, string>();
  let row = action === 'DELETE' ? before : after;
  let hasBefore = action === 'DELETE';
  for (const [, label, name = '', value = ''] of text.matchAll(token)) {
    const column = unquote(name, '"');
    hasBefore ||= label !== undefined;
    if (label !== undefined) row = label === 'old-key' ? before : after;
    else if (value === 'unchanged-toast-datum') row.set(column, before.get(column) ?? '');
    else if (value !== 'null') row.set(column, unquote(value, "'"));
  }
  const toRow = (cells: Map<string, string>, exists: boolean): Row | null =>
    exists ? Object.fromEntries(cells) : null;
  return {
    before: toRow(before, hasBefore),
    after: toRow(after, action === 'INSERT' || action === 'UPDATE'),
  };
}

function unquote(text: string, quote: string): string {
  return text.startsWith(quote) ? text.slice(1, -1).replaceAll(quote + quote, quote) : text;
}
