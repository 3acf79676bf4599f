// The libraries `bit` and `struct`, and numbers as bytes.

import { castToUnsignedLong } from './c-numbers.ts';
import { type Arguments, libraryOf } from './conversions.ts';
import type { LuaValue } from './machine.ts';

export type NumberKind = 'unsigned' | 'signed' | 'float';

const scratch = Buffer.alloc(8);

/** With the highest byte first. */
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

/** Of an integer with more than 8 bytes, only the lowest 8 count, as in Redis. */
export function numberFromBytes(bytes: string, kind: NumberKind): number {
  if (kind === 'float')
    return scratch.write(bytes, 'latin1') === 4 ? scratch.readFloatBE() : scratch.readDoubleBE();
  scratch.write(bytes.slice(-8).padStart(8, '\0'), 'latin1');
  const bits = scratch.readBigUInt64BE();
  if (kind === 'unsigned' || bytes === '') return Number(bits);
  // The position of the sign wraps around in the same way.
  const sign = -1n << BigInt((bytes.length * 8 - 1) % 64);
  return Number(BigInt.asIntN(64, (bits & sign) === 0n ? bits : bits | sign));
}

function reversed(bytes: string): string {
  return [...bytes].reverse().join('');
}

/** Adding it leaves no room for a fraction, so the number is rounded to the even neighbor. */
const rounder = 2 ** 52 + 2 ** 51;

/** The lower 32 bits of the sum, as it is stored. From 2^51 on, they are no longer those of the number. */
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
  /** Between the order of its bytes and highest first. */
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

/** Of the format in the first argument. */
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
    // The size of `c0` is the number before it.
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
