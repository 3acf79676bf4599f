// `dsys down [NODE…]`: stops nodes and keeps their data. Active faults remain, so it names them.

import { unmatchedRules } from '../src/harness/cluster/faults/faults.ts';
import { faultNotice } from '../src/ui/cli/cluster/active-faults.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultTimeoutMs = 10_000;

const leftAlone = 'is an upstream, which dsys does not stop';

export default class Down extends DsysCommand<typeof Down> {
  static override summary = 'stop a cluster and keep its data';
  static override group = 'cluster';
  static override args = {
    node: Args.string({ multiple: true, ignoreStdin: true, description: 'only these nodes' }),
  };
  static override flags = {
    ...clusterFlag,
    timeout: timeFlag({ description: 'how long to wait (default 10s)' }),
  };
  static override completions = { node: 'nodes' } as const;
  static override examples = ['<%= config.bin %> down'];

  async execute({ args, flags, output }: Input<typeof Down>): Promise<CommandResult> {
    const { openStoppable, stopNodes } = await import('../src/harness/cluster/lifecycle/down.ts');
    const cluster = await openStoppable(flags.name);
    const { damage, upstreams } = cluster;
    if (damage !== null)
      output.note(`cluster.json cannot be used, so nodes are found by their processes: ${damage}`);
    const words = args.node === undefined ? [] : [args.node].flat();
    const result = await stopNodes(cluster, words, flags.timeout ?? defaultTimeoutMs);
    if (words.length === 0)
      for (const warning of unmatchedRules(cluster)) output.note(`warning: ${warning}`);
    const { stopped, already } = result;
    const { faults, lines } = faultNotice(cluster);
    return {
      json: { cluster: { name: cluster.paths.name }, ...result, damage, faults },
      text: () => [
        ...stopped.map((node) => `stopped ${node}`),
        ...already.map(
          (node) => `${node} ${upstreams.includes(node) ? leftAlone : 'was not running'}`,
        ),
        ...lines,
      ],
      names: stopped,
    };
  }
}
