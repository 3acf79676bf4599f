// Checks the option `requests` of `simulate`. Its names of tables and requests are checked in survey.ts.

import { DsysError } from '../../../foundation/errors.ts';
import { expectAmong, isObject, wrongArgument } from '../../../foundation/input/arguments.ts';
import type { RequestsOptions, SimulateOptions } from '../types.ts';

export type RequestsSettings = RequestsOptions & Required<Omit<RequestsOptions, 'isSuccess'>>;

const optionNames: readonly (keyof RequestsOptions)[] = [
  'ignore',
  'atLeastOnce',
  'except',
  'idempotent',
  'isSuccess',
  'settleMs',
];
/** The default leaves time for work that runs once a minute. */
const settling = { defaultMs: 72_000, msMin: 1, msMax: 86_400_000 };

export function parseRequests({
  requests = false,
  postgres,
  seeds,
}: SimulateOptions): RequestsSettings | null {
  if (requests === false) return null;
  if (requests !== true && !isObject(requests))
    throw wrongArgument('requests', 'true, false or an object', requests);
  const given: RequestsOptions = requests === true ? {} : requests;
  for (const name of Object.keys(given)) expectAmong('option of requests', name, optionNames);
  const {
    ignore = [],
    atLeastOnce = [],
    except = [],
    idempotent = [],
    isSuccess,
    settleMs = settling.defaultMs,
  } = given;
  for (const [name, list] of Object.entries({ ignore, atLeastOnce, except, idempotent }))
    if (!Array.isArray(list) || list.some((each) => typeof each !== 'string'))
      throw wrongArgument(`requests.${name}`, 'a list of strings', list);
  for (const pattern of [...except, ...idempotent])
    if (!/^([A-Z-]+|\*) \/[^\s?]*( \w+)?$/.test(pattern))
      throw wrongArgument(
        'the name of a request',
        "a method and a path, such as 'POST /orders/*/pay'",
        pattern,
      );
  if (isSuccess !== undefined && typeof isSuccess !== 'function')
    throw wrongArgument('requests.isSuccess', 'a function', isSuccess);
  if (!Number.isInteger(settleMs) || settleMs < settling.msMin || settleMs > settling.msMax)
    throw wrongArgument(
      'requests.settleMs',
      `a whole number from ${settling.msMin} to ${settling.msMax}`,
      settleMs,
    );
  if (!postgres)
    throw new DsysError({
      code: 'invalid-argument',
      message: 'requests compares the data in PostgreSQL, so it needs the option postgres',
      hint: "add postgres: true, or postgres: { setup: './schema.sql' }",
    });
  if (seeds !== undefined && seeds !== 1)
    throw new DsysError({
      code: 'invalid-argument',
      message: 'requests tries a fixed list of faults with one seed, so it takes no option seeds',
      hint: 'leave out seeds; to limit the time, pass budgetMs',
    });
  return { ...given, ignore, atLeastOnce, except, idempotent, settleMs };
}
