// Stores objects and arrays as JSON, and gives results their method `json`. A value is refused if JSON would
// drop or change a part of it, except for `toJSON` and undefined properties, which programs rely on.

import { argumentError, DsysError, errorMessage } from '../../foundation/errors.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import { tagOf, wrongArgument } from '../../foundation/input/arguments.ts';
import { shortened } from '../../foundation/phrases.ts';
import type { JsonReadable, ReadResult, Value } from './api.ts';

const shownLengthMax = 100;

/** Returns text and bytes unchanged. Throws `invalid-argument`; `owner` is the method that got the value. */
export function encodeValue(value: Value, owner = 'put'): string | Uint8Array {
  if (typeof value === 'string') return expectWellFormed(value, owner);
  if (value instanceof Uint8Array) return value;
  try {
    const isObject = typeof value === 'object' && value !== null;
    const text = isObject ? stringify(value, { owner, path: [], parents: new Set() }) : '';
    // A Date on its own would be stored with quotes, which a reader of `text` does not expect.
    if (text.startsWith('{') || text.startsWith('[')) return text;
  } catch (cause) {
    if (cause instanceof DsysError) throw cause;
    // A getter or `toJSON` threw, or the value is nested too deeply.
    const message = `${owner}: cannot store value as JSON: ${errorMessage(cause)}`;
    throw new DsysError({ code: 'invalid-argument', message, hint: 'nothing was sent', cause });
  }
  const expected = 'a string, a Uint8Array, a plain object or an array';
  throw wrongArgument(`${owner}: value`, expected, value).with({ hint: 'convert it to a string' });
}

/** Half a surrogate pair has no UTF-8 encoding, and would be stored as U+FFFD. */
export function expectWellFormed(value: string, owner: string): string {
  if (value.isWellFormed()) return value;
  throw argumentError(
    `${owner}: value contains half a Unicode character`,
    'cut text between characters, or replace the half with value.toWellFormed()',
  );
}

/**
 * For wrappers that record a write. They pass an invalid value on unchanged, because a transaction must see
 * the errors of its own calls.
 */
export function encodeIfValid(value: Value): Value {
  return ifPossible(() => encodeValue(value)) ?? value;
}

interface Position {
  readonly owner: string;
  readonly path: (string | number)[];
  readonly parents: Set<unknown>;
}

/** Reads each property only once, so that a getter cannot return something else after the check. */
function stringify(given: unknown, position: Position): string {
  const { path, parents } = position;
  const value = hasJsonForm(given) ? given.toJSON(String(path.at(-1) ?? '')) : given;
  const loss = parents.has(given) ? cycle : findLoss(value);
  if (loss !== null) throw createLossError(loss, position);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const isArray = Array.isArray(value);
  const parts: string[] = [];
  parents.add(given);
  for (const [name, child] of isArray ? value.entries() : Object.entries(value)) {
    if (child === undefined && !isArray) continue;
    path.push(name);
    parts.push((isArray ? '' : `${JSON.stringify(name)}:`) + stringify(child, position));
    path.pop();
  }
  parents.delete(given);
  return isArray ? `[${parts.join(',')}]` : `{${parts.join(',')}}`;
}

/** A Buffer and an invalid Date have `toJSON` too, but would come back as an object and as null. */
function hasJsonForm(value: unknown): value is { toJSON(name: string): unknown } {
  if (typeof (value as { toJSON?: unknown } | null)?.toJSON !== 'function') return false;
  return !ArrayBuffer.isView(value) && !(tagOf(value) === 'Date' && Number.isNaN(Number(value)));
}

type Loss = readonly [what: string, hint: string];

const cycle: Loss = ['a circular reference', 'leave it out, or store an id instead'];
const bytes: Loss = ['binary data', 'encode it as Base64, or pass a Uint8Array as the whole value'];
const lossesByTag = new Map<string, Loss>([
  ['Map', ['a Map', 'convert it with Object.fromEntries(map)']],
  ['Set', ['a Set', 'convert it with [...set]']],
  ['Date', ['an invalid Date', 'use a valid Date or null']],
  ['Promise', ['a Promise', 'await it']],
  ['ArrayBuffer', bytes],
]);

function findLoss(value: unknown): Loss | null {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return null;
  if (typeof value === 'number' || value === undefined)
    return Number.isFinite(value) ? null : [String(value), 'use null or a string instead'];
  if (typeof value === 'bigint') return ['a BigInt', 'convert it to a string'];
  if (typeof value !== 'object') return [`a ${typeof value}`, 'leave it out'];
  if (ArrayBuffer.isView(value)) return bytes;
  const isEnumerable = (name: symbol) => Object.prototype.propertyIsEnumerable.call(value, name);
  if (!Array.isArray(value) && !isPlain(value))
    return (
      lossesByTag.get(tagOf(value)) ?? [
        `an instance of ${value.constructor?.name || 'a class'}`,
        'copy its data into a plain object, or give it a toJSON method',
      ]
    );
  if (Object.getOwnPropertySymbols(value).some(isEnumerable))
    return ['an object with a symbol as a key', 'use strings as keys'];
  if (Array.isArray(value) && Object.keys(value).length > value.length)
    return ['an array with named properties', 'copy its elements with [...array]'];
  return null;
}

/** Accepts the `Object.prototype` of any realm, but no prototype that holds data. */
function isPlain(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null || prototype === Object.prototype) return true;
  return Object.getPrototypeOf(prototype) === null && Object.keys(prototype).length === 0;
}

function createLossError([what, hint]: Loss, { owner, path: names }: Position): DsysError {
  const steps = names.map((name) =>
    /^[a-z_$][\w$]*$/i.test(String(name)) ? `.${name}` : `[${JSON.stringify(name)}]`,
  );
  const path = shortened(`value${steps.join('')}`, shownLengthMax);
  return argumentError(`${owner}: ${path} is ${what}, which JSON cannot store`, hint);
}

type Stored = Pick<ReadResult, 'value' | 'text'>;

/**
 * Adds `json` as a property that is not enumerable. A class would not do, because `deepStrictEqual` compares
 * prototypes, and programs compare results with object literals.
 */
export function withJson<Result extends Stored>(
  key: string,
  result: Result,
): Result & JsonReadable {
  const json = { value: () => parseValue(key, result), writable: true, configurable: true };
  return Object.defineProperty(result, 'json', json) as Result & JsonReadable;
}

/** The message leaves out that of the parser, which quotes the value, because the value may be a secret. */
export function parseValue<Parsed>(key: string, { value, text }: Stored): Parsed | null {
  if (value === null) return null;
  try {
    return JSON.parse(text ?? '');
  } catch {
    throw new DsysError({
      code: 'not-json',
      message: `the value of ${JSON.stringify(shortened(key, shownLengthMax))} is not JSON`,
      hint: text === null ? 'it is binary: read it from .value' : 'read it from .text',
      details: { key },
    });
  }
}
