// Checks the options of `simulate`, which may come from JavaScript without types.

import { expectAmong, wrongArgument } from '../../database/client/validation/arguments.ts';
import { nodesRange } from '../cluster/plans/plan-file.ts';
import { consecutiveSeeds } from '../search/run-seeds.ts';
import { faultNames, type Program, type SimulateOptions } from './types.ts';

export interface Settings extends Required<Omit<SimulateOptions, 'seed' | 'seeds' | 'out'>> {
  readonly seeds: readonly string[];
  readonly test: Program;
}

const optionNames: readonly (keyof SimulateOptions)[] = [
  'seeds',
  'seed',
  'nodes',
  'programs',
  'setup',
  'faults',
  'strict',
  'timeMs',
  'out',
];
const seedsMax = 1_000_000;
const timeMsMax = 86_400_000;

export function settingsOf(options: SimulateOptions, given: Program | undefined): Settings {
  if (typeof options !== 'object' || options === null)
    throw wrongArgument('the options', 'an object', options);
  for (const name of Object.keys(options)) expectAmong('option', name, optionNames);
  const { programs = {}, setup = () => undefined, faults = faultNames, strict = false } = options;
  const names = Object.keys(programs);
  const test = given ?? (names.length > 0 ? untilFinished : undefined);
  if (test === undefined) throw wrongArgument('the test', 'a function', test);
  const taken = names.find((name) => /^(test|setup|leader|node\d+)$/.test(name));
  if (taken !== undefined) throw wrongArgument('the name of a program', 'free', taken);
  for (const [name, program] of Object.entries({ ...programs, setup, test }))
    if (typeof program !== 'function') throw wrongArgument(name, 'a function', program);
  if (!Array.isArray(faults)) throw wrongArgument('faults', 'a list', faults);
  for (const fault of faults) expectAmong('fault', fault, faultNames);
  return {
    ...{ programs, setup, faults, strict, test },
    seeds: seedsOf(options),
    nodes: whole('nodes', options.nodes ?? 3, nodesRange.min, nodesRange.max),
    timeMs: whole('timeMs', options.timeMs ?? 300_000, 1, timeMsMax),
  };
}

const untilFinished: Program = ({ finished }) => finished();

function seedsOf({
  seed,
  seeds = seed === undefined ? 100 : 1,
}: SimulateOptions): readonly string[] {
  const given = seed ?? (process.env.DSYS_SEED || 1);
  const first = whole('seed', /^\d+$/.test(String(given)) ? Number(given) : given, 0, 10 ** 15);
  return [...consecutiveSeeds(first, whole('seeds', seeds, 1, seedsMax))];
}

function whole(name: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return value;
  throw wrongArgument(name, `a whole number from ${min} to ${max}`, value);
}
