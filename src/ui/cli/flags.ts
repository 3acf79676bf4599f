// Flags and arguments shared by several commands. `ignoreStdin` stops oclif from reading arguments
// from stdin, which belongs to VALUE.

import type { VersionVector } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { Consistency } from '../../core/model/operation.ts';
import type { Fence } from '../../database/client/api.ts';
import type { DataMethod } from '../../database/client/unmerged-versions.ts';
import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { advice, dsys, ignoreFailure, usageError } from '../../foundation/errors.ts';
import { parseWhole } from '../../foundation/home/settings.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import { recipeNames } from '../../foundation/package.ts';
import { parseDuration, parseDurationUpTo } from '../../foundation/units.ts';
import { Args, Flags } from './command.ts';

export const viaFlag = Flags.string({
  description: 'send requests to this node, or to one with a label such as zone=eu',
  helpValue: 'NODE',
});

export const clusterFlag = {
  name: Flags.string({
    description: 'cluster (default: DSYS_CLUSTER, ./dsys.yaml, dsys use)',
    helpValue: 'NAME',
  }),
};

/** Many other tools call this flag --force. */
export const yesFlag = (description: string) =>
  Flags.boolean({ char: 'y', aliases: ['force'], description });

export const allowFlag = <const Loss extends string>(options: readonly Loss[]) =>
  Flags.option({
    options,
    multiple: true,
    description: 'accept a loss that an error has named',
    helpValue: 'LOSS',
  })({ delimiter: ',', multipleNonGreedy: true });

export const confirmLoadFlag = {
  yes: yesFlag('do not ask on an attached cluster'),
};

/** Without the flag, an existing cluster stays as it is. */
export const otherUsersFlag = (description: string) => ({
  'allow-other-users': Flags.boolean({ description, allowNo: true }),
});

export const artifactsFlag = {
  artifacts: Flags.string({
    description: 'keep the files of a failure and a JUnit report here (default: DSYS_ARTIFACTS)',
    helpValue: 'DIR',
  }),
};

export const recipeFlag = () =>
  Flags.string({ description: `real servers: ${recipeNames().join(', ')}`, helpValue: 'NAME' });

/** Lists the flags under a heading of their own in the help, such as `WORKLOAD FLAGS`. */
export function inHelpGroup<All extends Record<string, object>>(
  helpGroup: string,
  flags: All,
): All {
  const entries = Object.entries(flags).map(([name, flag]) => [name, { ...flag, helpGroup }]);
  return Object.fromEntries(entries);
}

/** Creates the `-q` flag for commands in which it prints something other than names. */
export const quietFlag = (description: string) => ({
  quiet: Flags.boolean({ char: 'q', description, helpGroup: 'GLOBAL' }),
});

/**
 * A flag whose value is a time, such as `250ms`. How long something lasts is `--duration` in every command,
 * and how long a command waits is `--timeout`.
 */
export const timeFlag = Flags.custom<number>({
  parse: async (text) => parseDuration(text),
  helpValue: 'TIME',
});

export const numberFlag = (options: {
  readonly description: string;
  readonly min: number;
  readonly max: number;
}) =>
  Flags.custom<number>({
    description: options.description,
    helpValue: 'N',
    parse: async (text) => parseWhole(text, options),
  });

export const levels = ['one', 'quorum', 'all'] as const;

export const consistencyFlag = Flags.option({
  char: 'c',
  options: levels,
  default: 'quorum' as const,
  description: 'consistency level',
});

export const ifVersionFlag = {
  'if-version': numberFlag({
    description: 'only if the key has this version (0: the key must not exist)',
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
  })(),
};

export const fenceFlag = {
  fence: Flags.custom<Fence>({
    description: 'a lock that you hold; fails once a later holder has used the key',
    helpValue: 'NAME:TOKEN',
    parse: async (text) => parseFence(text),
  })(),
};

/** Parses `NAME:TOKEN`. The name of a lock may itself contain colons. */
export function parseFence(text: string): Fence {
  const [, name = '', token = ''] = /^(.+):(\d+)$/s.exec(text) ?? [];
  if (name !== '' && Number(token) >= 1 && Number.isSafeInteger(Number(token)))
    return { name, token: Number(token) };
  throw usageError(
    `${JSON.stringify(text)} is not a fence`,
    advice`use NAME:TOKEN, as printed by ${dsys`lock`}, such as jobs:118`,
  );
}

export function parseTtl(text: string): number {
  return parseDurationUpTo(text, limits.ttlMsMax);
}

export function parseTtlOrKeep(text: string): number | 'keep' {
  return text.toLowerCase() === 'keep' ? 'keep' : parseTtl(text);
}

export function parseLease(text: string): number {
  return parseWhole(text, { min: 1, max: Number.MAX_SAFE_INTEGER });
}

export const boundFlags = {
  after: Flags.string({ description: 'only keys after this one', helpValue: 'KEY' }),
  before: Flags.string({ description: 'only keys before this one', helpValue: 'KEY' }),
};

/** The options of the library for the flags that select a range. */
export function rangeOf({
  prefix,
  after,
  before,
}: Partial<Record<'prefix' | 'after' | 'before', string | undefined>>) {
  return { ...(prefix && { prefix }), ...(after && { after }), ...(before && { before }) };
}

/** Parses --context as JSON. The client library validates its entries. */
export function parseContext(text: string): VersionVector {
  const context = jsonObjectIn(text);
  if (isObject(context)) return context as VersionVector;
  throw usageError(
    `--context must be a JSON object, not ${text}`,
    advice`copy it from the output of ${dsys`get KEY --json`}`,
  );
}

/** Flags of all commands that read or write data. */
export const dataFlags = (method: DataMethod) => ({
  ...clusterFlag,
  consistency: consistencyFlag({
    description: 'one, quorum or all; DSYS_CONSISTENCY changes the default',
    default: ({ flags }) => findDefaultLevel(method, flags),
    // Without this, the help would show the variable's value at the time of the build.
    defaultHelp: async () => 'quorum' as const,
  }),
  via: viaFlag,
  timeout: timeFlag({ description: 'how long to wait (default: 1s for reads, 2s for writes)' }),
});

/** The level is chosen during parsing, so that a command prints the level that it really uses. */
async function findDefaultLevel(
  method: DataMethod,
  flags: Readonly<Record<string, string>>,
): Promise<Consistency> {
  const { chooseLevel, readDefaultLevel } = await import(
    '../../database/client/default-consistency.ts'
  );
  const level = readDefaultLevel();
  if (level === 'quorum') return level;
  const { kindOf, openCluster } = await import('../../cluster/cluster.ts');
  // If the cluster cannot be opened, the command reports that itself.
  const kind = await openCluster(flags.name).then(kindOf, ignoreFailure);
  const { 'if-version': ifVersion, ttl: ttlMs, fence, hold, lease = hold } = flags;
  return chooseLevel(level, kind ?? 'raft', method, { ifVersion, ttlMs, lease, fence });
}

export const keyArgument = Args.string({
  name: 'KEY',
  required: true,
  ignoreStdin: true,
  description: 'at most 4 KiB of UTF-8',
});

export const targetArgument = Args.string({
  required: true,
  multiple: true,
  ignoreStdin: true,
  description: 'node2, 2, leader, followers, one, minority, majority, all, random',
});

export const targetFlags = {
  ...clusterFlag,
  seed: Flags.string({
    description: 'seed for random targets',
  }),
};

export function labelFlag(description: string) {
  return Flags.string({
    description,
    helpValue: 'NAME=VALUE',
    multiple: true,
    multipleNonGreedy: true,
  });
}

/** The --verbose flag of commands that give a verdict. */
export const verboseFlag = {
  verbose: Flags.boolean({ char: 'v', description: 'also count what the check left out' }),
};

/** In `-- $COMMAND` and `-- "$COMMAND"`, a variable that is not set leaves no program. */
export function refuseEmptyProgram(
  argv: readonly string[],
  words?: string | readonly string[],
): void {
  const at = argv.indexOf('--');
  if ((at < 0 || argv[at + 1]) && [words].flat()[0] !== '') return;
  throw usageError('the command after -- is empty', 'name a program, or leave out the --');
}
