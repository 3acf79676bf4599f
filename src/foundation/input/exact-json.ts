// Parses JSON without rounding integers. Ids and timestamps often have 64 bits, and JSON.parse would
// make different ones equal.

import { usageError } from '../errors.ts';
import { shortened } from '../phrases.ts';

/**
 * Matches 16 digits in a row. `\d` is written out 16 times because V8 can then skip ahead in the text,
 * whereas with `\d{16}` it would try every position.
 */
const manyDigits = new RegExp('\\d'.repeat(16));
const stringOrLongInteger =
  /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\w.+-])-?[1-9]\d{15,}(?:\.0+)?(?![\d.eE])/g;
/** Matches a trailing `.0`, which some programs add even to integers. */
const zeroFraction = /\.0*$/;

/** Like JSON.parse, but converts integers beyond 2^53 by passing their digits to `represent`. */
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

const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/g;

/** Like JSON.parse, but each number becomes the text that it is written as, such as `19.90`. */
export function parseJsonAsTexts(text: string): unknown {
  return JSON.parse(
    text.replace(stringOrNumber, (token) => (token.startsWith('"') ? token : `"${token}"`)),
  );
}

/** TypeScript does not know these parts of ES2026 yet. */
const json = JSON as unknown as {
  parse(
    text: string,
    revive: (key: string, value: unknown, context: { source: string }) => unknown,
  ): unknown;
  rawJSON(text: string): unknown;
};

/** Like JSON.parse, but a number that would be written differently becomes raw JSON with its digits. */
export function parseKeepingDigits(text: string): unknown {
  return json.parse(text, (_, value, { source }) =>
    typeof value === 'number' && String(value) !== source ? json.rawJSON(source) : value,
  );
}

/** Converts the text to a number. An integer whose digits would change in the conversion stays a string. */
export function numberOrDigits(written: string): number | string {
  const value = Number(written);
  if (Number.isSafeInteger(value)) return value;
  const digits = written.replace(/^\+/, '').replace(zeroFraction, '');
  return String(value) === digits || !/^-?\d+$/.test(digits) ? value : digits;
}

/** True for an integer beyond 2^53, as `numberOrDigits` returns it. Arithmetic would round such a value. */
export function isLargeInteger(value: unknown): value is number | string {
  if (typeof value === 'number') return Number.isInteger(value) && !Number.isSafeInteger(value);
  return typeof value === 'string' && /^-?\d+$/.test(value) && !Number.isSafeInteger(Number(value));
}

const stringOrBrace = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}]/g;

/** JSON.parse keeps only the last one, and so would drop a condition or a write. The text must be valid. */
export function refuseRepeatedFields(text: string): void {
  const objects: Set<string>[] = [];
  for (const [token, written = '', colon] of text.matchAll(stringOrBrace)) {
    if (token === '{') objects.push(new Set());
    else if (token === '}') objects.pop();
    if (colon === undefined) continue;
    const name: string = JSON.parse(written);
    if (objects.at(-1)?.has(name))
      throw usageError(
        `the field ${JSON.stringify(shortened(name, 80))} is given twice`,
        'give it once; if it takes several values, send them as an array',
      );
    objects.at(-1)?.add(name);
  }
}
