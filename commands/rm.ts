// `dsys rm NAME`: deletes a cluster and its data, or recorded runs, after a confirmation.

import { allClusters, kindOf } from '../src/cluster/cluster.ts';
import { assertStopped, deleteCluster } from '../src/cluster/lifecycle/down.ts';
import { advice, dsys, usageError } from '../src/foundation/errors.ts';
import { resolveCluster } from '../src/foundation/home/home.ts';
import { millisecondsIn } from '../src/foundation/units.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { yesFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { confirmOrRefuse } from '../src/ui/terminal/prompts.ts';

export default class Rm extends DsysCommand<typeof Rm> {
  static override summary = 'delete a stopped cluster and its data, or recorded runs';
  static override group = 'cluster';
  static override args = {
    name: Args.string({
      ignoreStdin: true,
      description: 'the cluster; with --runs also a run (default: all runs)',
    }),
  };
  static override flags = {
    runs: Flags.boolean({ description: 'delete only recorded runs, except those that still run' }),
    'older-than': Flags.custom({
      description: 'only runs that are older, such as 12h or 7d',
      helpValue: 'AGE',
      parse: async (text) => ageOf(text),
    })({ dependsOn: ['runs'] }),
    yes: yesFlag('do not ask'),
  };
  static override completions = { name: 'clusters' } as const;
  static override examples = [
    '<%= config.bin %> rm lab',
    '<%= config.bin %> rm --runs --older-than 7d',
  ];

  async execute({ args, flags, output }: Input<typeof Rm>): Promise<CommandResult> {
    if (flags.runs) {
      const { removeRuns } = await import('../src/ui/cli/runs/stored-runs.ts');
      const { 'older-than': olderThan, yes } = flags;
      return removeRuns({ name: args.name, olderThan, yes }, output);
    }
    if (args.name === undefined)
      throw usageError('missing argument: NAME', advice`${dsys`ls`} shows the clusters`);
    return removeCluster(args.name, flags.yes);
  }
}

async function removeCluster(word: string, isConfirmed: boolean): Promise<CommandResult> {
  const paths = await resolveCluster(word);
  const { name, root } = paths;
  assertStopped(paths);
  // A cluster with a damaged cluster.json is not in this list, and can still be deleted.
  const isAttached = allClusters().some(
    (each) => each.paths.name === name && kindOf(each) === 'attached',
  );
  const question = isAttached
    ? `detach ${name}? Its etcd servers keep their data.`
    : `delete cluster ${name} and all its data (${root})?`;
  if (!isConfirmed) await confirmOrRefuse(question, dsys`rm ${name} --yes`);
  await deleteCluster(paths);
  return {
    json: { cluster: { name }, removed: true },
    text: () => [
      isAttached ? `detached ${name}; its etcd servers keep their data` : `deleted ${name}`,
    ],
    names: [name],
  };
}

/**
 * Parses an age, which must have a unit. A bare number would mean seconds, and delete far more than a user
 * who means days expects.
 */
function ageOf(text: string): { readonly text: string; readonly ms: number } {
  const ms = millisecondsIn(text);
  if (ms > 0 && /[a-z]/.test(text)) return { text, ms };
  throw usageError(
    `${JSON.stringify(text)} is not a valid age`,
    'use a number with a unit, such as 30m, 12h or 7d',
  );
}
