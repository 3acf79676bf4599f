// Parses JSON without rounding integers. Ids and timestamps often have 64 bits, and JSON.parse would
// make different ones equal.

/** Spelled out, because V8 then skips ahead in the text. With `{16}` it tries every position. */
const manyDigits = new RegExp('\\d'.repeat(16));
const stringOrLongInteger =
  /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\w.+-])-?[1-9]\d{15,}(?:\.0+)?(?![\d.eE])/g;
/** Some programs write every number with a decimal point. */
const zeroFraction = /\.0*$/;

/** An integer beyond 2^53 becomes what `represent` makes of its digits. Throws like JSON.parse. */
export function parseExactJson(
  text: string,
  represent: (digits: string) => unknown = numberOrDigits,
): unknown {
  if (!manyDigits.test(text)) return JSON.parse(text);
  const exact = text.replace(stringOrLongInteger, (token) =>
    token.startsWith('"') || Number.isSafeInteger(Number(token))
      ? token
      : JSON.stringify(represent(token.replace(zeroFraction, ''))),
  );
  return JSON.parse(exact);
}

/** The number, or the digits of an integer that would be printed differently as a number. */
export function numberOrDigits(written: string): number | string {
  const value = Number(written);
  if (Number.isSafeInteger(value)) return value;
  const digits = written.replace(/^\+/, '').replace(zeroFraction, '');
  return String(value) === digits || !/^-?\d+$/.test(digits) ? value : digits;
}

/** True for what `numberOrDigits` makes of an integer beyond 2^53. Arithmetic would round it. */
export function isLargeInteger(value: unknown): value is number | string {
  if (typeof value === 'number') return Number.isInteger(value) && !Number.isSafeInteger(value);
  return typeof value === 'string' && /^-?\d+$/.test(value) && !Number.isSafeInteger(Number(value));
}
