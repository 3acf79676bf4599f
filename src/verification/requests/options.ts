// Checks the option `requests`. Its names of tables and requests are checked in survey.ts.

import { expectAmong, isObject, wrongArgument } from '../../foundation/input/arguments.ts';
import { expectId } from './report/causes.ts';
import { ofLibrary } from './report/wording.ts';
import { limits, trialTuning } from './tuning.ts';
import type { RequestsOptions } from './types.ts';

export type RequestsSettings = RequestsOptions &
  Required<Omit<RequestsOptions, 'isSuccess' | 'effectOf'>>;

const optionNames: readonly (keyof RequestsOptions)[] = [
  'accept',
  'failOnWarnings',
  'ignore',
  'atLeastOnce',
  'except',
  'idempotent',
  'isSuccess',
  'effectOf',
  'settleMs',
];

export function parseRequests(
  requests: true | RequestsOptions,
  wording = ofLibrary,
): RequestsSettings {
  if (requests !== true && !isObject(requests))
    throw wrongArgument('requests', 'true, false or an object', requests);
  const given: RequestsOptions = requests === true ? {} : requests;
  for (const name of Object.keys(given)) expectAmong('option of requests', name, optionNames);
  const {
    accept = [],
    failOnWarnings = false,
    ignore = [],
    atLeastOnce = [],
    except = [],
    idempotent = [],
    isSuccess,
    effectOf,
    settleMs = trialTuning.settleMs,
  } = given;
  for (const [name, list] of Object.entries({ accept, ignore, atLeastOnce, except, idempotent }))
    if (!Array.isArray(list) || list.some((each) => typeof each !== 'string'))
      throw wrongArgument(`requests.${name}`, 'a list of strings', list);
  if (typeof failOnWarnings !== 'boolean')
    throw wrongArgument('requests.failOnWarnings', 'true or false', failOnWarnings);
  for (const id of accept) expectId(id, wording.accept);
  for (const pattern of [...except, ...idempotent])
    if (!/^([A-Z-]+|\*) \/[^\s?]*( [\w.]+)?$/.test(pattern))
      throw wrongArgument(
        'the name of a request',
        "a method and a path, such as 'POST /orders/*/pay'",
        pattern,
      );
  for (const [name, callback] of Object.entries({ isSuccess, effectOf }))
    if (callback !== undefined && typeof callback !== 'function')
      throw wrongArgument(`requests.${name}`, 'a function', callback);
  if (!Number.isInteger(settleMs) || settleMs < 1 || settleMs > limits.settleMsMax)
    throw wrongArgument(
      wording.settleOption,
      `a whole number from 1 to ${limits.settleMsMax}`,
      settleMs,
    );
  return { ...given, accept, failOnWarnings, ignore, atLeastOnce, except, idempotent, settleMs };
}
