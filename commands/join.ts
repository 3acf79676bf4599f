// `dsys join [NAME]`: adds a node and moves its share of the data to it.

import { openCluster } from '../src/cluster/cluster.ts';
import { checkLabels, splitLabels } from '../src/foundation/home/labels.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, labelFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultTimeoutMs = 120_000;

export default class Join extends DsysCommand<typeof Join> {
  static override summary = 'add a node';
  static override group = 'grow';
  static override args = {
    name: Args.string({ ignoreStdin: true, description: 'default: the next free nodeN' }),
  };
  static override flags = {
    ...clusterFlag,
    label: labelFlag('label of the node; copies are spread over the values of zone'),
    wait: Flags.option({ options: ['ready', 'none'] as const })({
      default: 'ready' as const,
      description: 'ready: return once the node has all its replicas',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override examples = [
    '<%= config.bin %> join',
    '<%= config.bin %> join node4 --label zone=b --label role=worker',
  ];

  async execute({ args, flags, output }: Input<typeof Join>): Promise<CommandResult> {
    const labels = checkLabels(splitLabels(flags.label ?? []));
    const cluster = await openCluster(flags.name);
    const { joinNode } = await import('../src/cluster/membership/join.ts');
    const { forgetOldRemovals } = await import('../src/cluster/membership/leave.ts');
    const { wait, timeout = defaultTimeoutMs } = flags;
    const joined = await withProgress(output, timeout, async (limit, progress) => {
      const name = args.name ?? null;
      const result = await joinNode(cluster, { name, labels, wait, limit }, progress);
      await forgetOldRemovals(cluster, progress.warn);
      return result;
    });
    const { node, moved, durationMs, kept } = joined;
    const shares = flags.wait === 'none' ? 'its replicas are moving' : `${moved} replicas moved`;
    return {
      json: { cluster: { name: cluster.paths.name }, ...joined },
      text: () => [
        `${node} joined: ${shares} in ${formatDuration(durationMs)}`,
        ...(kept === null ? [] : [`an old directory with this name was moved to ${kept}`]),
      ],
      names: [node],
    };
  }
}
