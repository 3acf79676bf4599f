// Parses the lines of PostgreSQL's output plugin test_decoding, such as
//
//   table public.stock: UPDATE: old-key: note[text]:'it''s' new-tuple: note[text]:null

import type { Row, Write } from '../effects/changes.ts';
import type { Exclusion, Reason } from '../requests/report/exclusions.ts';
import { toText } from '../requests/runs/http-message.ts';
import type { TimedWrite } from '../requests/runs/observations.ts';
import type { Catalog, Table } from './catalog.ts';

interface Source extends Pick<Catalog, 'tables'> {
  /** Precedes the names of tables, unless this is the main database. */
  readonly prefix: string;
  /** Returns when the log has reached a position. */
  findTime(position: number): number;
}

interface Decoded {
  readonly writes: TimedWrite[];
  readonly transactionIds: number[];
  readonly exclusions: readonly Exclusion[];
}

type Rows = Pick<Write, 'before' | 'after'>;

/** Each message of `pg_logical_emit_message` becomes a row of this table. */
export const messageTable = 'pg_message';

const identifier = String.raw`(?:(?:"[^"]*")+|\w+)`;
const tableName = new RegExp(String.raw`${identifier}\.${identifier}`, 'g');
const heading = /^table ((?:"[^"]*"|[^":])+): (INSERT|UPDATE|DELETE|TRUNCATE):/;
const type = String.raw`\[(?:"[^"]*"|[^":])+\]`;
const token = new RegExp(
  String.raw` (?:(old-key|new-tuple):|(${identifier})${type}:(B?(?:'[^']*')+|\S+))`,
  'gy',
);
/** Stands for the old row of a table that logs neither a key nor whole rows. */
export const unknownRow: Row = { row: 'unknown' };
const commit = /^COMMIT (\d+) \(at (.+)\+00\)$/;
const messageHeading = /^message: transactional: \d prefix: (.*?), sz: \d+ content:/s;

/** A message comes as `message`, its transaction id, its position, and the plugin's line in Base64. */
export function parseDecodedLines(lines: readonly string[], source: Source): Decoded {
  const writes: TimedWrite[] = [];
  const transactionIds: number[] = [];
  const excluded = new Map<string, Reason>();
  const latestRows = new Map<string, Row>();
  const uncommitted: Write[] = [];
  for (const line of lines) {
    const [, id, time] = commit.exec(line) ?? [];
    if (id !== undefined) {
      const atMs = Date.parse(`${time}Z`);
      transactionIds.push(Number(id));
      for (const write of uncommitted.splice(0)) writes.push({ ...write, atMs });
    } else if (line.startsWith('message ')) {
      // PostgreSQL 15 prints no COMMIT for a transaction that has only a message, so ask for the time.
      const [, transactionId, position, base64 = ''] = line.split(' ');
      const after = parseMessage(Buffer.from(base64, 'base64'));
      const atMs = source.findTime(Number(position));
      transactionIds.push(Number(transactionId));
      if (after.prefix === 'dsys') continue;
      excluded.set('the order of logical messages', 'envelope');
      writes.push({
        table: source.prefix + messageTable,
        keyColumns: [],
        before: null,
        after,
        atMs,
      });
    }
    const [start = '', names = '', action = ''] = heading.exec(line) ?? [];
    for (const [name] of names.matchAll(tableName)) {
      const table = source.tables.get(name);
      if (table === undefined)
        excluded.set(
          `the dropped or renamed table ${source.prefix}${name.replace(/^public\./, '')}`,
          'elsewhere',
        );
      if (table?.kind !== 'table') continue;
      const { columns, storedColumns, kind, hasRowSecurity, ...fields } = table;
      const rows = completeRows(
        parseRows(action, line.slice(start.length)),
        action,
        table,
        latestRows,
      );
      if (rows.before === unknownRow)
        excluded.set(`which rows of ${table.table} are updated or deleted`, 'elsewhere');
      uncommitted.push({ ...fields, ...rows });
    }
  }
  const exclusions = Array.from(excluded, ([name, reason]) => ({ name, reason }));
  return { writes, transactionIds, exclusions };
}

function parseMessage(bytes: Buffer): Row {
  const [start = '', prefix = ''] = messageHeading.exec(bytes.toString()) ?? [];
  return { prefix, content: toText(bytes.subarray(Buffer.byteLength(start))) };
}

/** A large value that an update has not changed is null in the result. */
function parseRows(action: string, text: string) {
  const before = new Map<string, string | null>();
  const after = new Map<string, string | null>();
  let row = action === 'DELETE' ? before : after;
  for (const [, label, name = '', value = ''] of text.matchAll(token)) {
    const column = unquote(name, '"');
    if (label !== undefined) row = label === 'old-key' ? before : after;
    else if (value === 'unchanged-toast-datum') row.set(column, null);
    else if (value !== 'null') row.set(column, unquote(value.replace(/^B'/, "'"), "'"));
  }
  return { before: Object.fromEntries(before) as Row, after };
}

/**
 * The log has at most the key of the old row if the request has created the table, or if a publication keeps
 * dsys from changing its replica identity. The old row is then the one that the log has shown last. At its
 * first update, all its columns count as changed.
 */
function completeRows(
  logged: ReturnType<typeof parseRows>,
  action: string,
  { table, partition, keyColumns }: Table,
  latestRows: Map<string, Row>,
): Rows {
  if (action === 'TRUNCATE') return { before: null, after: null };
  const keyOf = (row: Row) => keyColumns.map((column) => [column, row[column]] as const);
  const identify = (row: Row) => JSON.stringify([table, partition, keyOf(row)]);
  const fillFrom = (old: Row | null): Row =>
    Object.fromEntries(
      Array.from(logged.after, ([column, value]) => [column, value ?? old?.[column] ?? '']),
    );
  let before = action === 'INSERT' ? null : logged.before;
  if (before !== null && Object.keys(before).every((column) => keyColumns.includes(column))) {
    const key = Object.fromEntries(keyOf({ ...fillFrom(null), ...before })) as Row;
    before = keyColumns.length === 0 ? unknownRow : (latestRows.get(identify(key)) ?? key);
  }
  const after = action === 'DELETE' ? null : fillFrom(before);
  if (after !== null) latestRows.set(identify(after), after);
  return { before, after };
}

function unquote(text: string, quote: string): string {
  return text.startsWith(quote) ? text.slice(1, -1).replaceAll(quote + quote, quote) : text;
}
