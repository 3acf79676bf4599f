// Checks the options of `simulate`, which may come from JavaScript without types.

import { availableParallelism } from 'node:os';
import { types } from 'node:util';
import { argumentError } from '../../foundation/errors.ts';
import { namesIn } from '../../foundation/faults/kinds.ts';
import { expectAmong, wrongArgument } from '../../foundation/input/arguments.ts';
import { parseRequests, type RequestsSettings } from '../../verification/requests/options.ts';
import { defaultEpochMs } from '../cluster/machines/machine.ts';
import { nodesRange } from '../cluster/plans/plan-file.ts';
import type { ErrorPattern } from './execution/expected-errors.ts';
import type { ServiceInstance } from './execution/services/service.ts';
import { type ServiceName, serviceNames, services } from './execution/services/services.ts';
import { type FileProgram, type ProgramSettings, parsePrograms } from './program-options.ts';
import type { FaultName, Program, SimulateOptions } from './types.ts';

const faultNames: readonly FaultName[] = namesIn('simulate');

export interface Settings
  extends ProgramSettings,
    Required<
      Omit<
        SimulateOptions,
        | 'seed'
        | 'seeds'
        | 'budgetMs'
        | 'startDate'
        | 'workers'
        | 'exceptFaults'
        | 'strict'
        | 'expectedErrors'
        | 'out'
        | 'artifacts'
        | keyof ProgramSettings
        | 'requests'
        | ServiceName
      >
    > {
  /** The built-in services that the options enable. */
  readonly services: ReadonlyMap<ServiceName, ServiceInstance>;
  readonly requests: RequestsSettings | null;
  readonly firstSeed: number;
  /** True if the user has named the first seed, perhaps to repeat its failure. */
  readonly hasChosenSeed: boolean;
  /** Infinite if only the budget ends the search. */
  readonly seedCount: number;
  readonly budgetMs: number | null;
  /** The time of day at which each run begins. */
  readonly epochMs: number;
  readonly workers: number;
  /** Null if the rules in execution/excuses/ decide instead. */
  readonly expectedErrors: readonly ErrorPattern[] | null;
  readonly test: Program;
  /** False if `faults` is the default. */
  readonly hasChosenFaults: boolean;
}

const optionNames: readonly (keyof SimulateOptions)[] = [
  'seeds',
  'seed',
  'budgetMs',
  'keepGoing',
  'workers',
  'nodes',
  'programs',
  'requests',
  'hosts',
  'reliable',
  'sharedDisk',
  ...serviceNames,
  'setup',
  'faults',
  'exceptFaults',
  'strict',
  'expectedErrors',
  'addons',
  'timeMs',
  'startDate',
  'out',
  'artifacts',
];
const workersMax = 256;
const seedsMax = 1_000_000;
const timeMsMax = 86_400_000;
const budgetMsMax = 30 * 86_400_000;

export function parseSettings(
  options: SimulateOptions,
  given: Program | undefined,
  shared: FileProgram['shared'],
): Settings {
  if (typeof options !== 'object' || options === null)
    throw wrongArgument('the options', 'an object', options);
  for (const name of Object.keys(options)) expectAmong('option', name, optionNames);
  const { programs = {}, setup = () => undefined, keepGoing = false } = options;
  const enabled = serviceNames.filter(
    (name) => options[name] !== undefined && options[name] !== false,
  );
  if (options.artifacts !== undefined && typeof options.artifacts !== 'string')
    throw wrongArgument('artifacts', 'the path of a directory', options.artifacts);
  const names = Object.keys(programs);
  const test = given ?? (names.length > 0 ? untilFinished : undefined);
  if (test === undefined) throw wrongArgument('the test', 'a function', test);
  for (const [name, program] of Object.entries({ setup, test }))
    if (typeof program !== 'function') throw wrongArgument(name, 'a function', program);
  if (typeof keepGoing !== 'boolean') throw wrongArgument('keepGoing', 'true or false', keepGoing);
  const epochMs = parseStartDate(options);
  const requests = parseRequestsOption(options);
  return {
    requests,
    epochMs,
    setup,
    faults: parseFaults(options),
    expectedErrors: parseExpectedErrors(options),
    keepGoing,
    addons: parseAddons(options),
    ...parsePrograms(options, enabled, shared),
    test,
    services: new Map(
      enabled.map((name) => [
        name,
        services[name].create(options[name], epochMs, requests !== null),
      ]),
    ),
    hasChosenFaults: options.faults !== undefined,
    ...parseSeeds(options),
    workers: parseWorkers(options),
    nodes: whole('nodes', options.nodes ?? 3, nodesRange.min, nodesRange.max),
    timeMs: whole('timeMs', options.timeMs ?? 300_000, 1, timeMsMax),
  };
}

const untilFinished: Program = ({ finished }) => finished();

function parseRequestsOption({ requests = false, postgres, seeds }: SimulateOptions) {
  if (requests === false) return null;
  const settings = parseRequests(requests);
  if (!postgres)
    throw argumentError(
      'requests compares the data in PostgreSQL, so it needs the option postgres',
      "add postgres: true, or postgres: { setup: './schema.sql' }",
    );
  if (seeds !== undefined && seeds !== 1)
    throw argumentError(
      'requests tries a fixed list of faults with one seed, so it takes no option seeds',
      'leave out seeds; to limit the time, pass budgetMs',
    );
  return settings;
}

function parseExpectedErrors({ expectedErrors: given, strict, requests }: SimulateOptions) {
  // With `requests`, any crash after a fault is only reported, because the data shows whether it does harm.
  if (given === undefined && requests && !strict) return [/^/];
  if (given === undefined) return strict ? [] : null;
  if (!Array.isArray(given)) throw wrongArgument('expectedErrors', 'a list', given);
  for (const each of given)
    if (!types.isRegExp(each) && (typeof each !== 'string' || each === ''))
      throw wrongArgument('each of expectedErrors', 'a non-empty string or a RegExp', each);
  if (strict && given.length > 0)
    throw wrongArgument('strict', 'left out beside expectedErrors', strict);
  return given;
}

function parseAddons({ addons = [] }: SimulateOptions): readonly string[] {
  if (Array.isArray(addons) && addons.every((name) => typeof name === 'string')) return addons;
  throw wrongArgument('addons', 'a list of package names', addons);
}

function parseFaults({
  // Most programs accept that a failover of Redis loses data, and many have no graceful shutdown.
  faults = faultNames.filter((name) => name !== 'failover' && name !== 'deploy'),
  exceptFaults = [],
}: SimulateOptions): readonly FaultName[] {
  for (const [option, names] of Object.entries({ faults, exceptFaults })) {
    if (!Array.isArray(names)) throw wrongArgument(option, 'a list', names);
    for (const name of names) expectAmong('fault', name, faultNames);
  }
  const left = faults.filter((name) => !exceptFaults.includes(name));
  if (left.length > 0 || faults.length === 0) return left;
  throw argumentError(
    'exceptFaults leaves no fault to inject',
    'to test without faults, pass faults: []',
  );
}

function parseSeeds({ seed, seeds, budgetMs }: SimulateOptions) {
  const given = seed ?? (process.env.DSYS_SEED || 1);
  const usual = seed === undefined ? 100 : 1;
  const isOpenEnded = seeds === undefined && budgetMs !== undefined;
  return {
    firstSeed: whole('seed', /^\d+$/.test(String(given)) ? Number(given) : given, 0, 10 ** 15),
    hasChosenSeed: seed !== undefined || Boolean(process.env.DSYS_SEED),
    seedCount: isOpenEnded
      ? Number.POSITIVE_INFINITY
      : whole('seeds', seeds === undefined ? usual : seeds, 1, seedsMax),
    budgetMs: budgetMs === undefined ? null : whole('budgetMs', budgetMs, 1, budgetMsMax),
  };
}

function parseStartDate({ startDate }: SimulateOptions): number {
  if (startDate === undefined) return defaultEpochMs;
  const text = String(types.isDate(startDate) ? startDate.toJSON() : startDate);
  // A time without a zone would depend on the machine.
  const [, year, day] = /^(\d{4})-\d\d-(\d\d)(?:T.+(?:Z|[+-]\d\d:\d\d))?$/.exec(text) ?? [];
  const isRealDay = new Date(text.slice(0, 10)).getUTCDate() === Number(day);
  const ms = Date.parse(text);
  // PostgreSQL counts from 2000, and its microseconds must stay safe integers.
  if (isRealDay && ms > 0 && Number(year) > 2000 && Number(year) <= 2200) return ms;
  const expected = "a date from 2001 to 2200, such as '2027-01-31' or '2027-01-31T23:59Z'";
  throw wrongArgument('startDate', expected, startDate);
}

function parseWorkers({ workers }: SimulateOptions): number {
  const variable = process.env.DSYS_WORKERS?.trim() || '1';
  const given = workers ?? (/^\d+$/.test(variable) ? Number(variable) : variable);
  if (given === 'auto') return Math.min(availableParallelism(), workersMax);
  if (typeof given === 'number' && Number.isInteger(given) && given >= 1 && given <= workersMax)
    return given;
  const name = workers === undefined ? 'DSYS_WORKERS' : 'workers';
  throw wrongArgument(name, `'auto' or a whole number from 1 to ${workersMax}`, given);
}

function whole(name: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return value;
  throw wrongArgument(name, `a whole number from ${min} to ${max}`, value);
}
