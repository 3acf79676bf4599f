// Reads the arguments of the functions of `node:fs`, and rejects wrong ones with the codes of Node.js.

import { constants } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inspect, types } from 'node:util';
import { withCode } from '../errors.ts';
import { bytesOfName, nameOfBytes } from '../names.ts';

/** The options of all functions. */
export interface Options {
  readonly encoding?: BufferEncoding | 'buffer' | null;
  readonly flag?: unknown;
  readonly mode?: unknown;
  readonly flush?: boolean;
  readonly signal?: AbortSignal;
  readonly recursive?: boolean;
  readonly force?: boolean;
  readonly withFileTypes?: boolean;
  readonly bigint?: boolean;
  readonly throwIfNoEntry?: boolean;
}

const { O_APPEND, O_CREAT, O_EXCL, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = constants;

export function optionsOf(given: unknown): Options {
  if (given === undefined || given === null || typeof given === 'function') return {};
  if (typeof given !== 'string' && typeof given !== 'object')
    throw wrongType('options', 'one of type string or object', given);
  const options = (typeof given === 'string' ? { encoding: given } : given) as Options;
  const { encoding, signal } = options;
  if (encoding && encoding !== 'buffer' && !Buffer.isEncoding(encoding))
    throw wrongValue('encoding', encoding, 'is invalid encoding');
  if (signal !== undefined && !('aborted' in Object(signal)))
    throw wrongType('options.signal', 'an instance of AbortSignal', signal);
  return options;
}

export function expectBoolean(name: string, given: unknown): void {
  if (given !== undefined && typeof given !== 'boolean')
    throw wrongType(name, 'of type boolean', given);
}

export function pathOf(given: unknown, name = 'path'): string {
  let path = given;
  if (types.isUint8Array(given)) path = nameOfBytes(given);
  else if (Object(given).href && Object(given).protocol) path = fileURLToPath(given as URL);
  if (typeof path !== 'string')
    throw wrongType(name, 'of type string or an instance of Buffer or URL', given);
  if (path.includes('\0'))
    throw wrongValue(name, path, 'must be a string, Uint8Array, or URL without null bytes');
  return path;
}

export function descriptorOf(given: unknown): number {
  return integerOf('fd', given, 0, 2 ** 31 - 1);
}

export function flagsOf(given: unknown, fallback: string): number {
  const flags = given ?? fallback;
  if (typeof flags === 'number') return flags;
  if (typeof flags !== 'string' || !/^(r|rs|sr|w|wx|xw|a|ax|xa|as|sa)\+?$/.test(flags))
    throw wrongValue('flags', flags);
  const bitsOf = (letter: string, bits: number): number => (flags.includes(letter) ? bits : 0);
  const access = bitsOf('+', O_RDWR) || bitsOf('w', O_WRONLY) || bitsOf('a', O_WRONLY);
  const creation = bitsOf('w', O_CREAT | O_TRUNC) | bitsOf('a', O_CREAT | O_APPEND);
  return access | creation | bitsOf('x', O_EXCL) | bitsOf('s', O_SYNC);
}

export function modeOf(given: unknown, fallback?: number, name = 'mode'): number {
  if (typeof given !== 'string') return integerOf(name, given ?? fallback, 0, 2 ** 32 - 1);
  if (!/^[0-7]+$/.test(given))
    throw wrongValue(name, given, 'must be a 32-bit unsigned integer or an octal string');
  return Number.parseInt(given, 8);
}

/** Converts a time argument to milliseconds. Plain numbers are in seconds. */
export function timeMsOf(given: unknown): number {
  if (types.isDate(given)) return given.getTime();
  const seconds = typeof given === 'string' ? Number(given) : given;
  if (typeof seconds !== 'number' || !Number.isFinite(seconds))
    throw wrongType('time', 'an instance of Date or an Time in seconds', given);
  return seconds < 0 ? Date.now() : Math.round(seconds * 1e6) / 1000;
}

export function integerOf(
  name: string,
  given: unknown,
  min = Number.MIN_SAFE_INTEGER,
  max = Number.MAX_SAFE_INTEGER,
): number {
  if (typeof given !== 'number') throw wrongType(name, 'of type number', given);
  if (!Number.isInteger(given)) throw outOfRange(name, 'an integer', given);
  if (given < min || given > max) throw outOfRange(name, `>= ${min} && <= ${max}`, given);
  return given;
}

const views = 'an instance of Buffer, TypedArray, or DataView';

/** Returns a byte view that shares its memory with `given`. */
export function viewOf(given: unknown): Uint8Array {
  if (!ArrayBuffer.isView(given)) throw wrongType('buffer', views, given);
  return new Uint8Array(given.buffer, given.byteOffset, given.byteLength);
}

export function bytesOf(data: unknown, encoding: unknown, name = 'data'): Uint8Array {
  if (ArrayBuffer.isView(data)) return viewOf(data);
  if (typeof data !== 'string') throw wrongType(name, `of type string or ${views}`, data);
  return Buffer.from(
    data,
    Buffer.isEncoding(String(encoding)) ? (encoding as BufferEncoding) : 'utf8',
  );
}

/** A name or a path, in the encoding that the caller has asked for. */
export function encoded(name: string, { encoding }: Options): string | Buffer {
  const bytes = bytesOfName(name);
  return encoding === 'buffer' ? bytes : bytes.toString(encoding ?? 'utf8');
}

export function wrongType(name: string, expected: string, given: unknown): TypeError {
  const message = `The "${name}" ${roleOf(name)} must be ${expected}. Received ${describe(given)}`;
  return withCode(new TypeError(message), 'ERR_INVALID_ARG_TYPE');
}

export function wrongValue(name: string, given: unknown, reason = 'is invalid'): TypeError {
  const message = `The ${roleOf(name)} '${name}' ${reason}. Received ${inspect(given)}`;
  return withCode(new TypeError(message), 'ERR_INVALID_ARG_VALUE');
}

export function outOfRange(name: string, range: string, given: number | bigint): RangeError {
  const isLarge =
    (typeof given === 'bigint' || Number.isInteger(given)) && Math.abs(Number(given)) > 2 ** 32;
  const shown = inspect(given, { numericSeparator: isLarge });
  const message = `The value of "${name}" is out of range. It must be ${range}. Received ${shown}`;
  return withCode(new RangeError(message), 'ERR_OUT_OF_RANGE');
}

function roleOf(name: string): string {
  return name.includes('.') ? 'property' : 'argument';
}

function describe(given: unknown): string {
  if (given === undefined || given === null) return String(given);
  if (typeof given === 'function') return `function ${given.name}`;
  if (typeof given === 'object')
    return given.constructor?.name
      ? `an instance of ${given.constructor.name}`
      : inspect(given, { depth: -1 });
  const text = inspect(given);
  return `type ${typeof given} (${text.length > 28 ? `${text.slice(0, 25)}...` : text})`;
}
