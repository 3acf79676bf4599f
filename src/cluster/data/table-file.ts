// Reads keys and values from CSV or TSV, as spreadsheets and scripts save them, and from the text format of
// PostgreSQL's COPY. Cells stay text. The first rows decide the separator and the columns; if they allow two
// readings, the file is refused.

import { assert } from '../../core/model/assert.ts';
import { findInvisible } from '../../foundation/input/characters.ts';
import { textPieces } from '../../foundation/input/text-file.ts';
import type { Pages } from '../../foundation/pages.ts';
import { listSome } from '../../foundation/phrases.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine, inLine } from './entry-lines.ts';
import { type FileOptions, formatOfName } from './formats.ts';
import type { Remarks } from './remarks.ts';
import { columnName, extraColumns, fromCells, isHeader, quoteCell } from './table-cells.ts';
import {
  isBlank,
  quoteHint,
  type Row,
  readAllRows,
  readRows,
  separatorLine,
} from './table-rows.ts';

interface Layout {
  readonly delimiter: string;
  /** True if a space follows every separator, so that it is not part of the values. */
  readonly ltrim: boolean;
  readonly header: Row | undefined;
}

interface Columns {
  /** The number of cells that a row must have. */
  readonly needed: number;
  readonly key: number;
  readonly values: readonly number[];
  /** A cell is null for PostgreSQL's NULL. Returns null if the row is left out. */
  toEntry(cells: readonly (string | null)[]): MovedEntry | null;
}

const separators = [',', ';', '\t', '|'];
const sampleRows = 100;

export async function* readTable(
  path: string,
  options: FileOptions,
  remarks: Remarks,
): Pages<MovedEntry> {
  const { header, ...dialect } = await findLayout(path, options);
  const names = header === undefined ? [] : namesOf(header);
  const columns =
    header && options.key !== undefined
      ? wholeRow(header, options.key, remarks)
      : keyAndValue(header, remarks);
  // pandas and R leave the name of the first column empty, so only empty names at the end do not count.
  const width = Math.max(2, widthOf(names));
  // COPY writes no header unless it is asked to.
  const mayBeHeader = !header && options.header === undefined && options.format !== 'postgres';
  let isFirst = true;
  const toEntry = (row: Row): MovedEntry | [] => {
    if (header !== undefined && row.line <= header.line) {
      if (row.line < header.line) skipTitle(row, header, remarks);
      return [];
    }
    if (repeatsHeader(row, names, options))
      throw badLine(row.line, 'is a second header', 'delete the line');
    if (widthOf(row.cells) > width || row.cells.length < columns.needed)
      throw wrongWidth(row, dialect, options.key === undefined ? null : width);
    if (options.format === undefined && dialect.delimiter === '\t') expectTsv(row, header, remarks);
    // sqlite3 and psql write this separator, and their quotes are data.
    if (
      options.format === undefined &&
      dialect.delimiter === '|' &&
      /\|"[^"|]*"(\||\s*$)/.test(row.raw)
    )
      remarks.add('bar-quotes', `line ${row.line}`);
    const cells =
      options.format === 'postgres'
        ? decodePostgres(row)
        : checkCells(row, columns, dialect, remarks);
    const { line } = row;
    const entry = inLine(line, () => columns.toEntry(cells));
    if (entry === null) return [];
    if (isFirst && mayBeHeader) remarks.add('no-header', nameOf({ key: entry.key, line }));
    isFirst = false;
    return Object.assign(entry, { line });
  };
  for await (const rows of readAllRows(path, options, dialect)) yield rows.flatMap(toEntry);
}

function repeatsHeader(row: Row, names: readonly string[], { key }: FileOptions): boolean {
  if (key !== undefined) return namesOf(row).join() === names.join();
  // Values may be long, so converting each of them to a name would slow down a load.
  return row.cells.some((cell) => /^\s*"?key"?\s*$/i.test(cell)) && isHeader(namesOf(row));
}

function keyAndValue(header: Row | undefined, remarks: Remarks): Columns {
  const names = header === undefined ? [] : namesOf(header);
  const [key, value] = findColumns(names);
  const [encoding = -1, expiresAt = -1] = extraColumns.map((extra) =>
    names.findIndex((name, at) => name === columnName(extra) && at !== key && at !== value),
  );
  if (header) noteUnused(header, [key, value, encoding, expiresAt], remarks);
  const toEntry: Columns['toEntry'] = (cells) => {
    const cell = (at: number) => cells[at] ?? '';
    const extra = { encoding: cell(encoding), expiresAt: cell(expiresAt) };
    if (cells[value] !== null)
      return fromCells({ key: cell(key), value: cell(value), ...extra }, remarks);
    remarks.add('nulls', nameOf({ key: cell(key) }));
    return null;
  };
  return { needed: Math.max(key, value) + 1, key, values: [value], toEntry };
}

/** Stores all named columns as a JSON object. A table has no types, so 01067 and 30 both stay text. */
function wholeRow(header: Row, keyColumn: string, remarks: Remarks): Columns {
  const names = header.cells.map((cell) => cell.trim().replace(/^"(.*)"$/, '$1'));
  const key = names.includes(keyColumn)
    ? names.indexOf(keyColumn)
    : namesOf(header).indexOf(columnName(keyColumn));
  const named = [...names.keys()].filter((at) => names[at] !== '');
  if (key < 0) {
    const hint = `add a header, or give --key one of its names: ${listSome(names, 8)}`;
    throw badLine(header.line, `has no column ${JSON.stringify(keyColumn)}`, hint);
  }
  const repeated = names.find((name, at) => name !== '' && names.indexOf(name) < at);
  if (repeated !== undefined)
    throw badLine(
      header.line,
      `has the column ${JSON.stringify(repeated)} twice`,
      'rename one of them',
    );
  noteUnused(header, named, remarks);
  const toEntry: Columns['toEntry'] = (cells) => {
    const row = Object.fromEntries(named.map((at) => [names[at], cells[at]]));
    return { key: cells[key] ?? '', value: Buffer.from(JSON.stringify(row)) };
  };
  return { needed: widthOf(names), key, values: named.filter((at) => at !== key), toEntry };
}

function noteUnused({ cells }: Row, used: readonly number[], remarks: Remarks): void {
  for (const [at, name] of cells.slice(0, widthOf(cells)).entries())
    if (!used.includes(at))
      remarks.add('fields', isBlank(name) ? `column ${at + 1}` : JSON.stringify(name));
}

/** `dsys scan` and PostgreSQL also write tabs, but escape with backslashes, and their quotes are data. */
function expectTsv(row: Row, header: Row | undefined, remarks: Remarks): void {
  const { line, cells, raw } = row;
  const isQuoted = (cell: string) => hasQuoted(row, cell);
  const hasEscapes = cells.some(
    (cell) =>
      cell.includes('\\') &&
      !isQuoted(cell) &&
      !cell.replace(/^\\N$|\\[\\bfnrtv]/g, '').includes('\\'),
  );
  const quoted = raw.trimStart().startsWith('"')
    ? []
    : cells.filter((cell) => isQuoted(cell) && !/["\t\r\n]/.test(cell));
  // Excel quotes a cell with a comma even in TSV, so that alone is no reason to refuse the file.
  const looksLikeScan =
    /\\[nr]|\\u[\da-f]{4}|^\s*"[^"]*\\[bft]|\t\(\d+ bytes\)\s*$/.test(raw) ||
    quoted.some((cell) => !cell.includes(','));
  if (hasEscapes || (header === undefined && looksLikeScan))
    throw badLine(
      line,
      `looks like the output of PostgreSQL's COPY${header ? '' : ' or of dsys scan'}`,
      'add --format postgres to decode its escapes, or --format tsv if it is plain TSV' +
        (header ? '' : '; the table of scan is not exact, so export with copy instead'),
    );
  // With a header and Excel's line endings too, it is a sheet that was saved as text.
  const isExcel = header && /\r\n?$/.test(raw) && quoted.every((cell) => cell.includes(','));
  if (quoted.length > 0 && !isExcel) remarks.add('quotes', `line ${line}`);
}

const postgresEscapes: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
};

function decodePostgres({ line, cells }: Row): (string | null)[] {
  const decode = (written: string, letter: string): string => {
    const character = postgresEscapes[letter];
    if (character !== undefined) return character;
    throw badLine(
      line,
      `has the escape ${written}, which COPY does not write`,
      'if the file is plain TSV, use --format tsv',
    );
  };
  return cells.map((cell) => (cell === '\\N' ? null : cell.replace(/\\(.?)/g, decode)));
}

/** If the header lacks `key` or `value`, the first column that is left takes its place. */
function findColumns(names: readonly string[]): readonly [key: number, value: number] {
  const named = [names.indexOf('key'), names.indexOf('value')];
  const first = names[0] === '' && widthOf(names) > 2 ? 1 : 0;
  const left = [first, first + 1].filter((at) => !named.includes(at));
  const [key = 0, value = 1] = named.map((at) => (at >= 0 ? at : left.shift()));
  return [key, value];
}

async function findLayout(path: string, options: FileOptions): Promise<Layout> {
  const [start = ''] = textPieces(path, options.encoding);
  const { format, key } = options;
  const hasHeader = options.header || key !== undefined;
  const isNamed = (names: readonly string[]) =>
    key === undefined ? isHeader(names) : names.length > 1 && names.includes(columnName(key));
  const declared =
    format === 'tsv' || format === 'postgres'
      ? '\t'
      : separatorLine.exec(start.split(/[\r\n]/, 1)[0] ?? '')?.[1];
  const readings = await Promise.all(
    (declared === undefined ? separators : [declared]).map(async (delimiter) => {
      const rows = await readSample(path, options, delimiter);
      const named =
        options.header === false ? undefined : rows.find((row) => isNamed(namesOf(row)));
      const header = named ?? rows.find(({ cells }) => hasHeader && !isBlank(cells[1] ?? ''));
      const table = rows.filter(({ line }) => line >= (header?.line ?? 0));
      // In the output of PostgreSQL and `dsys scan`, every space is data.
      const isExact = format === 'postgres' || (delimiter === '\t' && header === undefined);
      const ltrim =
        !isExact && table.every(isPadded) && table.some(({ cells }) => cells[1]?.startsWith(' '));
      // The earliest header wins, because a later one may be a line inside a quoted value.
      const score = named
        ? Number.MAX_SAFE_INTEGER - named.line
        : scoreTable(table, header, delimiter, path);
      return { layout: { delimiter, ltrim, header }, score, line: rows[0]?.line ?? 1 };
    }),
  );
  const [best, second] = readings.sort((a, b) => b.score - a.score);
  assert(best !== undefined, 'there is always a separator to try');
  if (best.score === 0 || best.score !== second?.score) return best.layout;
  const [one, other] = [best, second].map(({ layout }) => JSON.stringify(layout.delimiter));
  const hint = `add a first line with the right one, such as key${second.layout.delimiter}value`;
  throw badLine(best.line, `can be split at ${one} or at ${other}`, hint);
}

/** How well a separator fits: mainly, how many rows it gives the expected width. */
function scoreTable(
  rows: readonly Row[],
  header: Row | undefined,
  delimiter: string,
  path: string,
) {
  if (rows[0]?.cells.length === 1) return 0;
  const width = header === undefined ? 2 : widthOf(header.cells);
  const fitting = rows.filter(({ cells }) => widthOf(cells) === width).length;
  // The file will be refused. With a separator that it has, the error gives the right number of columns.
  if (fitting === 0) return rows.some(({ cells }) => cells.length > 1) ? 0.5 : 0;
  // A file that is named as TSV may well have a comma in every value.
  return delimiter === '\t' && formatOfName(path) === 'tsv' ? fitting + sampleRows : fitting;
}

/** The first rows. An error of the parser may only mean that this is the wrong separator. */
async function readSample(path: string, options: FileOptions, delimiter: string): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const page of readRows(path, options, { delimiter, skip_records_with_error: true }))
    if (rows.push(...page.slice(0, sampleRows - rows.length)) === sampleRows) break;
  return rows;
}

function skipTitle(row: Row, header: Row, remarks: Remarks): void {
  const [title = '', ...others] = row.cells.filter((cell) => !isBlank(cell));
  const why = `has several cells, but is above the header in line ${header.line}`;
  if (others.length > 0) throw badLine(row.line, why, 'delete the line, or move it below');
  // Export-Csv of Windows PowerShell begins each file with the type of its rows.
  if (!/^#TYPE \S+$/.test(title)) remarks.add('title', nameOf({ key: title, line: row.line }));
}

/** Notes what may be a mistake in the row, and returns its cells without spaces around the key. */
function checkCells(
  row: Row,
  columns: Columns,
  dialect: Pick<Layout, 'delimiter'>,
  remarks: Remarks,
): string[] {
  const { line, cells } = row;
  const isQuoted = (cell: string) => hasQuoted(row, cell);
  // With `relax_quotes`, the parser accepts text after a closing quote, and puts the opening quote back. That
  // would let a stray quote join two rows.
  if (cells.some((cell) => cell.startsWith('"') && !isQuoted(cell)))
    throw badLine(line, 'has text after a closing quote', quoteHint);
  // If the neighboring cell is quoted too, the quotes were probably written on purpose.
  const hasQuotedNeighbor = (at: number) => isQuoted(cells[at === 0 ? 1 : 0] ?? '');
  if (cells.some((cell, at) => looksLikeRows(cell, dialect) && !hasQuotedNeighbor(at)))
    remarks.add('rows', `line ${line}`);
  const given = cells[columns.key] ?? '';
  const key = isQuoted(given) ? given : given.trim();
  if (key !== given) remarks.add('key-spaces', `line ${line}`);
  if (
    cells.some((cell, at) => cell !== cell.trim() && columns.values.includes(at) && !isQuoted(cell))
  )
    remarks.add('value-spaces', `line ${line}`);
  if (findInvisible(key) !== null && !isQuoted(given)) remarks.add('invisible', `line ${line}`);
  return cells.with(columns.key, key);
}

/** `width` is that of the header if whole rows are stored. */
function wrongWidth(
  { line, cells }: Row,
  { delimiter }: Pick<Layout, 'delimiter'>,
  width: number | null,
) {
  const separator = JSON.stringify(delimiter);
  const why = cells.length === 1 ? 'has only one column' : `has ${cells.length} columns`;
  const quote = `put a value with ${separator} in quotes`;
  if (width !== null) return badLine(line, why, `give each row ${width} cells, and ${quote}`);
  const orEtcd = line === 1 ? '; for the output of etcdctl, add --format etcd' : '';
  const hint =
    cells.length < 3
      ? `write a key, ${separator} and a value${orEtcd}`
      : `to store each row as JSON, add --key COLUMN; or ${quote}, or name two columns "key" and "value"`;
  return badLine(line, why, hint);
}

/** A script that does not escape quotes can open one in a value, and close it by chance some rows later. */
function looksLikeRows(cell: string, { delimiter }: Pick<Layout, 'delimiter'>): boolean {
  return (
    cell.includes('\n') &&
    cell
      .split('\n')
      .slice(1)
      .every((line) => line.includes(delimiter))
  );
}

function hasQuoted({ raw }: Row, cell: string): boolean {
  return raw.includes(quoteCell(cell));
}

/** True for `a, b`. Also true if the second cell is empty or quoted, because we cannot tell then. */
function isPadded(row: Row): boolean {
  const [, second = ''] = row.cells;
  return second === '' || second.startsWith(' ') || hasQuoted(row, second);
}

/** The number of cells without the empty ones at the end, which spreadsheets add. A value may be empty. */
function widthOf(cells: readonly string[]): number {
  return Math.max(cells.findLastIndex((cell) => !isBlank(cell)) + 1, Math.min(cells.length, 2));
}

function namesOf({ cells }: Row): string[] {
  return cells.map(columnName);
}
