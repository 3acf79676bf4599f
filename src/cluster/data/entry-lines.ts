// Entries as JSON lines. A snapshot has exactly the fields that dsys writes. json-file.ts converts the
// objects in other files to these fields.

import { limits } from '../../core/model/limits.ts';
import type { Entry } from '../../database/client/api.ts';
import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { argumentError, DsysError, errorMessage } from '../../foundation/errors.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import { findStrayInSyntax } from '../../foundation/input/characters.ts';
import { plainPieces, wholeLines } from '../../foundation/input/text-file.ts';
import { paginate } from '../../foundation/pages.ts';
import { yieldToEventLoop } from '../wait-until.ts';
import type { MovedEntry } from './entry.ts';

export type Fields = Readonly<Record<string, unknown>>;

export interface Line {
  readonly line: number;
  readonly text: string;
}

export const savedFields = ['key', 'text', 'bytes', 'expiresAt', 'siblings'];

export function formatEntry(entry: Omit<Entry, 'version' | 'json'>): string {
  const { key, text, expiresAt, siblings } = entry;
  // V8 takes less than half the time for an object without undefined fields.
  if (text !== null && !expiresAt && !siblings) return JSON.stringify({ key, text });
  return JSON.stringify({ key, ...encoded(entry), expiresAt, siblings: siblings?.map(encoded) });
}

/** Encodes a value as text if possible, and otherwise as Base64. */
function encoded({ text, value }: Pick<Entry, 'text'> & { value: Uint8Array | null }): Fields {
  return text === null ? { bytes: Buffer.from(value ?? []).toString('base64') } : { text };
}

/** The lines that are not blank. */
export function* readLines(path: string): Generator<Line> {
  let line = 0;
  for (const piece of wholeLines(plainPieces(path), path)) {
    for (const whole of piece.replace(/\n$/, '').split('\n')) {
      line += 1;
      const text = whole.trim();
      if (text !== '') yield { line, text };
    }
  }
}

/** Files are read synchronously, so the event loop gets a turn after each page. */
export async function* inPages(entries: Iterable<MovedEntry>): AsyncGenerator<MovedEntry[]> {
  for (const page of paginate(entries)) {
    yield page;
    await yieldToEventLoop();
  }
}

/** Parses a line that holds a JSON object. An error names the line. */
export function parseLine<Parsed>({ line, text }: Line, parse: (fields: Fields) => Parsed): Parsed {
  const fields = jsonObjectIn(text);
  if (!isObject(fields)) throw notAnObject({ line, text });
  return inLine(line, () => parse(fields));
}

/** Adds the line to the errors of `parse`. */
export function inLine<Parsed>(line: number, parse: () => Parsed): Parsed {
  try {
    return parse();
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    throw cause.with({ message: `line ${line}: ${cause.message}`, details: { line } });
  }
}

function notAnObject({ line, text }: Line): DsysError {
  if (text.startsWith('[')) return badLine(line, 'is not a JSON object, but an array');
  const stray = findStrayInSyntax(text);
  if (stray) return badLine(line, `is not a JSON object: it contains ${stray.name}`);
  try {
    JSON.parse(text);
    return badLine(line, 'is not a JSON object, but a single value');
  } catch (cause) {
    return badLine(line, `is not a JSON object: ${errorMessage(cause)}`);
  }
}

/** The reader of the file adds the line and a hint. */
export function badField(message: string): DsysError {
  return argumentError(message, '');
}

export function badLine(line: number, why: string, hint = ''): DsysError {
  const message = `line ${line} ${why}`;
  return new DsysError({ code: 'invalid-argument', message, hint, details: { line } });
}

export function parseSavedEntry(line: Line): MovedEntry {
  return parseLine(line, (fields) => {
    expectFields(fields, savedFields);
    return parseEntry(fields, line.line);
  });
}

export function parseEntry(fields: Fields, line: number): MovedEntry {
  const key = parseText(fields.key, 'key');
  const { expiresAt } = fields;
  const siblings = fields.siblings === undefined ? [] : parseSiblings(fields.siblings);
  const value = parseValue(fields);
  const first = siblings[0]?.value ?? value;
  if (Buffer.compare(first, value) !== 0)
    throw badField('"siblings" lists all concurrent values, so it must begin with the value');
  return {
    line,
    key,
    value,
    ...(expiresAt !== undefined && { expiresAt: parseTime(expiresAt, 'expiresAt') }),
    ...(siblings.length > 1 && { siblings }),
  };
}

function parseValue({ text, bytes }: Fields): Uint8Array {
  if ((text === undefined) === (bytes === undefined))
    throw badField('a value needs either "text" or "bytes"');
  if (text !== undefined) return encodeText(parseText(text, 'text'));
  const value = decodeBase64(parseText(bytes, 'bytes'));
  if (value === null) throw badField('the value must be Base64');
  return value;
}

/** Null if the text is not Base64. Buffer.from alone would skip the characters that it does not know. */
export function decodeBase64(text: string): Buffer | null {
  const bytes = Buffer.from(text, 'base64');
  return bytes.toString('base64') === text ? bytes : null;
}

/** An escape such as \ud83d without its second half has no UTF-8 encoding, and would become U+FFFD. */
function encodeText(text: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text)) throw badField('the value contains half a Unicode character');
  return Buffer.from(text);
}

function parseSiblings(siblings: unknown): NonNullable<MovedEntry['siblings']> {
  if (!Array.isArray(siblings) || !siblings.every(isObject) || siblings.length > limits.siblingsMax)
    throw badField(`"siblings" must be a list of up to ${limits.siblingsMax} values`);
  return siblings.map((each) => ({ value: parseValue(each), text: null }));
}

/** Times must include their zone, or they would mean something different on each machine. */
const timeWithZone = /^\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-]\d\d(:?\d\d)?)$/;

export function isTime(text: string): boolean {
  if (!timeWithZone.test(text) || Number.isNaN(Date.parse(text))) return false;
  // Date.parse takes February 30 for a day in March.
  return new Date(text.slice(0, 10)).getUTCDate() === Number(text.slice(8, 10));
}

export function parseTime(value: unknown, name: string): Date {
  const text = parseText(value, name);
  if (isTime(text)) return new Date(text);
  throw badField(`"${name}" must be a time such as 2030-01-31T12:00:00Z`);
}

export function parseText(value: unknown, name: string): string {
  if (typeof value === 'string') return value;
  throw badField(`"${name}" ${value === undefined ? 'is missing' : 'must be text in quotes'}`);
}

export function expectFields(fields: Fields, known: readonly string[]): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const similar = didYouMean(unknown, known);
  const instead = similar === null ? `use ${known.join(', ')}` : `did you mean ${similar}?`;
  throw badField(`unknown field ${JSON.stringify(unknown)}; ${instead}`);
}
