// `dsys join [NAME]`: adds a node and moves its share of the data to it.

import { openCluster } from '../src/cluster/cluster.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag, zoneOfLabel } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { durationText } from '../src/ui/terminal/text.ts';

const defaultTimeoutMs = 120_000;

export default class Join extends DsysCommand<typeof Join> {
  static override summary = 'add a node';
  static override group = 'grow';
  static override args = {
    name: Args.string({ ignoreStdin: true, description: 'default: the next free nodeN' }),
  };
  static override flags = {
    ...clusterFlag,
    label: Flags.string({
      description: 'zone of the node; copies are spread over zones',
      helpValue: 'zone=ZONE',
      parse: async (text) => zoneOfLabel(text),
    }),
    wait: Flags.option({ options: ['ready', 'none'] as const })({
      default: 'ready' as const,
      description: 'ready: return once the node has all its replicas',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override examples = [
    '<%= config.bin %> join',
    '<%= config.bin %> join node4 --label zone=b',
  ];

  async execute({ args, flags, output }: Input<typeof Join>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { joinNode } = await import('../src/cluster/membership/join.ts');
    const { forgetOldRemovals } = await import('../src/cluster/membership/leave.ts');
    const { label: zone = '', wait, timeout = defaultTimeoutMs } = flags;
    const joined = await withProgress(output, timeout, async (limit, progress) => {
      const name = args.name ?? null;
      const result = await joinNode(cluster, { name, zone, wait, limit }, progress);
      await forgetOldRemovals(cluster, progress.warn);
      return result;
    });
    const { node, moved, durationMs, kept } = joined;
    const shares = flags.wait === 'none' ? 'its replicas are moving' : `${moved} replicas moved`;
    return {
      json: { cluster: { name: cluster.paths.name }, ...joined },
      text: () => [
        `${node} joined: ${shares} in ${durationText(durationMs)}`,
        ...(kept === null ? [] : [`an old directory with this name was moved to ${kept}`]),
      ],
      names: [node],
    };
  }
}
