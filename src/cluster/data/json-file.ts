// Reads entries from JSON. The file is a map from keys to values, or it has one object for each entry: on
// lines, in an array, or in the output of `dsys scan`, etcdctl or Consul.

import { textOf } from '../../database/client/dispatch/requests.ts';
import { argumentError, DsysError } from '../../foundation/errors.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import { plainPieces } from '../../foundation/input/text-file.ts';
import { listSome } from '../../foundation/phrases.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import {
  badField,
  decodeBase64,
  type Fields,
  inLine,
  type Line,
  parseEntry,
  parseLine,
  parseText,
  savedFields,
} from './entry-lines.ts';
import { type FileOptions, formatOfName } from './formats.ts';
import { JsonCursor, membersOf, parseJson } from './json-cursor.ts';
import type { Remarks } from './remarks.ts';

/** In a `response`, the objects are in the array `entries` of `dsys scan`, or `kvs` of etcdctl. */
type Shape = 'objects' | 'response' | 'map';

const responseArrays = ['entries', 'kvs'];
const responseFields = ['schema', 'consistency', 'count', 'cursor', 'durationMs', 'header'];
const ownFields = new Map(
  [...savedFields, 'value', 'encoding', 'siblingEncodings'].map((name) => [
    name.toLowerCase(),
    name,
  ]),
);
const example = 'write one object for each key, such as {"key":"user:1","value":"Alice"}';

export function* readJson(
  path: string,
  options: FileOptions,
  remarks: Remarks,
): Generator<MovedEntry> {
  const open = () => new JsonCursor(plainPieces(path, options.encoding));
  const preview = open();
  const cursor = open();
  try {
    const shape = findShape(preview, path, options);
    while (cursor.peek() !== '') yield* takeEntries(cursor, shape, options, remarks);
  } catch (cause) {
    throw cause instanceof DsysError && cause.hint === '' ? cause.with({ hint: example }) : cause;
  } finally {
    preview.close();
    cursor.close();
  }
}

function findShape(cursor: JsonCursor, path: string, { format, key }: FileOptions): Shape {
  if (cursor.peek() !== '{' || key !== undefined) return 'objects';
  let mayBeResponse = true;
  let hasKey = false;
  let hasOtherFields = false;
  for (const name of cursor.names()) {
    if (mayBeResponse && responseArrays.includes(name) && cursor.peek() === '[') return 'response';
    const { text } = cursor.take();
    // etcdctl leaves out `kvs` if it has found no key.
    if (mayBeResponse && name === 'header' && text.includes('"cluster_id"')) return 'response';
    if (mayBeResponse && name === 'error' && text.includes('"retryable"'))
      throw argumentError('this is the error of a command', 'repeat that command');
    mayBeResponse &&= responseFields.includes(name);
    hasKey ||= name.toLowerCase() === 'key';
    hasOtherFields ||= !ownFields.has(name.toLowerCase());
  }
  // A single object could also be a table with one row, so the flag or the file's name must say JSON.
  if (cursor.peek() !== '' || (format ?? formatOfName(path)) !== 'json') return 'objects';
  return !hasKey || (format === 'json' && hasOtherFields) ? 'map' : 'objects';
}

/** The entries in the next value at the top level of the file. */
function* takeEntries(cursor: JsonCursor, shape: Shape, options: FileOptions, remarks: Remarks) {
  if (shape === 'map') {
    for (const key of cursor.names()) {
      const source = cursor.take();
      const text = storedText(parseJson(source), source.text);
      yield inLine(source.line, () => parseEntry({ key, text }, source.line));
    }
    return;
  }
  for (const source of takeObjects(cursor, shape, remarks))
    yield parseLine(source, (given) =>
      parseEntry(toSavedFields(source, given, options, remarks), source.line),
    );
}

function* takeObjects(cursor: JsonCursor, shape: Shape, remarks: Remarks): Generator<Line> {
  if (shape === 'objects') return yield* cursor.peek() === '[' ? cursor.items() : [cursor.take()];
  for (const name of cursor.names()) {
    if (responseArrays.includes(name)) yield* cursor.items();
    else if (parseJson(cursor.take()) !== false && !responseFields.includes(name)) {
      const isPartial = name === 'more' || name === 'undecidedPartitions';
      remarks.add(isPartial ? 'partial' : 'fields', JSON.stringify(name));
    }
  }
}

/** Converts an object to the fields that it would have in a snapshot. */
function toSavedFields(
  source: Line,
  given: Fields,
  options: FileOptions,
  remarks: Remarks,
): Fields {
  const { format, key } = options;
  if (key !== undefined) return fromRow(source, given, key);
  if (format === 'etcd') return fromEtcd(given, remarks);
  if (format === 'consul') return fromConsul(given, remarks);
  const tool = format === undefined ? findTool(given) : null;
  if (tool === null) return fromOwn(source, given, remarks);
  throw argumentError(
    `this looks like an export of ${tool}, which is encoded in Base64`,
    `add --format ${tool.toLowerCase()} to decode it, or --format json to store it as it is`,
  );
}

function findTool(given: Fields): 'etcd' | 'Consul' | null {
  if ('mod_revision' in given) return 'etcd';
  const { flags, value } = consulFields(given);
  const isEncoded = typeof flags === 'number' && typeof value === 'string' && decodeBase64(value);
  return isEncoded && value !== '' && !('encoding' in given) ? 'Consul' : null;
}

function fromEtcd({ key: encoded, value = '', lease }: Fields, remarks: Remarks): Fields {
  const bytes = decodeBase64(parseText(encoded, 'key'));
  const key = bytes && textOf(bytes);
  if (key === null)
    throw argumentError(
      `the key ${JSON.stringify(encoded)} is not UTF-8 text in Base64`,
      'export with etcdctl get -w json, and leave out binary keys',
    );
  // etcdctl leaves out an empty value, but with --keys-only it leaves out all of them.
  if (value === '') remarks.add('no-values', nameOf({ key }));
  else remarks.dismiss('no-values');
  if (lease) remarks.add('leases', nameOf({ key }));
  return { key, bytes: value };
}

function fromConsul(given: Fields, remarks: Remarks): Fields {
  const { key, flags, value } = consulFields(given);
  if (value === undefined) throw badField('"value" is missing');
  if (flags) remarks.add('fields', '"flags"');
  return { key, bytes: value ?? '' };
}

/** Consul's HTTP API has the same fields as `consul kv export`, but with capitals. */
function consulFields(given: Fields): Fields {
  return 'Key' in given ? { key: given.Key, flags: given.Flags, value: given.Value } : given;
}

function fromRow(source: Line, given: Fields, column: string): Fields {
  const members = membersOf(source);
  const [name, written = ''] =
    members.findLast(([each]) => each === column) ??
    members.findLast(([each]) => each.toLowerCase() === column.toLowerCase()) ??
    [];
  const hint = `give --key a field that every row has: ${listSome(Object.keys(given), 8)}`;
  if (name === undefined) throw argumentError(`"${column}" is missing`, hint);
  if (typeof given[name] === 'object')
    throw argumentError(`"${name}" must be text or a number`, hint);
  // The indentation belongs to the file, not to the row.
  const text = source.text.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1');
  return { key: storedText(given[name], written), text };
}

function fromOwn(source: Line, given: Fields, remarks: Remarks): Fields {
  const fields: Record<string, unknown> = {};
  for (const [name, written] of membersOf(source)) {
    const field = ownFields.get(name.toLowerCase());
    // `dsys scan` prints versions, which no copy keeps.
    if (name === 'version' && isObject(given.version) && 'hlc' in given.version) continue;
    if (field === undefined) remarks.add('fields', JSON.stringify(name));
    else if (field in fields) throw badField(`"${field}" is given twice`);
    else if (field === 'value') fields.value = storedText(given[name], written);
    else if (field === 'key' && typeof given[name] === 'number') fields.key = written;
    else fields[field] = given[name] ?? undefined;
  }
  const { value, encoding, siblings, siblingEncodings, key, text, bytes, expiresAt } = fields;
  const hasSavedValue = text !== undefined || bytes !== undefined;
  if (key === undefined || (value === undefined && !hasSavedValue))
    throw argumentError(
      `"${key === undefined ? 'key' : 'value'}" is missing`,
      'to store each object under one of its fields, add --key FIELD; ' +
        'if the file is one object that maps keys to values, add --format json',
    );
  if (value !== undefined && hasSavedValue) throw badField('the value is given twice');
  const encodings = Array.isArray(siblingEncodings) ? siblingEncodings : [encoding];
  const toSibling = (each: unknown, at: number) =>
    typeof each === 'string' ? toSavedValue(each, encodings[at] ?? undefined) : (each ?? []);
  return {
    key,
    text,
    bytes,
    expiresAt,
    siblings: Array.isArray(siblings) ? siblings.flatMap(toSibling) : siblings,
    ...toSavedValue(value, encoding),
  };
}

function toSavedValue(value: unknown, encoding: unknown): Fields {
  if (encoding === undefined) return value === undefined ? {} : { text: value };
  if (encoding === 'base64' && value !== undefined) return { bytes: value };
  throw badField('"encoding" can only be "base64", which applies to "value"');
}

/** JSON.parse rounds numbers, so anything but a string is taken as it is written. */
function storedText(value: unknown, written: string): string {
  return typeof value === 'string' ? value : written;
}
