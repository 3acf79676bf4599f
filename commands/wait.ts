// `dsys wait --for GOAL`: waits for a condition; fails on timeout.

import { openCluster } from '../src/cluster/cluster.ts';
import { count } from '../src/foundation/phrases.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultTimeoutMs = 10_000;

export default class Wait extends DsysCommand<typeof Wait> {
  static override summary = 'wait for a condition';
  static override group = 'look';
  static override flags = {
    ...clusterFlag,
    for: Flags.option({ options: ['leader', 'all-up', 'converged'] as const })({
      required: true,
      description:
        'leader: every partition has one; converged: the replicas on running nodes are equal',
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
    const { for: goal, timeout = defaultTimeoutMs } = flags;
    const { elapsedMs, leftOut } = await waitForGoal(cluster, goal, timeout, { mayLeaveOut: true });
    const omissions = [
      ...(leftOut?.nodes ?? []).map(({ name, state }) => `${name} (${state})`),
      ...(leftOut?.moves ? [`the blocked moves of ${count(leftOut.moves, 'group')}`] : []),
    ];
    const except = leftOut === null ? '' : `; left out: ${omissions.join(', ')}`;
    return {
      json: { for: goal, reached: true, elapsedMs: Math.round(elapsedMs), leftOut },
      text: () => [`${goal} after ${formatDuration(elapsedMs)}${except}`],
      names: [],
    };
  }
}
