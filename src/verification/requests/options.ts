// Checks the option `requests`. Its names of tables and requests are checked in survey.ts.

import { expectAmong, isObject, wrongArgument } from '../../foundation/input/arguments.ts';
import type { RequestsOptions } from './types.ts';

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

export function parseRequests(requests: true | RequestsOptions): RequestsSettings {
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
  return { ...given, ignore, atLeastOnce, except, idempotent, settleMs };
}
