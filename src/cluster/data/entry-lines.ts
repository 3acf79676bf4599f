// Entries as JSON lines. A snapshot has exactly the fields that dsys writes. People's own files may have
// `value` instead, with any JSON value, and other fields.

import { limits } from '../../core/model/limits.ts';
import type { Entry } from '../../database/client/api.ts';
import { invalid } from '../../database/client/dispatch/requests.ts';
import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { DsysError } from '../../foundation/errors.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import { findStrayInSyntax } from '../../foundation/input/characters.ts';
import { plainPieces } from '../../foundation/input/text-file.ts';
import { yieldToEventLoop } from '../wait-until.ts';
import type { MovedEntry } from './entry.ts';
import type { Remarks } from './remarks.ts';

export type Fields = Readonly<Record<string, unknown>>;

interface Line {
  readonly line: number;
  readonly text: string;
}

const savedFields = ['key', 'text', 'bytes', 'expiresAt', 'siblings'];

export function formatEntry({
  key,
  expiresAt,
  siblings,
  ...value
}: Omit<Entry, 'version'>): string {
  return JSON.stringify({ key, ...encoded(value), expiresAt, siblings: siblings?.map(encoded) });
}

/** Encodes a value as text if possible, and otherwise as Base64. */
function encoded({ text, value }: Pick<Entry, 'text'> & { value: Uint8Array | null }): Fields {
  return text === null ? { bytes: Buffer.from(value ?? []).toString('base64') } : { text };
}

/** The lines that are not blank. */
export async function* readLines(path: string, encoding?: string): AsyncGenerator<Line> {
  let line = 0;
  for (const piece of plainPieces(path, encoding)) {
    for (const whole of piece.replace(/\n$/, '').split('\n')) {
      line += 1;
      const text = whole.trim();
      if (text !== '') yield { line, text };
    }
    await yieldToEventLoop();
  }
}

/** Parses a line that holds a JSON object. An error names the line. */
export function parseLine<Parsed>({ line, text }: Line, parse: (fields: Fields) => Parsed): Parsed {
  const fields = jsonObjectIn(text);
  if (!isObject(fields)) throw notAnObject({ line, text });
  try {
    return parse(fields);
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    throw cause.with({ message: `line ${line}: ${cause.message}`, hint: '', details: { line } });
  }
}

function notAnObject({ line, text }: Line): DsysError {
  if (text.startsWith('['))
    return badLine(line, 'is not a JSON object, but an array', "convert the file with jq -c '.[]'");
  const stray = findStrayInSyntax(text);
  return badLine(line, `is not a JSON object${stray ? `: it contains ${stray.name}` : ''}`);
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

/** Also reads the entries that `dsys scan --json` prints, whose binary values have `"encoding":"base64"`. */
export function parseOwnEntry(line: Line, remarks: Remarks): MovedEntry {
  return parseLine(line, (given) => {
    const fields: Record<string, unknown> = {};
    for (const [name, source] of membersOf(line.text)) {
      const field = ownFields.get(name.toLowerCase());
      if (field === undefined) remarks.add('fields', JSON.stringify(name));
      else if (field in fields) throw invalid(`"${field}" is given twice`);
      // JSON.parse rounds numbers, so anything but a string is taken as it is written.
      else if (field === 'value' && typeof given[name] !== 'string') fields.value = source;
      else if (field === 'key' && typeof given[name] === 'number') fields.key = source;
      else fields[field] = given[name];
    }
    const { value, encoding, ...saved } = fields;
    if ((value === undefined) === (saved.text === undefined && saved.bytes === undefined))
      throw invalid(value === undefined ? '"value" is missing' : 'the value is given twice');
    if (encoding !== undefined && (encoding !== 'base64' || value === undefined))
      throw invalid('"encoding" can only be "base64", which applies to "value"');
    return parseEntry({ [encoding ? 'bytes' : 'text']: value, ...saved }, line.line);
  });
}

const ownFields = new Map(
  [...savedFields, 'value', 'encoding'].map((name) => [name.toLowerCase(), name]),
);

/** The name and the source text of each member of an object, which must be valid JSON. */
function* membersOf(text: string): Generator<readonly [name: string, source: string]> {
  let depth = 0;
  let start = 1;
  let colon = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') isInString = !isInString;
    else if (character === '\\') at += 1;
    else if (isInString) continue;
    else if (character === '{' || character === '[') depth += 1;
    else if (depth > 1) depth -= character === '}' || character === ']' ? 1 : 0;
    else if (character === ':') colon = at;
    else if ((character === ',' || character === '}') && colon > 0) {
      yield [JSON.parse(text.slice(start, colon)), text.slice(colon + 1, at).trim()];
      start = at + 1;
    }
  }
}

function parseEntry(fields: Fields, line: number): MovedEntry {
  const key = parseText(fields.key, 'key');
  const { expiresAt } = fields;
  const siblings = fields.siblings === undefined ? [] : parseSiblings(fields.siblings);
  return {
    line,
    key,
    value: parseValue(fields),
    ...(expiresAt !== undefined && { expiresAt: parseTime(expiresAt, 'expiresAt') }),
    ...(siblings.length > 1 && { siblings }),
  };
}

function parseValue({ text, bytes }: Fields): Uint8Array {
  if ((text === undefined) === (bytes === undefined))
    throw invalid('a value needs either "text" or "bytes"');
  if (text !== undefined) return encodeText(parseText(text, 'text'));
  const value = Buffer.from(parseText(bytes, 'bytes'), 'base64');
  if (value.toString('base64') !== bytes) throw invalid('"bytes" must be Base64');
  return value;
}

/** An escape such as \ud83d without its second half has no UTF-8 encoding, and would become U+FFFD. */
function encodeText(text: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text)) throw invalid('the value contains half a Unicode character');
  return Buffer.from(text);
}

function parseSiblings(siblings: unknown): NonNullable<Entry['siblings']> {
  if (!Array.isArray(siblings) || !siblings.every(isObject) || siblings.length > limits.siblingsMax)
    throw invalid(`"siblings" must be a list of up to ${limits.siblingsMax} values`);
  return siblings.map((each) => ({ value: parseValue(each), text: null }));
}

/** Times must include their zone, or they would mean something different on each machine. */
const timeWithZone = /^\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-]\d\d:?\d\d)$/;

export function parseTime(value: unknown, name: string): Date {
  const text = parseText(value, name);
  if (timeWithZone.test(text) && !Number.isNaN(Date.parse(text))) return new Date(text);
  throw invalid(`"${name}" must be a time such as 2030-01-31T12:00:00Z`);
}

export function parseText(value: unknown, name: string): string {
  if (typeof value === 'string') return value;
  throw invalid(`"${name}" ${value === undefined ? 'is missing' : 'must be text in quotes'}`);
}

export function expectFields(fields: Fields, known: readonly string[]): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const similar = didYouMean(unknown, known);
  const instead = similar === null ? `use ${known.join(', ')}` : `did you mean ${similar}?`;
  throw invalid(`unknown field ${JSON.stringify(unknown)}; ${instead}`);
}
