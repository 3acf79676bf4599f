// `dsys replace NODE`: gives a node with a lost or damaged disk a new one.

import { openCluster } from '../src/cluster/cluster.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { targetFlags, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { selectionLine } from '../src/ui/terminal/status-view.ts';

const defaultTimeoutMs = 120_000;

export default class Replace extends DsysCommand<typeof Replace> {
  static override summary = 'give a dead node a new disk';
  static override group = 'grow';
  static override args = {
    node: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'node2, 2, or one of those that are down: one, random',
    }),
  };
  static override flags = {
    ...targetFlags,
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override completions = { node: 'nodes' } as const;
  static override examples = ['<%= config.bin %> replace node2'];

  async execute({ args, flags, output }: Input<typeof Replace>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { replaceNode } = await import('../src/cluster/membership/replace.ts');
    const timeoutMs = flags.timeout ?? defaultTimeoutMs;
    const replaced = await withProgress(output, timeoutMs, (limit, progress) =>
      replaceNode(cluster, { node: args.node, seed: flags.seed, limit }, progress),
    );
    const { node, pid, moved, durationMs, kept } = replaced;
    const { named, ...result } = replaced;
    return {
      json: { cluster: { name: cluster.paths.name }, ...result },
      text: () => [
        ...(named ? [] : [selectionLine([args.node], [node], result.seed)]),
        `${node} has a new disk (pid ${pid}): ${moved} replicas moved in ${formatDuration(durationMs)}`,
        kept === null
          ? 'its old directory had no data and was deleted'
          : `its old directory was moved to ${kept}`,
      ],
      names: [node],
    };
  }
}
