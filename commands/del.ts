// `dsys del KEY`: deletes a key; succeeds even if the key does not exist. With a range, it deletes many.

import { kindOf } from '../src/cluster/cluster.ts';
import { deleteKeys } from '../src/cluster/data/delete-keys.ts';
import { looksLikePattern, notAPattern } from '../src/cluster/data/wildcards.ts';
import { advice, dsys, usageError } from '../src/foundation/errors.ts';
import { count } from '../src/foundation/phrases.ts';
import { openForWriting } from '../src/ui/cli/cluster/attached.ts';
import { deleteKey, runOperation } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import {
  boundFlags,
  dataFlags,
  fenceFlag,
  ifVersionFlag,
  rangeOf,
  yesFlag,
} from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { confirmOrRefuse } from '../src/ui/terminal/prompts.ts';
import { printable } from '../src/ui/terminal/text.ts';

export default class Del extends DsysCommand<typeof Del> {
  static override summary = 'delete a key, or a range of keys';
  static override group = 'data';
  static override args = {
    key: Args.string({ name: 'KEY', ignoreStdin: true, description: 'at most 4 KiB of UTF-8' }),
  };
  static override flags = {
    ...dataFlags('del'),
    ...ifVersionFlag,
    ...fenceFlag,
    prefix: Flags.string({
      char: 'p',
      description: 'delete all keys with this prefix; not atomic',
      helpValue: 'P',
      exclusive: ['if-version'],
    }),
    ...boundFlags,
    yes: yesFlag('for a range: do not ask on an attached cluster'),
  };
  static override examples = [
    '<%= config.bin %> del user:1001',
    '<%= config.bin %> del --prefix user:',
  ];

  async execute(input: Input<typeof Del>): Promise<CommandResult> {
    const { args, flags, output, served } = input;
    const { key } = args;
    const isRange = Object.keys(rangeOf(flags)).length > 0;
    if (key !== undefined && !isRange)
      return deleteKey({ key, flags, output, cluster: served?.cluster });
    if (key === undefined && isRange && flags['if-version'] === undefined) return deleteMany(input);
    throw usageError(
      'del needs either KEY, or a range without --if-version',
      advice`use ${dsys`del KEY`} or ${dsys`del --prefix PREFIX`}`,
    );
  }
}

async function deleteMany({ flags, output }: Input<typeof Del>): Promise<CommandResult> {
  const cluster = await openForWriting(flags.name, output);
  const { name } = cluster.paths;
  const range = rangeOf(flags);
  const { prefix = '' } = range;
  const given = Object.entries(range);
  const which = given
    .map(([flag, key]) => `${flag === 'prefix' ? 'with the prefix' : flag} ${printable(key)}`)
    .join(', ');
  if (kindOf(cluster) === 'attached' && !flags.yes)
    await confirmOrRefuse(
      `delete all keys ${which} from cluster ${name}?`,
      dsys`del --name ${name} ${given.flatMap(([flag, key]) => [`--${flag}`, key])} --yes`,
    );
  const progress = await output.phases();
  const { result: keys, durationMs } = await runOperation(
    flags,
    (db, options) =>
      interruptible((signal) => deleteKeys(db, { ...options, ...range, signal }, progress)),
    cluster,
  ).finally(() => progress.stop());
  if (keys === 0 && looksLikePattern(prefix)) throw notAPattern(prefix, 'prefix');
  return {
    json: { outcome: 'ok', prefix, ...range, keys, consistency: flags.consistency, durationMs },
    text: () => [`deleted ${count(keys, 'key')} ${which}`],
    names: [],
  };
}
