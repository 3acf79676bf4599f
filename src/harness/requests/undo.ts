// Turns writes of the log into SQL that takes them back, or makes them again. It touches only their rows, so
// its cost does not depend on the size of the database. Triggers and foreign keys are off in dsys's sessions.

import { countVersions, type Row, type Write } from '../../verification/effects/changes.ts';
import { messageTable, unknownRow } from '../../verification/postgres/decoding.ts';
import type { StoredTable } from '../../verification/postgres/write-log.ts';

/**
 * The settings of one undo. A row that a worker has locked makes it fail at once, and it is tried again. With
 * outdated statistics, the planner could choose a join that takes quadratic time.
 */
const settings = `SET LOCAL lock_timeout = '50ms'; SET LOCAL search_path = public;
  SET LOCAL enable_nestloop = off; SET LOCAL jit = off`;
/** A table without a key is first searched in this many of its last pages, where new rows usually are. */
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
  for (const all of Map.groupBy(
    writes,
    ({ table, partition }) => `${table} ${partition}`,
  ).values()) {
    const table = findTable(all[0] as Write);
    if (!table?.storedColumns || !all.every(hasRows)) return null;
    const versions = countVersions(all);
    const apply = (sign: number, format: typeof formatInsert) => {
      const rows = versions.flatMap(({ row, count }) => Array(Math.max(0, sign * count)).fill(row));
      return rows.length === 0 ? '' : format(table, rows);
    };
    const formatDelete = table.keyColumns.length > 0 ? formatDeleteByKey : formatDeleteByText;
    const statements = [apply(-1, formatDelete), apply(1, formatInsert)];
    texts.set(table.database, [texts.get(table.database) ?? settings, ...statements].join(';\n'));
  }
  return texts;
}

function hasRows({ before, after }: Write): boolean {
  return (before ?? after) !== null && before !== unknownRow && after !== unknownRow;
}

function formatInsert({ name, storedColumns }: StoredTable, rows: readonly Row[]): string {
  const columns = storedColumns ?? [];
  const values = rows.map((row) => formatRow(columns, row));
  return `INSERT INTO ${name} (${columns.map(formatName)}) OVERRIDING SYSTEM VALUE VALUES ${values}`;
}

function formatDeleteByKey({ name, keyColumns }: StoredTable, rows: readonly Row[]): string {
  const start = `DELETE FROM ONLY ${name} WHERE (${keyColumns.map(formatName)})`;
  return rows.map((row) => `${start} = ${formatRow(keyColumns, row)}`).join(';\n');
}

/** Some types have no equality, so whole rows are compared as text. One scan finds all of them. */
function formatDeleteByText({ name, columns }: StoredTable, rows: readonly Row[]): string {
  const values = rows.map((row) => `(ROW${formatRow(columns, row)}::${name}::text)`);
  const find = (condition: string) => `ARRAY(SELECT place FROM (
    SELECT t.ctid AS place, w.count, row_number() OVER (PARTITION BY w.text)
    FROM ONLY ${name} t JOIN wanted w ON (t.*)::text = w.text WHERE ${condition}
  ) found WHERE row_number <= count)`;
  const page = `greatest(0, pg_relation_size(${formatValue(name)}) / 8192 - ${lastPages})`;
  const isNew = `t.ctid >= (SELECT format('(%s,0)', ${page})::tid)`;
  return `WITH wanted AS (SELECT text, count(*) FROM (VALUES ${values}) v (text) GROUP BY 1),
      recent AS (SELECT ${find(isNew)} AS places)
    DELETE FROM ONLY ${name} WHERE ctid = ANY (
      CASE WHEN cardinality((TABLE recent)) = ${rows.length} THEN (TABLE recent) ELSE ${find('true')} END)`;
}

function formatRow(columns: readonly string[], row: Row): string {
  return `(${columns.map((column) => formatValue(row[column]))})`;
}

export function formatName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export function formatValue(text: string | undefined): string {
  return text === undefined ? 'NULL' : `'${text.replaceAll("'", "''")}'`;
}
