// Reads keys and values from CSV or TSV, as spreadsheets and scripts save them. Cells stay text. The first
// rows decide the separator and the columns; if they allow two readings, the file is refused.

import { pipeline, Readable } from 'node:stream';
import { CsvError, type Options, parse } from 'csv-parse';
import { assert } from '../../core/model/assert.ts';
import { limits } from '../../core/model/limits.ts';
import { findInvisible } from '../../foundation/input/characters.ts';
import { lineAt } from '../../foundation/input/plain-text.ts';
import { textPieces } from '../../foundation/input/text-file.ts';
import { yieldToEventLoop } from '../wait-until.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine } from './entry-lines.ts';
import type { Remarks } from './remarks.ts';

export interface TableOptions {
  readonly encoding?: string | undefined;
  /** True if the first row is a header even if its names are not `key` and `value`. */
  readonly header?: boolean | undefined;
}

interface Row {
  /** The line on which the row begins. */
  readonly line: number;
  readonly cells: readonly string[];
  /** The row as it is written, with its quotes. */
  readonly raw: string;
}

interface Layout {
  readonly delimiter: string;
  /** True if a space follows every separator, so that it is not part of the values. */
  readonly ltrim: boolean;
  readonly header: Row | undefined;
}

const separators = [',', ';', '\t', '|'];
const sampleRows = 100;
/** Excel takes the separator from such a first line. */
const separatorLine = /^\uFEFF?"?sep=(.)"?\s*$/i;
const quoteHint = 'put the whole cell in quotes, and write each quote inside it twice';

export async function* readTable(
  path: string,
  options: TableOptions,
  remarks: Remarks,
): AsyncGenerator<MovedEntry> {
  const { header, ...dialect } = await findLayout(path, options);
  const names = header === undefined ? [] : namesOf(header);
  const [key, value] = findColumns(names);
  // pandas and R leave the name of the first column empty, so only empty names at the end do not count.
  const width = Math.max(2, widthOf(names));
  for (const [at, name] of header?.cells.slice(0, width).entries() ?? [])
    if (at !== key && at !== value)
      remarks.add('fields', isBlank(name) ? `column ${at + 1}` : JSON.stringify(name));
  let isFirst = true;
  for await (const row of readRows(path, options, dialect)) {
    if (header !== undefined && row.line <= header.line) {
      if (row.line < header.line) skipTitle(row, header, remarks);
      continue;
    }
    if (isHeader(namesOf(row))) throw badLine(row.line, 'is a second header', 'delete the line');
    if (widthOf(row.cells) > width || row.cells.length <= Math.max(key, value))
      throw wrongWidth(row, dialect);
    if (row.cells.some((cell) => looksLikeRows(cell, dialect)))
      remarks.add('rows', `line ${row.line}`);
    const entry = parseRow(row, [row.cells[key] ?? '', row.cells[value] ?? ''], remarks);
    if (isFirst && header === undefined) remarks.add('no-header', nameOf(entry));
    isFirst = false;
    yield entry;
  }
}

/** If the header lacks `key` or `value`, the first column that is left takes its place. */
function findColumns(names: readonly string[]): readonly [key: number, value: number] {
  const named = [names.indexOf('key'), names.indexOf('value')];
  const first = names[0] === '' && widthOf(names) > 2 ? 1 : 0;
  const left = [first, first + 1].filter((at) => !named.includes(at));
  const [key = 0, value = 1] = named.map((at) => (at >= 0 ? at : left.shift()));
  return [key, value];
}

async function findLayout(path: string, options: TableOptions): Promise<Layout> {
  const [start = ''] = textPieces(path, options.encoding);
  const declared = separatorLine.exec(start.split(/[\r\n]/, 1)[0] ?? '')?.[1];
  const readings = await Promise.all(
    (declared === undefined ? separators : [declared]).map(async (delimiter) => {
      const rows = await readSample(path, options, delimiter);
      const named = rows.find((row) => isHeader(namesOf(row)));
      const header = named ?? rows.find(({ cells }) => options.header && !isBlank(cells[1] ?? ''));
      const table = rows.filter(({ line }) => line >= (header?.line ?? 0));
      const ltrim = table.every(isPadded) && table.some(({ cells }) => cells[1]?.startsWith(' '));
      const score = named ? Number.MAX_SAFE_INTEGER : scoreTable(table, header, delimiter, path);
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
  const width = header === undefined ? 2 : widthOf(header.cells);
  const fitting = rows.filter(({ cells }) => widthOf(cells) === width).length;
  // The file will be refused. With a separator that it has, the error gives the right number of columns.
  if (fitting === 0) return rows.some(({ cells }) => cells.length > 1) ? 0.5 : 0;
  // A file that is named as TSV may well have a comma in every value.
  return delimiter === '\t' && /\.(tsv|tab)$/i.test(path) ? fitting + sampleRows : fitting;
}

/** The first rows. An error of the parser may only mean that this is the wrong separator. */
async function readSample(path: string, options: TableOptions, delimiter: string): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const row of readRows(path, options, { delimiter, skip_records_with_error: true }))
    if (rows.push(row) === sampleRows) break;
  return rows;
}

/** The rows that are not empty. */
async function* readRows(
  path: string,
  { encoding }: TableOptions,
  dialect: Options,
): AsyncGenerator<Row> {
  let next = 1;
  // The parser's own count of lines is too high after a CRLF in quotes.
  const numbered = ({ record: cells, raw }: { record: string[]; raw: string }): Row | null => {
    const line = next;
    next += cells.reduce((lines, cell) => lines + lineAt(cell, cell.length) - 1, 1);
    const isSkipped = cells.every(isBlank) || (line === 1 && separatorLine.test(raw));
    return isSkipped ? null : { line, cells, raw };
  };
  const parser = parse({
    ...dialect,
    record_delimiter: ['\r\n', '\n', '\r'],
    relax_column_count: true,
    // Scripts write values such as {"name":"Alice"} without quotes around them.
    relax_quotes: true,
    max_record_size: 4 * limits.valueBytesMax,
    raw: true,
    on_record: numbered as never,
  });
  // An error of either stream ends the loop below.
  pipeline(Readable.from(readPieces(path, encoding), { highWaterMark: 1 }), parser, () => {});
  try {
    yield* parser;
  } catch (cause) {
    if (!(cause instanceof CsvError)) throw cause;
    const why = cause.code === 'CSV_MAX_RECORD_SIZE' ? 'is longer than 4 MiB, or has' : 'has';
    throw badLine(next, `${why} a quote that is never closed`, quoteHint);
  }
}

async function* readPieces(path: string, encoding: string | undefined): AsyncGenerator<string> {
  for (const piece of textPieces(path, encoding)) {
    yield piece;
    await yieldToEventLoop();
  }
}

function skipTitle(row: Row, header: Row, remarks: Remarks): void {
  const [title = '', ...others] = row.cells.filter((cell) => !isBlank(cell));
  const why = `has several cells, but is above the header in line ${header.line}`;
  if (others.length > 0) throw badLine(row.line, why, 'delete the line, or move it below');
  remarks.add('title', nameOf({ key: title, line: row.line }));
}

function parseRow(row: Row, [given, text]: [string, string], remarks: Remarks): MovedEntry {
  const { line, cells } = row;
  const isQuoted = (cell: string) => hasQuoted(row, cell);
  // With `relax_quotes`, the parser accepts text after a closing quote, and puts the opening quote back. That
  // would let a stray quote join two rows.
  if (cells.some((cell) => cell.startsWith('"') && !isQuoted(cell)))
    throw badLine(line, 'has text after a closing quote', quoteHint);
  const key = isQuoted(given) ? given : given.trim();
  if (key !== given) remarks.add('key-spaces', `line ${line}`);
  if (text !== text.trim() && !isQuoted(text)) remarks.add('value-spaces', `line ${line}`);
  if (findInvisible(key) !== null && !isQuoted(given)) remarks.add('invisible', `line ${line}`);
  return { line, key, value: Buffer.from(text) };
}

function wrongWidth({ line, cells }: Row, { delimiter }: Pick<Layout, 'delimiter'>) {
  const separator = JSON.stringify(delimiter);
  const hint =
    cells.length < 3
      ? `write a key, ${separator} and a value`
      : `put a value with ${separator} in quotes, or name two columns "key" and "value"`;
  const columns = cells.length === 1 ? 'only one column' : `${cells.length} columns`;
  return badLine(line, `has ${columns}`, hint);
}

/** A script that does not escape quotes can open one in a value, and close it by chance some rows later. */
function looksLikeRows(cell: string, { delimiter }: Pick<Layout, 'delimiter'>): boolean {
  const [, ...later] = cell.split('\n');
  return later.length > 0 && later.every((line) => line.includes(delimiter));
}

function hasQuoted({ raw }: Row, cell: string): boolean {
  return raw.includes(`"${cell.replaceAll('"', '""')}"`);
}

/** False if the second cell has no space before it, although that could be seen. */
function isPadded(row: Row): boolean {
  const [, second = ''] = row.cells;
  return second === '' || second.startsWith(' ') || hasQuoted(row, second);
}

/** The number of cells without the empty ones at the end, which spreadsheets add. A value may be empty. */
function widthOf(cells: readonly string[]): number {
  return Math.max(cells.findLastIndex((cell) => !isBlank(cell)) + 1, Math.min(cells.length, 2));
}

function namesOf({ cells }: Row): string[] {
  return cells.map((cell) =>
    cell
      .trim()
      .replace(/^"(.*)"$/, '$1')
      .toLowerCase(),
  );
}

function isHeader(names: readonly string[]): boolean {
  return names.includes('key') && names.includes('value');
}

function isBlank(cell: string): boolean {
  return cell.trim() === '';
}
