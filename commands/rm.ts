// `dsys rm NAME`: deletes a cluster and its data after a confirmation.

import { dsys } from '../src/foundation/errors.ts';
import { resolveCluster } from '../src/foundation/home/home.ts';
import { assertStopped, deleteCluster } from '../src/lab/cluster/lifecycle/down.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { confirmOrRefuse } from '../src/ui/terminal/prompts.ts';

export default class Rm extends DsysCommand<typeof Rm> {
  static override summary = 'delete a stopped cluster and its data';
  static override group = 'cluster';
  static override args = {
    name: Args.string({ required: true, ignoreStdin: true, description: 'the cluster' }),
  };
  static override flags = {
    yes: Flags.boolean({ char: 'y', description: 'do not ask' }),
  };
  static override completions = { name: 'clusters' } as const;
  static override examples = ['<%= config.bin %> rm lab'];

  async execute({ args, flags }: Input<typeof Rm>): Promise<CommandResult> {
    const paths = await resolveCluster(args.name);
    const { name, root } = paths;
    assertStopped(paths);
    const question = `delete cluster ${name} and all its data (${root})?`;
    if (!flags.yes) await confirmOrRefuse(question, dsys`rm ${name} --yes`);
    deleteCluster(paths);
    return {
      json: { cluster: { name }, removed: true },
      text: () => [`deleted ${name}`],
      names: [name],
    };
  }
}
