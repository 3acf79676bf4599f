// The libraries `bit` and `struct`, and numbers as bytes.

import { castToUnsignedLong } from './c-numbers.ts';
import { type Arguments, libraryOf } from './conversions.ts';
import type { LuaValue } from './machine.ts';

export type NumberKind = 'unsigned' | 'signed' | 'float';

const scratch = Buffer.alloc(8);

/** Encodes a number in big-endian byte order. */
export function numberToBytes(number: number, kind: NumberKind, size: number): string {
  if (kind === 'float')
    return scratch.toString(
      'latin1',
      0,
      size === 4 ? scratch.writeFloatBE(number) : scratch.writeDoubleBE(number),
    );
  scratch.writeBigUInt64BE(castToUnsignedLong(number));
  return scratch.toString('latin1', Math.max(0, 8 - size)).padStart(size, '\0');
}

/** Decodes a big-endian number. As in Redis, only the lowest 8 bytes of a longer integer count. */
export function numberFromBytes(bytes: string, kind: NumberKind): number {
  if (kind === 'float')
    return scratch.write(bytes, 'latin1') === 4 ? scratch.readFloatBE() : scratch.readDoubleBE();
  scratch.write(bytes.slice(-8).padStart(8, '\0'), 'latin1');
  const bits = scratch.readBigUInt64BE();
  if (kind === 'unsigned' || bytes === '') return Number(bits);
  // For more than 8 bytes, the position of the sign bit wraps around, as in Redis.
  const sign = -1n << BigInt((bytes.length * 8 - 1) % 64);
  return Number(BigInt.asIntN(64, (bits & sign) === 0n ? bits : bits | sign));
}

function reversed(bytes: string): string {
  return [...bytes].reverse().join('');
}

/** Adding this constant leaves no bits for a fraction, so it rounds a number to an integer (ties to even). */
const rounder = 2 ** 52 + 2 ** 51;

/**
 * Converts an argument to 32 bits as the `bit` library does: it adds `rounder`, and takes the low bits of the
 * resulting double. For numbers of 2^51 or more, these are not the low bits of the number itself.
 */
function bitsAt(args: Arguments, at: number): number {
  scratch.writeDoubleBE(args.number(at) + rounder);
  return scratch.readInt32BE(4);
}

type Operator = (a: number, b: number) => number;
const ofTwo = (operate: Operator) => (args: Arguments) => [
  operate(bitsAt(args, 0), bitsAt(args, 1)) | 0,
];
const ofAll = (operate: Operator) => (args: Arguments) => [
  args.values
    .slice(1)
    .reduce<number>((bits, _, at) => operate(bits, bitsAt(args, at + 1)), bitsAt(args, 0)),
];

export const bitLibrary = libraryOf({
  tobit: (args) => [bitsAt(args, 0)],
  bnot: (args) => [~bitsAt(args, 0)],
  band: ofAll((a, b) => a & b),
  bor: ofAll((a, b) => a | b),
  bxor: ofAll((a, b) => a ^ b),
  lshift: ofTwo((bits, count) => bits << count),
  rshift: ofTwo((bits, count) => bits >>> count),
  arshift: ofTwo((bits, count) => bits >> count),
  rol: ofTwo((bits, count) => (bits << count) | (bits >>> -count)),
  ror: ofTwo((bits, count) => (bits >>> count) | (bits << -count)),
  bswap: (args) => [
    numberFromBytes(reversed(numberToBytes(bitsAt(args, 0), 'signed', 4)), 'signed'),
  ],
  tohex(args) {
    const count = args.values.length > 1 ? bitsAt(args, 1) : 8;
    const digits = (bitsAt(args, 0) >>> 0)
      .toString(16)
      .padStart(8, '0')
      .slice(Math.max(0, 8 - Math.abs(count)));
    return [count < 0 ? digits.toUpperCase() : digits];
  },
});

interface Field {
  /** `c`: a string of a given size; `s`: one that ends with a zero; `x`: a byte without meaning. */
  readonly kind: NumberKind | 'c' | 's' | 'x';
  readonly size: number;
  /** Converts between the field's byte order and big-endian. */
  readonly turn: (bytes: string) => string;
}

const sizes: Readonly<Record<string, number>> = {
  b: 1,
  h: 2,
  i: 4,
  l: 8,
  t: 8,
  f: 4,
  d: 8,
  c: 1,
  x: 1,
};
const integerBytesMax = 32;

/** Parses the format string, which is the first argument. */
function* fieldsOf(args: Arguments): Generator<Field> {
  let turn = reversed;
  for (const [option] of args.text(0).matchAll(/[iIc]\d*|[^ ]/g)) {
    const letter = option.charAt(0);
    const size = Number(option.slice(1) || (sizes[letter.toLowerCase()] ?? 0));
    if ('<=>'.includes(letter)) turn = letter === '>' ? String : reversed;
    else if (letter === 'c' || letter === 's' || letter === 'x') yield { kind: letter, size, turn };
    else if ('fd'.includes(letter)) yield { kind: 'float', size, turn };
    else if ('bhilBHILT'.includes(letter) && size <= integerBytesMax)
      yield { kind: 'bhil'.includes(letter) ? 'signed' : 'unsigned', size, turn };
    else args.refuse(0, `invalid format option '${option}'`);
  }
}

function pack(args: Arguments): string {
  let packed = '';
  let at = 0;
  for (const { kind, size, turn } of fieldsOf(args)) {
    if (kind === 'x') packed += '\0';
    else if (kind === 's') packed += `${args.text(++at)}\0`;
    else if (kind !== 'c') packed += turn(numberToBytes(args.number(++at), kind, size));
    else if (args.text(++at).length < size) args.refuse(at, 'string too short');
    else packed += args.text(at).slice(0, size || Infinity);
  }
  return packed;
}

function unpack(args: Arguments): LuaValue[] {
  const data = args.text(1);
  const values: LuaValue[] = [];
  let at = args.long(2, 1) - 1;
  if (at === -1) args.refuse(2, 'offset must be 1 or greater');
  for (const { kind, size, turn } of fieldsOf(args)) {
    // For `c0`, the length is the previously read number.
    const length =
      kind === 's' ? data.indexOf('\0', at) - at : size || Math.trunc(Number(values.pop()));
    if (!(at >= 0 && length >= 0 && at + length <= data.length))
      args.refuse(1, 'data string too short');
    const bytes = data.slice(at, at + length);
    at += kind === 's' ? length + 1 : length;
    if (kind === 'c' || kind === 's') values.push(bytes);
    else if (kind !== 'x') values.push(numberFromBytes(turn(bytes), kind));
  }
  return [...values, at + 1];
}

export const structLibrary = libraryOf({
  pack: (args) => [pack(args)],
  unpack,
  size: (args) => [
    [...fieldsOf(args)].reduce(
      (sum, { size }) => sum + (size || args.refuse(0, 'an option has no fixed size')),
      0,
    ),
  ],
});
