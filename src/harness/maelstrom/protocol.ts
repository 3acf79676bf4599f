// The protocol of programs that read and write JSON lines, as Maelstrom has defined it: one message on
// each line.
//
//   {"src":"c1","dest":"n1","body":{"type":"read","msg_id":7,"key":3}}

import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { parseExactJson } from '../../foundation/input/exact-json.ts';
import {
  isList,
  isMap,
  type Json,
  type JsonMap,
} from '../../verification/checkers/history/json.ts';

export interface Message {
  readonly src: string;
  readonly dest: string;
  readonly body: JsonMap;
  /** The line exactly as the sender wrote it, which is what the receiver gets. */
  readonly line: string;
  readonly hasId: boolean;
}

export const errors = { unsupported: 10, malformed: 12, missingKey: 20, otherValue: 22 } as const;

/** The error codes after which a request has certainly had no effect. After any other, it may have. */
export const certainErrors: readonly Json[] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

export function isClient(name: string): boolean {
  return /^c\d+$/.test(name);
}

export function messageOf(src: string, dest: string, body: JsonMap): Message {
  const line = JSON.stringify({ src, dest, body }).replaceAll(wrappedInteger, '$1');
  return { src, dest, body, line, hasId: false };
}

/** Parses a line. If it is not a valid message, returns a string that says why. */
export function parseMessage(text: string): Message | string {
  const line = text.trim();
  const found = jsonObjectIn(line) as Json;
  if (!isMap(found)) return 'it is not a JSON object';
  const { src, dest, body } = /\d{16}/.test(line) ? parsedExactly(line) : found;
  if (typeof src !== 'string') return '"src" is not a name';
  if (typeof dest !== 'string') return '"dest" is not a name';
  return isMap(body) ? { src, dest, body, line, hasId: 'id' in found } : '"body" is not an object';
}

const wrappedInteger = /\{"\$integer":"(-?\d+)"\}/g;

/** Large integers are wrapped, so that `messageOf` can write them as numbers again. */
function parsedExactly(line: string): JsonMap {
  return parseExactJson(line, (digits) => ({ $integer: digits })) as JsonMap;
}

/** Replaces each wrapped large integer with a string of its digits, for a history. */
export function unwrapIntegers(value: Json): Json {
  if (isList(value)) return value.map(unwrapIntegers);
  if (!isMap(value)) return value;
  if (typeof value.$integer === 'string') return value.$integer;
  const entries = Object.entries(value).map(([name, each]) => [name, unwrapIntegers(each)]);
  return Object.fromEntries(entries);
}

/** Wraps a string of digits so that it is written as an integer in a message. */
export function wrapInteger(integer: number | string): Json {
  return typeof integer === 'string' ? { $integer: integer } : integer;
}

/** A program has broken the protocol, so its test ends. */
export interface ProtocolViolation {
  readonly node: string;
  /** What the node did, as the rest of a sentence that starts with its name. */
  readonly what: string;
  readonly line?: string;
  readonly hint: string;
  /** A possible cause. Unlike the hint, it is not used to distinguish kinds of failures. */
  readonly guess?: string;
}
