// Accepts the flags of Maelstrom, so that `maelstrom test …` also works as `dsys test …`. If any
// Maelstrom-only flag is given, Maelstrom's defaults apply too. They are taken from its core.clj and
// client.clj, and from Jepsen's cli.clj.

import { existsSync } from 'node:fs';
import { didYouMean } from '../../../foundation/did-you-mean.ts';
import { argumentError, usageError } from '../../../foundation/errors.ts';
import { parseWhole } from '../../../foundation/home/settings.ts';
import type { TestPlan } from '../../../harness/maelstrom/test-run.ts';
import {
  type Isolation,
  isolationNamed,
  isolations,
} from '../../../verification/checkers/transactions/anomalies.ts';
import { Flags, type Interfaces } from '../command.ts';
import { numberFlag, timeFlag } from '../flags.ts';

export const nodesRange = { min: 1, max: 25 } as const;
export const clientsRange = { min: 1, max: 1000 } as const;

const helpGroup = 'MAELSTROM';
const count = (description: string, max = 1000) =>
  numberFlag({ description, min: 1, max })({ helpGroup });
const recordedAnyway = () =>
  Flags.boolean({ description: 'no effect: dsys ui always shows the messages', helpGroup });

export const maelstromFlags = {
  workload: Flags.string({ char: 'w', description: 'the workload', helpValue: 'NAME', helpGroup }),
  bin: Flags.string({ description: 'path of the program', helpValue: 'FILE', helpGroup }),
  'node-count': numberFlag({ description: 'number of nodes, named from n0', ...nodesRange })({
    exclusive: ['nodes'],
    helpGroup,
  }),
  'time-limit': timeFlag({ description: 'as --duration', exclusive: ['duration'], helpGroup }),
  concurrency: Flags.string({
    description: 'number of clients; 2n is two for each node',
    exclusive: ['clients'],
    helpValue: 'N',
    helpGroup,
  }),
  nemesis: Flags.string({
    description: 'as --faults; Maelstrom has only partition',
    exclusive: ['faults'],
    helpValue: 'KINDS',
    helpGroup,
  }),
  'nemesis-interval': timeFlag({
    description: 'mean time between the start and the end of faults (default 10s)',
    helpGroup,
  }),
  'consistency-models': Flags.string({
    description: 'as --isolation; of a list, the strongest',
    exclusive: ['isolation'],
    helpValue: 'LEVELS',
    helpGroup,
  }),
  'key-count': count('keys in use at the same time'),
  'max-txn-length': count('most steps in a transaction'),
  'max-writes-per-key': count('about how many writes a key gets', 100_000),
  'log-stderr': Flags.boolean({ description: 'print the logs of the nodes', helpGroup }),
  'log-net-send': recordedAnyway(),
  'log-net-recv': recordedAnyway(),
};

type MaelstromFlags = Interfaces.InferredFlags<typeof maelstromFlags>;

export function usesMaelstromFlags(flags: MaelstromFlags): boolean {
  return Object.keys(maelstromFlags).some((name) => flags[name as keyof MaelstromFlags]);
}

export const maelstromDefaults = {
  workload: 'lin-kv',
  timeMs: 60_000,
  rate: 5,
  clientsPerNode: 1,
  timeoutMs: 5000,
  faultIntervalMs: 10_000,
} as const;

export function shapeOf(flags: MaelstromFlags): NonNullable<TestPlan['shape']> {
  return {
    keys: flags['key-count'],
    stepsMax: flags['max-txn-length'],
    writesPerKey: flags['max-writes-per-key'],
  };
}

export function clientsOf(concurrency: string, nodes: number): number {
  const [, factor] = /^(\d+)n$/.exec(concurrency) ?? [];
  return parseWhole(factor === undefined ? concurrency : `${Number(factor) * nodes}`, clientsRange);
}

/**
 * Converts --bin to a command. Maelstrom treats a bare name as a file in this directory, and never searches
 * the PATH.
 */
export function commandOfBin(bin: string, args: readonly string[]): readonly string[] {
  if (existsSync(bin)) return [bin.includes('/') ? bin : `./${bin}`, ...args];
  throw argumentError(
    `--bin: there is no file ${bin}`,
    'build the program first; for one with an interpreter, use -- python3 node.py instead',
  );
}

export function isolationOf(models: string): string {
  const levels = models.split(',').map((each) => levelNamed(each.trim()));
  const strongest = levels.find((level) => levels.every((other) => implies(level, other)));
  if (strongest !== undefined) return strongest.name;
  throw usageError(
    `none of the consistency models ${models} implies the others`,
    'test one after the other',
  );
}

function levelNamed(name: string): Isolation {
  const level = isolationNamed(name === 'strong-serializable' ? 'strict-serializable' : name);
  if (level !== null) return level;
  const names = isolations.map((each) => each.name);
  const similar = didYouMean(name, names);
  throw usageError(
    `dsys cannot check the consistency model ${JSON.stringify(name)}`,
    similar === null ? `use one of ${names.join(', ')}` : `did you mean ${similar}?`,
  );
}

/** Does `level` imply `other`? This relies on `isolations` listing the families from strongest to weakest. */
function implies(level: Isolation, other: Isolation): boolean {
  const rankOf = ({ family }: Isolation) => isolations.findIndex((each) => each.family === family);
  return rankOf(level) <= rankOf(other) && level.timeMasks.length >= other.timeMasks.length;
}

/**
 * Repairs flags that were copied from a web page, where `--` became a dash and spaces became no-break spaces.
 * Maelstrom itself would pass such a flag on to the program, and silently test without it.
 */
export function withPlainFlags(words: readonly string[], names: readonly string[]): string[] {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const plain = (word: string): string => {
    const [, name = '', value = ''] = /^[-\p{Pd}\u2212]+([a-z][a-z-]*)(=.*)?$/su.exec(word) ?? [];
    if (name === 'w') return '-w';
    return names.includes(name) && /^-?[^-\w]/.test(word) ? `--${name}${value}` : word;
  };
  const split = (word: string): readonly string[] => {
    const parts = word.split(/[\u00a0\u202f]/).filter(Boolean);
    return parts.map(plain).some((part) => part.startsWith('-')) ? parts : [word];
  };
  return [...words.slice(0, end).flatMap(split).map(plain), ...words.slice(end)];
}
