// Checks arguments that may come from untyped JavaScript. A wrong type causes an error that names the
// argument. So does an option that is unknown, null or empty, or else the call would run without it.

import { inspect, types } from 'node:util';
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
/** For the few options whose empty text has a meaning. */
export const aStringOrEmpty: Check = (...given) => aString(...given);
export const aNumber = typeCheck('a number', (value) => typeof value === 'number');
export const aBoolean = typeCheck('true or false', (value) => typeof value === 'boolean');
/** Calling a generator function does not run its body. */
export const aFunction = typeCheck(
  'a function',
  (value) => typeof value === 'function' && !types.isGeneratorFunction(value),
);
export const anArray = typeCheck('an array', Array.isArray);
export const anObject = typeCheck('an object', hasFields);
export const milliseconds = typeCheck(
  'a number of milliseconds',
  (value) => typeof value === 'number',
);

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * A promise, a Map or a Date keeps its content out of its fields, so it would look like an empty object.
 * Avoids prototypes, because instances of classes and objects of other realms have their own.
 */
function hasFields(value: unknown): value is Readonly<Record<string, unknown>> {
  if (!isObject(value) || typeof value.then === 'function') return false;
  return tagOf(value) === 'Object' || Object.keys(value).length > 0;
}

/** Avoids `instanceof`, because test environments and simulated programs have their own classes. */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

export function optional(check: Check): Check {
  return (value, name, owner) => {
    if (value !== undefined) check(value, name, owner);
  };
}

export function oneOf(words: readonly string[]): Check {
  return (value, name) => expectAmong(name, value as string, words);
}

const refusesUndefined = new WeakSet<Check>();

/** Makes the check run even if its option is set to undefined, which otherwise counts as omitted. */
export function evenIfUndefined(check: Check): Check {
  refusesUndefined.add(check);
  return check;
}

/** A check of an options object, with the names that it accepts. */
export type OptionsCheck = Check & { readonly names: readonly string[] };

/** Creates a check for an options object. The object and each option may be omitted or undefined. */
export function optionsOf<Options>(checks: OptionChecks<Options>): OptionsCheck {
  const known = new Map<string, Check>(Object.entries(checks));
  const names = [...known.keys()];
  const checkAll = optional((options, name, owner) => {
    if (!hasFields(options)) throw wrongArgument(`${owner}: ${name}`, 'an object', options);
    for (const option of Object.keys(options)) {
      const check = known.get(option);
      if (check === undefined)
        throw argumentError(
          `${owner} has no option ${JSON.stringify(option)}`,
          suggestionFor(option, names),
        );
      checkOption(check, options[option], option, owner);
    }
  });
  return Object.assign(checkAll, { names });
}

export function checkOption(check: Check, value: unknown, name: string, owner: string): void {
  if (value === undefined && !refusesUndefined.has(check)) return;
  const isEmpty = value === '' ? check !== aStringOrEmpty : Array.isArray(value) && !value.length;
  if (isEmpty || (value === null && !refusesUndefined.has(check)))
    throw argumentError(
      `${owner}: ${name} is ${isEmpty ? 'empty' : 'null'}`,
      'give it a value, or leave it out',
    );
  check(value, name, owner);
}

/** Reads a variable of dsys. A shell makes it empty if it is set from another one that is missing. */
export function readVariable(name: string): string | undefined {
  const value = process.env[name];
  if (value !== '') return value;
  throw argumentError(`${name} is empty`, `give it a value, or use the default: unset ${name}`);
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
  if (types.isGeneratorFunction(value)) return 'a generator function';
  if (!isObject(value)) return inspect(value, { maxStringLength: 32 });
  if (typeof value.then === 'function') return 'a promise; await it first';
  const tag = tagOf(value);
  return tag === 'Object' ? 'an object' : `${/^[AEIO]/.test(tag) ? 'an' : 'a'} ${tag}`;
}
