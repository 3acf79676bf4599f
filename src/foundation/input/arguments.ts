// Checks arguments that may come from untyped JavaScript. A wrong type causes an error that names the
// argument. An unknown option only causes a warning, because programs may share one object between calls.

import { inspect } from 'node:util';
import { didYouMean } from '../did-you-mean.ts';
import { argumentError, DsysError } from '../errors.ts';

/** Throws `invalid-argument`. `owner` is the function that got the value. */
export type Check = (value: unknown, name: string, owner: string) => void;

/** One check for every option, so the compiler reports an option that has none. */
export type OptionChecks<Options> = { readonly [Name in keyof Options]-?: Check };

export function typeCheck(expected: string, test: (value: unknown) => boolean): Check {
  return (value, name, owner) => {
    if (!test(value)) throw wrongArgument(`${owner}: ${name}`, expected, value);
  };
}

/** Accepts any value. Used for arguments that are checked later, where they are used. */
export const anything: Check = () => undefined;
export const aString = typeCheck('a string', (value) => typeof value === 'string');
export const aNumber = typeCheck('a number', (value) => typeof value === 'number');
export const aBoolean = typeCheck('true or false', (value) => typeof value === 'boolean');
export const aFunction = typeCheck('a function', (value) => typeof value === 'function');
export const anArray = typeCheck('an array', Array.isArray);
export const anObject = typeCheck('an object', isObject);
export const milliseconds = typeCheck(
  'a number of milliseconds',
  (value) => typeof value === 'number',
);

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function optional(check: Check): Check {
  return (value, name, owner) => {
    if (value !== undefined) check(value, name, owner);
  };
}

export function oneOf(words: readonly string[]): Check {
  return (value, name) => expectAmong(name, value as string, words);
}

/**
 * Creates a check for an options object. The object may be omitted, and each option may be omitted or null.
 */
export function optionsOf<Options>(checks: OptionChecks<Options>): Check {
  const known = new Map<string, Check>(Object.entries(checks));
  return optional((options, name, owner) => {
    if (!isObject(options)) throw wrongArgument(`${owner}: ${name}`, 'an object', options);
    for (const option of Object.keys(options)) {
      const value = options[option];
      const check = known.get(option);
      if (value === undefined || value === null) continue;
      if (check === undefined) warnOfUnknown(owner, option, [...known.keys()]);
      else check(value, option, owner);
    }
  });
}

const warned = new Set<string>();
/** Limits the remembered warnings, which would grow without bound if a program passed data as options. */
const warningsMax = 100;

function warnOfUnknown(owner: string, option: string, known: readonly string[]): void {
  const message = `${owner} ignores the unknown option ${JSON.stringify(option)}`;
  if (warned.has(message) || warned.size >= warningsMax) return;
  warned.add(message);
  process.emitWarning(`${message}; ${suggestionFor(option, known)}`, {
    type: 'DsysWarning',
    code: 'unknown-option',
  });
}

export function expectAmong(what: string, word: string, words: readonly string[]): void {
  if (words.includes(word)) return;
  throw argumentError(`unknown ${what} ${inspect(word)}`, suggestionFor(String(word), words));
}

function suggestionFor(word: string, words: readonly string[]): string {
  const similar = didYouMean(word, words);
  return similar === null ? `known are: ${words.join(', ') || 'none'}` : `did you mean ${similar}?`;
}

export function wrongArgument(name: string, expected: string, found: unknown): DsysError {
  const message = `${name} must be ${expected}, not ${shown(found)}`;
  return new DsysError({ code: 'invalid-argument', message });
}

/** An object is shown without its content, which may be a password or a secret key. */
function shown(value: unknown): string {
  if (Array.isArray(value)) return 'an array';
  if (value instanceof Date) return 'a Date';
  return isObject(value) ? 'an object' : inspect(value, { maxStringLength: 32 });
}
