// An entry as the cells of a table, and back. A cell that a spreadsheet would evaluate gets an apostrophe in
// front. The column `encoding` records that, so the apostrophes in other people's files are never removed.

import { argumentError } from '../../foundation/errors.ts';
import type { MovedEntry } from './entry.ts';
import { decodeBase64, isTime } from './entry-lines.ts';
import { jsonFields } from './json-fields.ts';
import type { Remarks } from './remarks.ts';

export const extraColumns = ['encoding', 'expiresAt'] as const;

type ExtraColumn = (typeof extraColumns)[number];
type Cells = Readonly<Record<'key' | 'value' | ExtraColumn, string>>;

/** Spreadsheets may skip spaces and control characters before a formula, and accept full-width signs. */
const formulaStart = /^(?!-\d+(\.\d+)?$)[=+\-@＝＋－＠\s\p{Cc}\p{Cf}]/u;
const knownEncodings = ['', 'base64', 'escaped', 'base64+escaped'];

export function toCells(entry: MovedEntry): Cells {
  const { key } = entry;
  const { value: text, encoding = '', expiresAt = '' } = jsonFields(entry);
  const value = text ?? '';
  const looksLikeHeader = isHeader([key, value].map(columnName));
  const isUnsafe = (cell: string) => looksLikeHeader || formulaStart.test(cell);
  if (![key, value].some(isUnsafe)) return { key, value, encoding, expiresAt };
  const escaped = (cell: string) => (isUnsafe(cell) || cell.startsWith("'") ? `'${cell}` : cell);
  return {
    key: escaped(key),
    value: escaped(value),
    encoding: encoding === '' ? 'escaped' : 'base64+escaped',
    expiresAt,
  };
}

/** Somebody else's table may use the extra columns for other things, which would be left out. */
export function fromCells(cells: Cells, remarks: Remarks): MovedEntry {
  const given = cells.encoding.trim().toLowerCase();
  const encoding = knownEncodings.includes(given) ? given : '';
  if (encoding !== given) remarks.add('fields', '"encoding"');
  const time = cells.expiresAt.trim();
  if (time !== '' && !isTime(time)) remarks.add('times', JSON.stringify(time));
  const plain = (cell: string) => (encoding.endsWith('escaped') ? cell.replace(/^'/, '') : cell);
  const text = plain(cells.value);
  const value = encoding.startsWith('base64') ? decodeBase64(text) : Buffer.from(text);
  if (value === null)
    throw argumentError('the value is not Base64', 'correct it, or empty the cell "encoding"');
  return { key: plain(cells.key), value, ...(isTime(time) && { expiresAt: new Date(time) }) };
}

/** The key is quoted along with its value, which tells table-file.ts that the quotes are not data. */
export function formatRow(cells: Cells, extra: readonly ExtraColumn[], separator: string): string {
  const pair = [cells.key, cells.value];
  const needsQuotes = pair.some((cell) => /[",;|\\\p{Z}\p{Cc}\p{Cf}]/u.test(cell));
  const written = needsQuotes ? pair.map(quoteCell) : pair;
  return [...written, ...extra.map((column) => cells[column])].join(separator);
}

export function quoteCell(cell: string): string {
  return `"${cell.replaceAll('"', '""')}"`;
}

export function columnName(cell: string): string {
  return cell
    .trim()
    .replace(/^"(.*)"$/, '$1')
    .toLowerCase();
}

export function isHeader(names: readonly string[]): boolean {
  return names.includes('key') && names.includes('value');
}
