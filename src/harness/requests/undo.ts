// Turns writes of the log into SQL that takes them back, or makes them again. It touches only their rows, so
// its cost does not depend on the size of the database. Triggers and foreign keys are off in dsys's sessions.

import { groupBy } from '../../foundation/arrays.ts';
import { countVersions, type Row, type Write } from '../../verification/effects/changes.ts';
import { messageTable, unknownRow } from '../../verification/postgres/decoding.ts';
import type { StoredTable } from '../../verification/postgres/write-log.ts';

/** The settings of one undo. A row that a worker has locked makes it fail at once, and it is tried again. */
const settings = `SET LOCAL lock_timeout = '50ms'; SET LOCAL search_path = public`;
/** A table without a key is first searched in so many of its last pages, where new rows usually are. */
const lastPages = 64;

/**
 * Returns the statements for each database, or null if the log does not say enough: after a TRUNCATE or a
 * change of the schema, or without the old values of a row.
 */
export function formatUndo(
  undone: readonly Write[],
  redone: readonly Write[],
  findTable: (write: Write) => StoredTable | undefined,
): ReadonlyMap<string, string> | null {
  const reversed = undone.map((write) => ({ ...write, before: write.after, after: write.before }));
  const writes = [...reversed, ...redone].filter(({ table }) => !table.endsWith(messageTable));
  const texts = new Map<string, string>();
  for (const all of groupBy(writes, ({ table, partition }) => `${table} ${partition}`).values()) {
    const table = findTable(all[0] as Write);
    if (!table?.storedColumns || !all.every(hasRows)) return null;
    const versions = countVersions(all);
    const repeat = (sign: number, format: (table: StoredTable, row: Row) => string) =>
      versions.flatMap(({ row, count }) =>
        Array(Math.max(0, sign * count)).fill(format(table, row)),
      );
    const statements = [...repeat(-1, formatDelete), ...repeat(1, formatInsert)];
    texts.set(table.database, [texts.get(table.database) ?? settings, ...statements].join(';\n'));
  }
  return texts;
}

function hasRows({ before, after }: Write): boolean {
  return (before ?? after) !== null && before !== unknownRow && after !== unknownRow;
}

function formatInsert({ name, storedColumns }: StoredTable, row: Row): string {
  const columns = storedColumns ?? [];
  const values = columns.map((column) => formatValue(row[column]));
  return `INSERT INTO ${name} (${columns.map(formatName)}) OVERRIDING SYSTEM VALUE VALUES (${values})`;
}

function formatDelete({ name, columns, keyColumns }: StoredTable, row: Row): string {
  const keys = keyColumns.map((column) => `${formatName(column)} = ${formatValue(row[column])}`);
  if (keys.length > 0) return `DELETE FROM ONLY ${name} WHERE ${keys.join(' AND ')}`;
  // Some types have no equality, so whole rows are compared as text.
  const values = columns.map((column) => formatValue(row[column]));
  const find = (condition: string) => `(SELECT ctid FROM ONLY ${name} t
    WHERE ${condition} AND (t.*)::text = ROW(${values})::${name}::text LIMIT 1)`;
  const page = `greatest(0, pg_relation_size(${formatValue(name)}) / 8192 - ${lastPages})`;
  const isNew = `ctid >= (SELECT format('(%s,0)', ${page})::tid)`;
  return `DELETE FROM ONLY ${name} WHERE ctid = (SELECT coalesce(${find(isNew)}, ${find('true')}))`;
}

export function formatName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export function formatValue(text: string | undefined): string {
  return text === undefined ? 'NULL' : `'${text.replaceAll("'", "''")}'`;
}
