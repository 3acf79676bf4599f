// `dsys leave NODE`: removes a node after moving its data.

import { openCluster } from '../src/cluster/cluster.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { targetFlags, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { selectionLine } from '../src/ui/terminal/status-view.ts';

const defaultTimeoutMs = 120_000;

export default class Leave extends DsysCommand<typeof Leave> {
  static override summary = 'remove a node after moving its data';
  static override group = 'grow';
  static override args = {
    node: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'node2, 2, leader, one, random',
    }),
  };
  static override flags = {
    ...targetFlags,
    force: Flags.boolean({
      description: 'even if it is down, or too few copies remain; keeps its directory',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override examples = ['<%= config.bin %> leave node4', '<%= config.bin %> leave leader'];

  async execute({ args, flags, output }: Input<typeof Leave>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { leaveCluster } = await import('../src/cluster/membership/leave.ts');
    const { force = false } = flags;
    const left = await withProgress(output, flags.timeout ?? defaultTimeoutMs, (limit, progress) =>
      leaveCluster(cluster, { node: args.node, seed: flags.seed, force, limit }, progress),
    );
    const { node, moved, durationMs, kept } = left;
    const { named, ...result } = left;
    const deleted = 'its directory was deleted, because all data is on other nodes';
    const movedAway = `its directory was moved to ${kept}`;
    return {
      json: { cluster: { name: cluster.paths.name }, ...result },
      text: () => [
        ...(named ? [] : [selectionLine([args.node], [node], result.seed)]),
        `removed ${node}: ${moved} groups moved in ${formatDuration(durationMs)}`,
        kept === null ? deleted : movedAway,
      ],
      names: [node],
    };
  }
}
