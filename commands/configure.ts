// `dsys configure`: shows or changes the settings of a running cluster.

import { openCluster } from '../src/cluster/cluster.ts';
import { leaderChoices, ranges } from '../src/foundation/home/settings.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultTimeoutMs = 120_000;

export default class Configure extends DsysCommand<typeof Configure> {
  static override summary = 'show or change the settings of a running cluster';
  static override group = 'grow';
  static override flags = {
    ...clusterFlag,
    replication: numberFlag({ description: 'copies of each partition', ...ranges.replication })(),
    'dead-node-timeout': timeFlag({
      description: 'treat a node as lost after this long',
    }),
    leaders: Flags.option({ options: leaderChoices })({
      description: 'together: as few nodes as possible lead; spread: all nodes do',
    }),
    wait: Flags.option({ options: ['ready', 'none'] as const })({
      default: 'ready' as const,
      description: 'ready: return once every copy and leader is in place',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override examples = [
    '<%= config.bin %> configure',
    '<%= config.bin %> configure --replication 5',
    '<%= config.bin %> configure --leaders spread',
  ];

  async execute({ flags, output }: Input<typeof Configure>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { configureCluster } = await import('../src/cluster/membership/configure.ts');
    const { replication, 'dead-node-timeout': deadNodeTimeoutMs, leaders, wait } = flags;
    const timeoutMs = flags.timeout ?? defaultTimeoutMs;
    const result = await withProgress(output, timeoutMs, (limit, progress) =>
      configureCluster(cluster, { replication, deadNodeTimeoutMs, leaders, wait, limit }, progress),
    );
    const { after } = result;
    return {
      json: { cluster: { name: cluster.paths.name }, ...result },
      text: () => [
        `replication ${after.replicationFactor}`,
        `partitions ${after.partitions}`,
        `dead-node-timeout ${formatDuration(after.deadNodeTimeoutMs)}`,
        `leaders ${after.leaders}`,
      ],
      names: [cluster.paths.name],
    };
  }
}
