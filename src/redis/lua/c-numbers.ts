// How C converts numbers on x86-64, where a `long` has 64 bits. The libraries of Redis's Lua are written in
// C, so these rules decide what a script gets. C leaves a cast undefined if the number does not fit; the
// results here are those of x86-64.

import { longMax } from '../numbers.ts';

export const intMax = 2 ** 31 - 1;
const longMin = -longMax - 1n;
const unsignedLongMax = 2n ** 64n - 1n;

export function castToLong(number: number): bigint {
  return Math.abs(number) < 2 ** 63 ? BigInt(Math.trunc(number)) : longMin;
}

export function castToUnsignedLong(number: number): bigint {
  const bits = number >= 2 ** 63 ? castToLong(number - 2 ** 63) ^ longMin : castToLong(number);
  return BigInt.asUintN(64, bits);
}

/** Lua reads an `int` argument as a `long` first, and then keeps its lower 32 bits. */
export function castToInt(number: number): number {
  return Math.abs(number) < 2 ** 63 ? number | 0 : 0;
}

const hexadecimal = /0x(?:[\da-f]+(?:\.[\da-f]*)?|\.[\da-f]+)(?:p[+-]?\d+)?/;
const decimal = /(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/;

/** What `strtod` accepts, without the spaces before it. It needs the flag `i`. */
export const doublePattern = `[+-]?(?:${hexadecimal.source}|${decimal.source}|inf(?:inity)?|nan)`;

const wholeDouble = new RegExp(`^[ \\t-\\r]*(?=(${doublePattern}))\\1[ \\t-\\r]*(?:\0|$)`, 'i');

/** Like `strtod`. Returns null unless the whole text is a number. */
export function readDouble(text: string): number | null {
  const word = wholeDouble.exec(text)?.[1]?.toLowerCase();
  if (word === undefined) return null;
  const size = readUnsignedDouble(word.replace(/^[+-]/, ''));
  return word.startsWith('-') ? -size : size;
}

function readUnsignedDouble(word: string): number {
  if (word.startsWith('inf')) return Infinity;
  if (!word.startsWith('0x')) return Number(word);
  const [digits = '', power = '0'] = word.slice(2).split('p');
  const [whole = '', fraction = ''] = digits.split('.');
  const mantissa = Number(`0x${whole}${fraction}`);
  return mantissa === 0 ? 0 : mantissa * 2 ** (Number(power) - 4 * fraction.length);
}

/** Like `strtoul`. Returns null unless the whole text is a number. */
export function readUnsignedLong(text: string, base: number): bigint | null {
  const [, sign, word] = /^[ \t-\r]*([+-]?)([\da-z]+)[ \t-\r]*(?:\0|$)/i.exec(text) ?? [];
  if (word === undefined) return null;
  let number = 0n;
  for (const character of base === 16 ? word.replace(/^0x(?=.)/i, '') : word) {
    const digit = Number.parseInt(character, base);
    if (Number.isNaN(digit)) return null;
    if (number <= unsignedLongMax) number = number * BigInt(base) + BigInt(digit);
  }
  if (number > unsignedLongMax) return unsignedLongMax;
  return sign === '-' ? BigInt.asUintN(64, -number) : number;
}

/** The parts of a directive of `printf`, such as `%+8.3d`. */
export interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | null;
  readonly letter: string;
}

const bases: Readonly<Record<string, number>> = { o: 8, x: 16, X: 16 };

/** Like `printf` with `%ld`, `%li`, `%lo`, `%lu`, `%lx` or `%lX`. */
export function formatLong(number: number, directive: Directive): string {
  const { flags, width, precision, letter } = directive;
  const long = 'di'.includes(letter) ? castToLong(number) : castToUnsignedLong(number);
  const size = long < 0n ? -long : long;
  let digits = (size === 0n ? '' : size.toString(bases[letter] ?? 10)).padStart(
    precision ?? 1,
    '0',
  );
  if (letter === 'X') digits = digits.toUpperCase();
  if (letter === 'o' && flags.includes('#') && !digits.startsWith('0')) digits = `0${digits}`;
  const prefix = choosePrefix(long, directive);
  if (flags.includes('-')) return (prefix + digits).padEnd(width);
  if (flags.includes('0') && precision === null)
    return prefix + digits.padStart(width - prefix.length, '0');
  return (prefix + digits).padStart(width);
}

function choosePrefix(long: bigint, { flags, letter }: Directive): string {
  if ('xX'.includes(letter)) return flags.includes('#') && long !== 0n ? `0${letter}` : '';
  if (!'di'.includes(letter)) return '';
  if (long < 0n) return '-';
  return ['+', ' '].find((flag) => flags.includes(flag)) ?? '';
}
