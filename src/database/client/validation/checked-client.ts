// Checks the types of the arguments of a client's methods, before a call is recorded, traced or sent.
// Ranges and limits are checked later, by `requests.ts`. A correct call is passed on synchronously,
// so a simulated program takes the same steps with and without these checks.

import { didYouMean } from '../../../foundation/did-you-mean.ts';
import { argumentError, type DsysError } from '../../../foundation/errors.ts';
import {
  aBoolean,
  aFunction,
  aNumber,
  anArray,
  anObject,
  anything,
  aString,
  aStringOrEmpty,
  type Check,
  checkOption,
  evenIfUndefined,
  isObject,
  milliseconds,
  type OptionChecks,
  oneOf,
  optional,
  optionsOf,
  typeCheck,
  wrongArgument,
} from '../../../foundation/input/arguments.ts';
import type {
  AllNodesOptions,
  BatchOperation,
  ConfigureOptions,
  ConflictOptions,
  Db,
  DeleteOptions,
  DeleteRangeOptions,
  ExpiryOptions,
  IncrementOptions,
  LeaseOptions,
  LeaveOptions,
  LockOptions,
  PutOptions,
  QueryOptions,
  RangeOptions,
  ReadOptions,
  ReplicasOptions,
  ScanOptions,
  Transaction,
  TransactionDeleteOptions,
  TransactionOptions,
  TransactionPutOptions,
  Value,
  WatchOptions,
} from '../api.ts';
import { encodeValue, expectWellFormed } from '../json-values.ts';

const key = aString;
/** `encodeValue` checks a value while it converts it. */
const value = anything;
/** Avoids `instanceof`, because test environments have their own AbortSignal class. */
const signal = typeCheck('an AbortSignal', (given) => isObject(given) && 'aborted' in given);
const fence = typeCheck(
  'a lock, or its name and token',
  (given) => isObject(given) && typeof given.name === 'string' && typeof given.token === 'number',
);
const timeoutMs = milliseconds;
const ttlMs = milliseconds;
const expiry: OptionChecks<ExpiryOptions> = {
  ttlMs: (given, ...names) => (given === 'keep' ? undefined : ttlMs(given, ...names)),
  /** A lease that is undefined by mistake would let the key live forever. */
  lease: evenIfUndefined(
    typeCheck(
      'a lease, or its id',
      (given) => typeof (isObject(given) ? given.id : given) === 'number',
    ),
  ),
};
/** A missing key has no version, so `read.version?.index` would make the write unconditional. */
const ifVersion = evenIfUndefined(
  typeCheck('the index of a version, or 0 for no value', (given) => typeof given === 'number'),
);
/** The empty prefix matches every key. */
const prefix = aStringOrEmpty;

const read: OptionChecks<ReadOptions> = {
  consistency: aString,
  timeoutMs,
  via: aString,
  fence,
  signal,
};
const range: OptionChecks<RangeOptions> = { ...read, prefix, after: key, before: key };
const write: OptionChecks<DeleteOptions> = { ...read, ifVersion, context: anObject };
const query = optionsOf<QueryOptions>({ timeoutMs });
const allNodes = optionsOf<AllNodesOptions>({ timeoutMs, except: anArray });
const locking = optionsOf<LockOptions>({ ttlMs, waitMs: milliseconds, signal });
const wholeTransaction = { timeoutMs, attempts: aNumber, fence, signal };
const attempts = optionsOf<TransactionOptions>(wholeTransaction);

/** The checks for the required and the optional fields of each kind of `BatchOperation`. */
const batchForms = Object.entries<readonly [Record<string, Check>, Record<string, Check>?]>({
  get: [{ get: key }],
  check: [{ check: key, version: aNumber }],
  put: [
    { put: key, value },
    { ...expiry, ifVersion },
  ],
  incr: [{ incr: key }, { by: aNumber, ttlMs }],
  del: [{ del: key }, { ifVersion }],
}).map(([kind, [required, others]]) => {
  const names = Object.keys({ ...required, ...others });
  return { kind, required: Object.entries(required), names, others: others ?? {} };
});

const operations: Check = (given, name, owner) => {
  anArray(given, name, owner);
  for (const each of given as readonly BatchOperation[]) {
    const form = isObject(each) ? batchForms.find(({ kind }) => kind in each) : undefined;
    if (form === undefined)
      throw wrongArgument(
        `${owner}: each operation`,
        'an object with get, check, put, incr or del',
        isObject(each) ? Object.keys(each).join(', ') : each,
      );
    for (const [field, check] of form.required) check(Reflect.get(each, field), field, owner);
    const unused = unusedOption(`${owner}: ${form.kind}`, each, form.names);
    if (unused !== null) throw unused;
    checkStepOptions(each, form.others, owner);
  }
};

/** The parameters of each method, in their order. */
type Signatures<Method extends string> = Readonly<Record<Method, Readonly<Record<string, Check>>>>;

export type DbMethod = Extract<keyof Db, string>;

export const dbSignatures: Signatures<DbMethod> = {
  put: { key, value, options: optionsOf<PutOptions>({ ...write, ...expiry }) },
  get: { key, options: optionsOf<ReadOptions>(read) },
  del: { key, options: optionsOf<DeleteOptions>(write) },
  incr: { key, delta: optional(aNumber), options: optionsOf<IncrementOptions>({ ...read, ttlMs }) },
  scan: {
    options: optionsOf<ScanOptions>({
      ...range,
      reverse: aBoolean,
      limit: aNumber,
      onUndecided: aFunction,
    }),
  },
  count: { options: optionsOf({ ...range, onUndecided: aFunction }) },
  deleteRange: { options: optionsOf<DeleteRangeOptions>({ ...range, onDeleted: aFunction }) },
  lease: { options: optionsOf<LeaseOptions>({ ttlMs, signal }) },
  transaction: { callback: aFunction, options: attempts },
  batch: { operations, options: attempts },
  lock: { name: aString, options: locking },
  elect: { name: aString, value: aString, options: locking },
  observe: { name: aString, options: optionsOf({ signal }) },
  watch: { options: optionsOf<WatchOptions>({ key, prefix, from: aString, signal }) },
  conflicts: { options: optionsOf<ConflictOptions>({ ...read, key }) },
  status: { options: allNodes },
  nodes: { options: allNodes },
  hashes: { options: allNodes },
  replicas: { key, options: optionsOf<ReplicasOptions>({ timeoutMs, truncate: aBoolean }) },
  records: { since: aNumber, options: allNodes },
  topology: { options: query },
  control: { options: allNodes },
  join: {
    members: typeCheck(
      'a member or a list of them',
      (each) => isObject(each) || Array.isArray(each),
    ),
    options: query,
  },
  leave: {
    node: aString,
    options: optionsOf<LeaveOptions>({
      timeoutMs,
      how: oneOf(['leaving', 'lost']),
      force: aBoolean,
      storageId: aString,
      others: anArray,
      keepsPlace: aBoolean,
    }),
  },
  configure: {
    options: optionsOf<ConfigureOptions>({
      timeoutMs,
      replicationFactor: aNumber,
      deadNodeTimeoutMs: milliseconds,
      leaders: oneOf(['together', 'spread']),
    }),
  },
  handIn: { write: anObject, options: query },
  close: {},
};

export type TxMethod = Exclude<keyof Transaction, 'id'>;

const txSignatures: Signatures<TxMethod> = {
  get: { key },
  put: { key, value, options: anObject },
  del: { key },
  incr: { key, delta: aNumber },
};

const txDelete: OptionChecks<TransactionDeleteOptions> = { ifVersion };
const txPut: OptionChecks<TransactionPutOptions> = { ifVersion, ...expiry };
export const txOptions: Signatures<TxMethod> = {
  get: {},
  put: txPut,
  del: txDelete,
  incr: { ttlMs },
};

/** The transaction calls this itself, because it must learn of the errors of calls that are not awaited. */
export function checkTxCall(method: TxMethod, args: readonly unknown[], options: unknown): void {
  const owner = `tx.${method}`;
  for (const [at, [name, check]] of Object.entries(txSignatures[method]).entries())
    check(args[at], name, owner);
  if (options === null || isObject(options)) anObject(options, 'options', owner);
  if (isObject(options)) checkStepOptions(options, txOptions[method], owner);
}

function checkStepOptions(options: object, checks: Record<string, Check>, owner: string): void {
  for (const [name, check] of Object.entries(checks))
    if (name in options) checkOption(check, Reflect.get(options, name), name, owner);
}

export function unusedTxOption(method: TxMethod, options: unknown): DsysError | null {
  return unusedOption(`tx.${method}`, options, Object.keys(txOptions[method]));
}

/**
 * Returns the error for an option that a step of a transaction would not apply. The same name often has a
 * meaning for the method of `Db`, so the hint says where it belongs.
 */
function unusedOption(owner: string, options: unknown, known: readonly string[]): DsysError | null {
  for (const [name, given] of givenOptions(options)) {
    if (known.includes(name) || (name === 'consistency' && given === 'quorum')) continue;
    return argumentError(
      `${owner} cannot apply the option ${JSON.stringify(name)}`,
      `nothing was changed: ${remedyFor(name, known)}`,
    );
  }
  return null;
}

function remedyFor(option: string, known: readonly string[]): string {
  if (option === 'consistency') return 'leave it out, because transactions always use quorum';
  if (Object.hasOwn(wholeTransaction, option)) return 'pass it to db.transaction or db.batch';
  const similar = didYouMean(option, known);
  return similar === null ? 'leave it out' : `did you mean ${similar}?`;
}

/** Anything but an object has no options, because `keys.map(tx.get)` passes an index in their place. */
function givenOptions(options: unknown): readonly (readonly [string, unknown])[] {
  if (!isObject(options)) return [];
  return Object.entries(options).filter(([, given]) => given !== undefined);
}

export type Method = (...args: unknown[]) => unknown;

/** These return an iterator instead of a promise. */
export const iteratorMethods: readonly DbMethod[] = ['scan', 'observe', 'watch'];

/** A client with a wrapper around each method. The methods of `db` are looked up for every call. */
export function wrapMethods(db: Db, wrap: (method: Method, name: DbMethod) => Method): Db {
  const names = Object.keys(dbSignatures) as DbMethod[];
  const methods = names.map((name) => [
    name,
    wrap((...args) => (db[name] as Method)(...args), name),
  ]);
  return { ...Object.fromEntries(methods), [Symbol.asyncDispose]: () => db.close() };
}

export function checkedDb(db: Db): Db {
  const checked = (method: Method, owner: string, signature: Record<string, Check>): Method => {
    const parameters = Object.entries(signature);
    return (...args) => {
      for (const [at, [name, check]] of parameters.entries()) check(args[at], name, owner);
      return method(...encodeValues(owner, args));
    };
  };
  return wrapMethods(db, (method, name) => {
    const own = checked(method, name, dbSignatures[name]);
    return iteratorMethods.includes(name) ? own : rejecting(own);
  });
}

/** Converts objects at once, because the caller may change them before the call is recorded or sent. */
function encodeValues(method: string, args: unknown[]): unknown[] {
  if (method === 'put') return [args[0], encodeValue(args[1] as Value), args[2]];
  if (method === 'elect') expectWellFormed(args[1] as string, method);
  if (method !== 'batch') return args;
  const encoded = (args[0] as readonly BatchOperation[]).map((each) => {
    if (!('put' in each)) return each;
    const stored = encodeValue(each.value, 'batch');
    return stored === each.value ? each : { ...each, value: stored };
  });
  return [encoded, args[1]];
}

/** Turns synchronous errors into rejections, because a method that returns a promise must not throw. */
function rejecting(method: Method): Method {
  return (...args) => {
    try {
      return method(...args);
    } catch (error) {
      return Promise.reject(error);
    }
  };
}
