// Reads the arguments of the functions of `node:fs`, and rejects wrong ones with the codes of Node.js.

import { constants } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inspect, types } from 'node:util';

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
    throw wrongType('options', 'a string or an object', given);
  const options = (typeof given === 'string' ? { encoding: given } : given) as Options;
  const { encoding } = options;
  if (encoding && encoding !== 'buffer' && !Buffer.isEncoding(encoding))
    throw wrongValue('encoding', encoding);
  return options;
}

export function pathOf(given: unknown): string {
  let path = given;
  if (types.isUint8Array(given)) path = Buffer.from(given).toString();
  else if (Object(given).href && Object(given).protocol) path = fileURLToPath(given as URL);
  if (typeof path !== 'string') throw wrongType('path', 'a string, a Buffer or a URL', given);
  if (path.includes('\0')) throw wrongValue('path', path);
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

export function modeOf(given: unknown, fallback?: number): number {
  if (typeof given !== 'string') return integerOf('mode', given ?? fallback, 0, 2 ** 32 - 1);
  if (!/^[0-7]+$/.test(given)) throw wrongValue('mode', given);
  return Number.parseInt(given, 8);
}

/** A number counts seconds. */
export function timeMsOf(given: unknown): number {
  if (types.isDate(given)) return given.getTime();
  const seconds = typeof given === 'string' ? Number(given) : given;
  if (typeof seconds !== 'number' || !Number.isFinite(seconds))
    throw wrongType('time', 'a Date or a number of seconds', given);
  return seconds < 0 ? Date.now() : Math.round(seconds * 1e6) / 1000;
}

export function integerOf(name: string, given: unknown, min: number, max: number): number {
  if (typeof given !== 'number') throw wrongType(name, 'a number', given);
  if (Number.isInteger(given) && given >= min && given <= max) return given;
  const message = `"${name}" must be an integer from ${min} to ${max}. Received ${given}`;
  throw Object.assign(new RangeError(message), { code: 'ERR_OUT_OF_RANGE' });
}

/** Shares the memory of `given`. */
export function viewOf(given: unknown): Uint8Array {
  if (!ArrayBuffer.isView(given)) throw wrongType('buffer', 'a Buffer or another view', given);
  return new Uint8Array(given.buffer, given.byteOffset, given.byteLength);
}

export function bytesOf(data: unknown, encoding: unknown): Uint8Array {
  if (ArrayBuffer.isView(data)) return viewOf(data);
  if (typeof data !== 'string') throw wrongType('data', 'a string, a Buffer or another view', data);
  return Buffer.from(
    data,
    Buffer.isEncoding(String(encoding)) ? (encoding as BufferEncoding) : 'utf8',
  );
}

/** A name or a path, in the encoding that the caller has asked for. */
export function encoded(name: string, { encoding }: Options): string | Buffer {
  return encoding === 'buffer' ? Buffer.from(name) : Buffer.from(name).toString(encoding ?? 'utf8');
}

export function wrongType(name: string, expected: string, given: unknown): TypeError {
  const message = `The "${name}" argument must be ${expected}. Received ${inspect(given)}`;
  return Object.assign(new TypeError(message), { code: 'ERR_INVALID_ARG_TYPE' });
}

function wrongValue(name: string, given: unknown): TypeError {
  const message = `The argument '${name}' is invalid. Received ${inspect(given)}`;
  return Object.assign(new TypeError(message), { code: 'ERR_INVALID_ARG_VALUE' });
}
