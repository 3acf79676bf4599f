// `dsys rolling-restart`: restarts all nodes, one at a time, while the cluster stays available.

import { openCluster } from '../src/cluster/cluster.ts';
import { advice, DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { count } from '../src/foundation/phrases.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag, timeFlag, yesFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { askYes, canAsk } from '../src/ui/terminal/prompts.ts';

const defaultTimeoutMs = 60_000;

export default class RollingRestart extends DsysCommand<typeof RollingRestart> {
  static override summary = 'restart all nodes, one at a time';
  static override group = 'grow';
  static override flags = {
    ...clusterFlag,
    canary: numberFlag({
      description: 'restart N nodes first, then ask before continuing',
      min: 0,
      max: 1000,
    })({ default: 0 }),
    'wait-healthy': Flags.boolean({
      description: 'wait for the cluster to be healthy before each node instead of failing',
    }),
    yes: yesFlag('do not ask before continuing'),
    timeout: timeFlag({ description: 'limit for each node (default 1m)' }),
  };
  static override examples = ['<%= config.bin %> rolling-restart --canary 1'];

  async execute({ flags, output }: Input<typeof RollingRestart>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { canary, 'wait-healthy': waitHealthy = false, yes = false } = flags;
    const confirm = canaryQuestion(canary, yes);
    const { restartRolling } = await import('../src/cluster/lifecycle/rolling-restart.ts');
    const startedAt = performance.now();
    const nodes = await withProgress(output, flags.timeout ?? defaultTimeoutMs, (limit, progress) =>
      restartRolling(cluster, { canary, waitHealthy, limit, confirm }, progress),
    );
    const durationMs = Math.round(performance.now() - startedAt);
    return {
      json: { cluster: { name: cluster.paths.name }, nodes, durationMs },
      text: () => [`restarted ${count(nodes.length, 'node')} in ${formatDuration(durationMs)}`],
      names: nodes.map(({ node }) => node),
    };
  }
}

/**
 * Asks whether to continue after the first nodes. Fails before anything is restarted if stdin is
 * not a terminal.
 */
function canaryQuestion(canary: number, yes: boolean): (done: readonly string[]) => Promise<void> {
  if (canary === 0 || yes) return async () => {};
  if (!canAsk()) {
    throw usageError(
      'cannot ask whether to continue after the first nodes: this is not a terminal',
      advice`confirm in the command: ${dsys`rolling-restart --canary ${canary} --yes`}`,
    );
  }
  return async (done) => {
    if (
      await askYes(
        `${done.join(', ')} restarted, and the cluster is healthy. Restart the other nodes?`,
      )
    )
      return;
    throw new DsysError({ code: 'declined', message: 'the other nodes were not restarted' });
  };
}
