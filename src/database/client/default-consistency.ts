// The default consistency level of a user's client or command. It applies only to calls that have that level,
// and the others use quorum. The clients that dsys opens for itself have no such default.

import { type Consistency, consistencies } from '../../core/model/operation.ts';
import { argumentError } from '../../foundation/errors.ts';
import { isObject, readVariable } from '../../foundation/input/arguments.ts';
import type { ConnectOptions, Db, PutOptions } from './api.ts';
import { type ClusterKind, can } from './capabilities.ts';
import {
  type DataMethod,
  isDataMethod,
  optionsAt,
  withUnmergedVersions,
} from './unmerged-versions.ts';
import { wrapMethods } from './validation/checked-client.ts';

/** Returns the option, or else DSYS_CONSISTENCY, or else quorum. Throws `invalid-argument`. */
export function readDefaultLevel(options?: Pick<ConnectOptions, 'consistency'>): Consistency {
  const option = options?.consistency ?? null;
  // In a simulated program, the global `process` has the variables of that program.
  const variable = readVariable('DSYS_CONSISTENCY') ?? 'quorum';
  const level = consistencies.find((each) => each === (option ?? variable.toLowerCase()));
  if (level !== undefined) return level;
  const source = option === null ? 'DSYS_CONSISTENCY' : 'connect: consistency';
  throw argumentError(
    `${source} is ${JSON.stringify(String(option ?? variable))}, which is not a consistency level`,
    'set it to one, quorum or all',
  );
}

/** Returns the level of a call that names none. */
export function chooseLevel(
  defaultLevel: Consistency,
  kind: ClusterKind,
  method: DataMethod,
  { ifVersion, ttlMs, lease, fence }: Partial<Record<keyof PutOptions, unknown>>,
): Consistency {
  if (defaultLevel !== 'one') return can(kind, 'all') ? defaultLevel : 'quorum';
  // Only a counter can be incremented at `one`, and a client does not know which keys are counters.
  if (method === 'incr' || (ifVersion ?? ttlMs ?? lease ?? fence) !== undefined) return 'quorum';
  const isRead = method !== 'put' && method !== 'del';
  return can(kind, isRead ? 'reads at one' : 'writes at one') ? 'one' : 'quorum';
}

/** Adds the level to the options of each call, so that a recording or a trace of `db` shows it. */
export function withDefaultLevel(client: Db, defaultLevel: Consistency, kind: ClusterKind): Db {
  const db = withUnmergedVersions(client);
  if (defaultLevel === 'quorum') return db;
  return wrapMethods(db, (method, name) => {
    if (!isDataMethod(name)) return method;
    const at = optionsAt[name];
    return (...args) => {
      const options = args[at] === undefined ? {} : args[at];
      if (isObject(options) && options.consistency === undefined)
        args[at] = { ...options, consistency: chooseLevel(defaultLevel, kind, name, options) };
      return method(...args);
    };
  });
}
