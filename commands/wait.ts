// `dsys wait --for GOAL`: waits for a condition; fails on timeout.

import { openCluster } from '../src/harness/cluster/cluster.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { durationText } from '../src/ui/terminal/text.ts';

const defaultTimeoutMs = 10_000;

export default class Wait extends DsysCommand<typeof Wait> {
  static override summary = 'wait for a condition';
  static override group = 'look';
  static override flags = {
    ...clusterFlag,
    for: Flags.option({ options: ['leader', 'all-up', 'converged'] as const })({
      required: true,
      description: 'leader: every partition has one; converged: all replicas are equal',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 10s)' }),
  };
  static override examples = [
    '<%= config.bin %> wait --for leader',
    '<%= config.bin %> wait --for converged --timeout 1m',
  ];

  async execute({ flags }: Input<typeof Wait>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { waitForGoal } = await import('../src/harness/inspection/goals.ts');
    const elapsedMs = await waitForGoal(cluster, flags.for, flags.timeout ?? defaultTimeoutMs);
    return {
      json: { for: flags.for, reached: true, elapsedMs: Math.round(elapsedMs) },
      text: () => [`${flags.for} after ${durationText(elapsedMs)}`],
      names: [],
    };
  }
}
