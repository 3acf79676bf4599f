// `dsys leave NODE…`: removes nodes after moving their data.

import { openCluster } from '../src/cluster/cluster.ts';
import type { LeaveResult } from '../src/cluster/membership/leave.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { targetFlags, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { selectionLine } from '../src/ui/terminal/status-view.ts';

const defaultTimeoutMs = 120_000;

export default class Leave extends DsysCommand<typeof Leave> {
  static override summary = 'remove nodes after moving their data';
  static override group = 'grow';
  static override args = {
    node: Args.string({
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: 'node2, 2, node4,node5, zone=eu, leader, one, random',
    }),
  };
  static override flags = {
    ...targetFlags,
    force: Flags.boolean({
      description: 'even if it is down, or too few copies remain; keeps its directory',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override examples = [
    '<%= config.bin %> leave node4',
    '<%= config.bin %> leave node4,node5',
    '<%= config.bin %> leave leader',
  ];

  async execute({ args, flags, output }: Input<typeof Leave>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { leaveCluster } = await import('../src/cluster/membership/leave.ts');
    const { force = false } = flags;
    const words = [args.node].flat();
    const left = await withProgress(output, flags.timeout ?? defaultTimeoutMs, (limit, progress) =>
      leaveCluster(cluster, { words, seed: flags.seed, force, limit }, progress),
    );
    return present(cluster.paths.name, words, left);
  }
}

function present(name: string, words: readonly string[], left: LeaveResult): CommandResult {
  const { named, ...result } = left;
  const { nodes, moved, durationMs } = left;
  const names = nodes.map(({ node }) => node);
  const kept = nodes.flatMap((each) => each.kept ?? []);
  const isOne = names.length === 1;
  const deleted = `${isOne ? 'its directory was' : 'their directories were'} deleted`;
  return {
    json: { cluster: { name }, ...result },
    text: () => [
      ...(named ? [] : [selectionLine(words, names, result.seed)]),
      `removed ${names.join(', ')}: ${moved} groups moved in ${formatDuration(durationMs)}`,
      ...(kept.length === 0 ? [`${deleted}, because all data is on other nodes`] : []),
      ...kept.map((path) => `${isOne ? 'its' : 'a'} directory was moved to ${path}`),
    ],
    names,
  };
}
