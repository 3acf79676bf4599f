// `dsys status [NODE]`: queries every node and shows its state.

import { kindOf, openCluster } from '../src/cluster/cluster.ts';
import { can } from '../src/database/client/capabilities.ts';
import { presentStatus, views, watchStatus } from '../src/ui/cli/cluster/status.ts';
import { showTop } from '../src/ui/cli/cluster/top.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Status extends DsysCommand<typeof Status> {
  static override summary = 'show the state of every node';
  static override description =
    'Three views fit one screen each: cluster (members and health), consensus (leaders, terms, commit ' +
    'indexes and lag) and data (keys, bytes, replication and conflicts).';
  static override group = 'look';
  static override args = {
    node: Args.string({ ignoreStdin: true, description: 'only this node' }),
  };
  static override flags = {
    ...clusterFlag,
    watch: Flags.boolean({ char: 'w', description: 'refresh until Ctrl-C' }),
    view: Flags.option({ options: views })({
      default: 'nodes' as const,
      description: 'view to show',
    }),
    verbose: Flags.boolean({ char: 'v', description: 'add the raft and links views' }),
    'exit-code': Flags.boolean({
      description: 'exit with 1 unless the cluster is healthy',
      exclusive: ['watch'],
    }),
  };
  static override completions = { node: 'nodes' } as const;
  static override examples = [
    '<%= config.bin %> status',
    '<%= config.bin %> status --view consensus',
    '<%= config.bin %> status --watch',
  ];

  async execute({ args, flags, output }: Input<typeof Status>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { node } = args;
    const { view, verbose, 'exit-code': exitCode } = flags;
    const isTop =
      can(kindOf(cluster), 'store') &&
      flags.watch &&
      view === 'nodes' &&
      node === undefined &&
      !verbose;
    if (isTop && process.stdout.isTTY && !output.json) return showTop(cluster, output);
    if (flags.watch) return watchStatus(cluster, { node, view, verbose, output });
    return presentStatus(cluster, { node, view, verbose, exitCode });
  }
}
