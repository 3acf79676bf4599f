// Makes the standard library of Lua compute as it does in Redis. In WebAssembly, the integers of C have 32
// bits instead of 64, so the functions that use them get corrected arguments or are replaced.

import { castToInt, formatLong, intMax, readUnsignedLong } from './c-numbers.ts';
import { libraryOf } from './conversions.ts';
import { type Correction, LuaError, type LuaTable, type Stack } from './machine.ts';

/** Converts the arguments at these indexes to a C `int`, or all arguments if no index is given. */
function withInts(...indexes: number[]): Correction {
  return (stack) => {
    for (let at = 0; at < stack.count; at++)
      if (indexes.length === 0 || indexes.includes(at)) convert(stack, at, castToInt);
    return null;
  };
}

/** Clamps string positions to 32 bits. No string reaches 2 GiB, so this does not change the result. */
function withPositions(...indexes: number[]): Correction {
  const clamp = (position: number) => (position > 0 && position < 2 ** 63 ? intMax : -intMax);
  return (stack) => {
    for (const at of indexes) convert(stack, at, clamp);
    return null;
  };
}

function convert(stack: Stack, at: number, narrow: (number: number) => number): void {
  const number = stack.number(at);
  if (number !== null && !(Math.abs(number) <= intMax)) stack.set(at, narrow(number));
}

const directive = /%(?:%|([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?([a-zA-Z]))/g;

/**
 * Corrects `string.format` for integers beyond 32 bits. It formats each integer here and replaces its
 * directive with `%s`, then lets Lua's own function do the rest.
 */
const format: Correction = (stack) => {
  const template = hasWideNumber(stack) ? stack.text(0) : null;
  if (template === null) return null;
  let at = 0;
  const replace = (whole: string, ...parts: (string | undefined)[]) => {
    if (whole === '%%') return whole;
    const [flags = '', width, places, letter = ''] = parts;
    at += 1;
    const number = 'diouxX'.includes(letter) ? stack.number(at) : null;
    if (number === null) return whole;
    const precision = places === undefined ? null : Number(places);
    stack.set(at, formatLong(number, { flags, width: Number(width), precision, letter }));
    return '%s';
  };
  stack.set(0, template.replace(directive, replace));
  return null;
};

/**
 * True if an argument is outside the range that 32-bit Lua formats correctly. If none is, Lua's own code is
 * faster.
 */
function hasWideNumber(stack: Stack): boolean {
  for (let at = 1; at < stack.count; at++) {
    const number = stack.number(at) ?? 0;
    if (!(number >= 0 && number <= intMax)) return true;
  }
  return false;
}

const tonumber: Correction = (stack) => {
  convert(stack, 1, castToInt);
  const base = Math.trunc(stack.number(1) ?? 10);
  if (base === 10) return null;
  const text = base >= 2 && base <= 36 ? stack.text(0) : null;
  if (text === null) return null;
  const number = readUnsignedLong(text, base);
  return [number === null ? null : Number(number)];
};

/** The C library of WebAssembly leaves the exponent of infinity and NaN undefined. */
const frexp: Correction = (stack) => {
  const number = stack.number(0);
  return number === null || Number.isFinite(number) ? null : [number, 0];
};

export const corrections: Readonly<Record<string, Correction>> = {
  '_G.error': withInts(1),
  '_G.select': withInts(0),
  '_G.tonumber': tonumber,
  '_G.unpack': withInts(1, 2),
  'math.frexp': frexp,
  'math.ldexp': withInts(1),
  'string.byte': withPositions(1, 2),
  'string.char': withInts(),
  'string.find': withPositions(2),
  'string.format': format,
  'string.gsub': withInts(3),
  'string.match': withPositions(2),
  'string.rep': withInts(1),
  'string.sub': withPositions(1, 2),
  'table.concat': withInts(2, 3),
  'table.insert': (stack) => (stack.count === 3 ? withInts(1)(stack) : null),
  'table.remove': withInts(1),
};

/** Redis uses `lrand48` of POSIX, so that a seed gives the same numbers on every machine. */
export function randomLibrary(): LuaTable {
  let state = 0n;
  const nextFraction = () => {
    state = BigInt.asUintN(48, state * 0x5deece66dn + 11n);
    return (Number(state >> 17n) % intMax) / intMax;
  };
  return libraryOf({
    randomseed(args) {
      state = (BigInt(args.int(0) >>> 0) << 16n) + 0x330en;
      return [];
    },
    random(args) {
      const fraction = nextFraction();
      const count = args.values.length;
      if (count === 0) return [fraction];
      if (count > 2) throw new LuaError('wrong number of arguments');
      const low = count === 1 ? 1 : args.int(0);
      const high = args.int(count - 1);
      if (low > high) args.refuse(count - 1, 'interval is empty');
      return [Math.floor(fraction * ((high - low + 1) | 0)) + low];
    },
  });
}
