// Numbers as Redis reads and writes them: integers of 64 bits, doubles, and the long doubles of INCRBYFLOAT.

import { RedisError, type Reply } from './resp.ts';

export const longMax = 2n ** 63n - 1n;
const notAnInteger = 'value is not an integer or out of range';
const notAFloat = 'value is not a valid float';

export function isLong(number: bigint): boolean {
  return BigInt.asIntN(64, number) === number;
}

export function parseLong(word: string): bigint | null {
  const number = /^(0|-?[1-9]\d{0,18})$/.test(word) ? BigInt(word) : null;
  return number !== null && isLong(number) ? number : null;
}

export function longOf(word: string, complaint = notAnInteger): bigint {
  const number = parseLong(word);
  if (number === null) throw new RedisError(`ERR ${complaint}`);
  return number;
}

/** Parses an integer for a count or position, where rounding beyond 53 bits makes no difference. */
export function integerOf(word: string, complaint = notAnInteger): number {
  return Number(longOf(word, complaint));
}

export function atLeast(min: number, word: string, complaint: string): number {
  const number = integerOf(word, complaint);
  if (number < min) throw new RedisError(`ERR ${complaint}`);
  return number;
}

export function countOf(word: string): number {
  return atLeast(0, word, 'value is out of range, must be positive');
}

/**
 * Parses a count whose sign selects a mode. The smallest 64-bit integer is rejected, because it cannot be
 * negated.
 */
export function signedCountOf(word: string): number {
  if (longOf(word) >= -longMax) return Number(word);
  throw new RedisError(`ERR value is out of range, value must between ${-longMax} and ${longMax}`);
}

export function sumOf(a: bigint, b: bigint): bigint {
  if (!isLong(a + b)) throw new RedisError('ERR increment or decrement would overflow');
  return a + b;
}

/** The arguments of `slice` for two inclusive positions. Negative ones count from the end. */
export function sliceOf(first: number, last: number, length: number): [number, number] {
  const start = Math.max(0, first < 0 ? length + first : first);
  return [start, Math.max(start, (last < 0 ? length + last : last) + 1)];
}

const decimal = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const hexadecimal = /^0x[\da-f]+$/i;
const infinite = /^[+-]?inf(inity)?$/i;

/** Parses a double. Returns NaN if the word is not a number. */
export function parseDouble(word: string): number {
  if (infinite.test(word)) return word.startsWith('-') ? -Infinity : Infinity;
  return decimal.test(word) || hexadecimal.test(word) ? Number(word) : Number.NaN;
}

export function doubleOf(word: string, complaint = notAFloat): number {
  const number = parseDouble(word);
  const isTooSmall = number === 0 && /^[^e]*[1-9]/i.test(word);
  if (infinite.test(word) || (Number.isFinite(number) && !isTooSmall)) return number;
  throw new RedisError(`ERR ${complaint}`);
}

/** Like `%.17g` in C. */
export function formatDouble(number: number, digits = 17): string {
  if (Number.isNaN(number)) return 'nan';
  if (number < 0 || Object.is(number, -0)) return `-${formatDouble(-number, digits)}`;
  if (number === Infinity) return 'inf';
  if (Number.isSafeInteger(number) && number < 10 ** digits) return String(number);
  // JavaScript rounds a tie up, and C to the even digit.
  const exact = number.toExponential(100);
  const isTie = /^[02468]50*e/.test(exact.slice(digits));
  const [mantissa = '', power] = (isTie ? exact : number.toExponential(digits - 1)).split('e');
  const figures = mantissa.replace('.', '').slice(0, digits);
  const exponent = Number(power);
  if (exponent >= -4 && exponent < digits) return withPoint(figures, digits - 1 - exponent);
  const size = String(Math.abs(exponent)).padStart(2, '0');
  return `${withPoint(figures, digits - 1)}e${exponent < 0 ? '-' : '+'}${size}`;
}

export function doubleReply(number: number | undefined): Reply {
  return number === undefined ? null : { double: formatDouble(number) };
}

/** Inserts a decimal point before the last `places` digits, and removes trailing zeros. */
function withPoint(figures: string, places: number): string {
  const padded = figures.padStart(places + 1, '0');
  const point = padded.length - places;
  return padded.slice(0, point) + `.${padded.slice(point)}`.replace(/\.?0*$/, '');
}

type Fraction = readonly [numerator: bigint, denominator: bigint];

/** A float with a mantissa of 64 bits, as on x86. With it, 0.1 + 0.2 is printed as 0.3. */
type LongDouble = Fraction | 'infinite';
const exponentMax = 4932;
const longDoubleBytesMax = 5119;

export function longDoubleOf(word: string, complaint = notAFloat): LongDouble {
  if (infinite.test(word)) return 'infinite';
  if (word.length > longDoubleBytesMax) throw new RedisError(`ERR ${complaint}`);
  if (hexadecimal.test(word)) return toLongDouble([BigInt(word), 1n]);
  const [, sign, whole, places = '', power = '0'] = decimal.exec(word) ?? [];
  if (whole === undefined || Math.abs(Number(power)) > exponentMax)
    throw new RedisError(`ERR ${complaint}`);
  const figures = BigInt(sign + whole + places);
  const exponent = Number(power) - places.length;
  const scale = 10n ** BigInt(Math.abs(exponent));
  return toLongDouble(exponent < 0 ? [figures, scale] : [figures * scale, 1n]);
}

/** Adds two long doubles, and formats the sum with up to 17 decimal places. */
export function floatSumOf(a: LongDouble, b: LongDouble): string {
  if (a === 'infinite' || b === 'infinite')
    throw new RedisError('ERR increment would produce NaN or Infinity');
  const [numerator, denominator] = toLongDouble([a[0] * b[1] + b[0] * a[1], a[1] * b[1]]);
  const figures = rounded(numerator * 10n ** 17n, denominator);
  return (figures < 0n ? '-' : '') + withPoint(String(figures).replace('-', ''), 17);
}

function toLongDouble([numerator, denominator]: Fraction): Fraction {
  const bits = (number: bigint) => BigInt(number.toString(2).replace('-', '').length);
  const room = bits(denominator);
  const shift = 64n + room - bits((numerator << room) / denominator);
  if (shift >= 0n) return [rounded(numerator << shift, denominator), 1n << shift];
  return [rounded(numerator, denominator << -shift) << -shift, 1n];
}

/** Rounds a fraction to the nearest integer, with ties going to the even one. */
function rounded(numerator: bigint, denominator: bigint): bigint {
  if (numerator < 0n) return -rounded(-numerator, denominator);
  const quotient = numerator / denominator;
  return quotient + BigInt((numerator % denominator) * 2n + (quotient % 2n) > denominator);
}
