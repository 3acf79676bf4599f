// `dsys use NAME`: selects the default cluster.

import { openCluster } from '../src/cluster/cluster.ts';
import { selectedCluster, useCluster } from '../src/foundation/home/home.ts';
import { overrideLines } from '../src/ui/cli/cluster/selection.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Use extends DsysCommand<typeof Use> {
  static override summary = 'set the default cluster';
  static override group = 'cluster';
  static override args = {
    name: Args.string({ required: true, ignoreStdin: true, description: 'the cluster' }),
  };
  static override completions = { name: 'clusters' } as const;
  static override examples = ['<%= config.bin %> use lab'];

  async execute({ args }: Input<typeof Use>): Promise<CommandResult> {
    const { name } = (await openCluster(args.name)).paths;
    useCluster(name);
    const note = await overrideLines(name);
    return {
      json: { cluster: { name }, selected: await selectedCluster() },
      text: () => [
        note.length === 0 ? `using cluster ${name}` : `the default cluster is now ${name}`,
        ...note,
      ],
      names: [name],
    };
  }
}
