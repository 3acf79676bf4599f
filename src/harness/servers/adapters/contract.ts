// Checks that an adapter has the right shape and returns the right types. A wrong result would otherwise
// look like a violation of the server, or hide one.

import { inspect } from 'node:util';
import { didYouMean } from '../../../foundation/did-you-mean.ts';
import { shortened } from '../../../foundation/phrases.ts';
import type { AdapterWorkloads, ClientAdapter } from './adapter.ts';
import type { AdapterDescription } from './messages.ts';

/** Thrown when an adapter has the wrong shape or returns the wrong type. */
export class ContractError extends Error {}

const functionNames = ['open', 'close', 'setUp', 'isReady', 'isLeader', 'hadNoEffect'];
const defaults = { leaders: 1, failoverMs: 5000, timeoutMs: 1000 };
const numberMax = 3_600_000;
const requiredOperations: Readonly<Record<keyof AdapterWorkloads<unknown>, readonly string[]>> = {
  register: ['read', 'write'],
  set: ['add', 'read'],
  counter: ['add', 'read'],
  append: ['transact'],
  bank: ['create', 'read', 'transfer'],
};

export function describeAdapter(adapter: ClientAdapter<unknown>): AdapterDescription {
  const others = ['services', 'clients', 'workloads', ...Object.keys(defaults)];
  const own = functionsOf(adapter, 'the default export', {
    required: ['open'],
    functionNames,
    others,
  });
  const workloads = keysOf(adapter.workloads ?? {}, 'workloads', Object.keys(requiredOperations));
  const operations = (workloads as (keyof typeof requiredOperations)[]).flatMap((name) => {
    const required = requiredOperations[name];
    const names = {
      required,
      functionNames: name === 'register' ? [...required, 'cas'] : required,
    };
    return functionsOf(adapter.workloads?.[name], `workloads.${name}`, names).map(
      (each) => `${name}.${each}`,
    );
  });
  return {
    functions: [...own, ...operations],
    services: namesIn(adapter, 'services'),
    clients: namesIn(adapter, 'clients'),
    leaders: numberIn(adapter, 'leaders', 1),
    failoverMs: numberIn(adapter, 'failoverMs', 0),
    timeoutMs: numberIn(adapter, 'timeoutMs', 1),
  };
}

function functionsOf(
  object: unknown,
  what: string,
  names: Readonly<Record<'required' | 'functionNames', readonly string[]>> & {
    readonly others?: readonly string[];
  },
): readonly string[] {
  const keys = keysOf(object, what, [...names.functionNames, ...(names.others ?? [])]);
  const given = object as Readonly<Record<string, unknown>>;
  const expected = names.functionNames.filter(
    (name) => names.required.includes(name) || (keys.includes(name) && given[name] !== undefined),
  );
  const missing = expected.find((name) => typeof given[name] !== 'function');
  if (missing !== undefined) throw new ContractError(`${what} needs the function ${missing}`);
  return expected;
}

function keysOf(object: unknown, what: string, known: readonly string[]): readonly string[] {
  if (typeof object !== 'object' || object === null)
    throw new ContractError(`${what} is ${shown(object)}, not an object`);
  const keys = Object.keys(object);
  const unknown = keys.find((key) => !known.includes(key));
  if (unknown === undefined) return keys;
  const similar = didYouMean(unknown, known);
  const advice = similar === null ? `known are ${known.join(', ')}` : `did you mean ${similar}?`;
  throw new ContractError(`${what} has the unknown property ${unknown}; ${advice}`);
}

function namesIn(adapter: ClientAdapter<unknown>, name: 'services' | 'clients') {
  const names = adapter[name] ?? null;
  if (names === null || (Array.isArray(names) && names.length > 0)) return names;
  throw new ContractError(`${name} is ${shown(names)}, not a list of services`);
}

function numberIn(
  adapter: ClientAdapter<unknown>,
  name: keyof typeof defaults,
  min: number,
): number {
  const value = adapter[name] ?? defaults[name];
  if (Number.isInteger(value) && value >= min && value <= numberMax) return value;
  throw new ContractError(
    `${name} is ${shown(value)}, not a whole number from ${min} to ${numberMax}`,
  );
}

type ResultType = readonly [
  what: string,
  test: (value: unknown, args: readonly unknown[]) => boolean,
];

const aBoolean: ResultType = ['true or false', (value) => typeof value === 'boolean'];
const isNumbers = (value: unknown): boolean => Array.isArray(value) && value.every(Number.isFinite);

const resultTypes: Readonly<Record<string, ResultType>> = {
  isReady: aBoolean,
  isLeader: aBoolean,
  'register.read': ['a string or null', (value) => value === null || typeof value === 'string'],
  'register.cas': aBoolean,
  'set.read': ['a list of numbers', isNumbers],
  'counter.read': ['a number', Number.isFinite],
  'append.transact': ['its steps, with a list of numbers for each read', areStepsDone],
  'bank.read': [
    'the balances by account',
    (value) => value instanceof Object && !Array.isArray(value) && isNumbers(Object.values(value)),
  ],
};

/** Checks the type of a function's result. For functions without a defined result, returns null. */
export function checkedResult(name: string, value: unknown, args: readonly unknown[]): unknown {
  const [what, test] = resultTypes[name] ?? [];
  if (test === undefined) return null;
  if (test(value, args)) return value;
  throw new ContractError(`${name} returned ${shown(value)} instead of ${what}`);
}

function areStepsDone(done: unknown, [steps]: readonly unknown[]): boolean {
  if (!Array.isArray(done) || !Array.isArray(steps) || done.length !== steps.length) return false;
  return steps.every(([f, key, element], at) => {
    const [doneF, doneKey, value] = Array.isArray(done[at]) ? done[at] : [];
    return doneF === f && doneKey === key && (f === 'r' ? isNumbers(value) : value === element);
  });
}

function shown(value: unknown): string {
  return shortened(inspect(value, { breakLength: Number.POSITIVE_INFINITY, depth: 2 }), 80);
}
