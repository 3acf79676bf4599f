// `dsys join [NAME…]`: adds nodes and moves their share of the data to them.

import { openCluster } from '../src/cluster/cluster.ts';
import type { JoinResult } from '../src/cluster/membership/join.ts';
import { usageError } from '../src/foundation/errors.ts';
import { checkLabels, splitLabels } from '../src/foundation/home/labels.ts';
import { ranges } from '../src/foundation/home/settings.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, labelFlag, numberFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultTimeoutMs = 120_000;

export default class Join extends DsysCommand<typeof Join> {
  static override summary = 'add nodes, and move data to them';
  static override group = 'grow';
  static override args = {
    name: Args.string({
      multiple: true,
      ignoreStdin: true,
      description: 'default: the next free nodeN',
    }),
  };
  static override flags = {
    ...clusterFlag,
    count: numberFlag({ description: 'add this many nodes in one change', ...ranges.nodes })(),
    label: labelFlag('label of the nodes; without zone, each joins the smallest zone'),
    wait: Flags.option({ options: ['ready', 'none'] as const })({
      default: 'ready' as const,
      description: 'ready: return once the nodes have all their replicas',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 2m)' }),
  };
  static override examples = [
    '<%= config.bin %> join',
    '<%= config.bin %> join --count 6',
    '<%= config.bin %> join node4 --label zone=b --label role=worker',
  ];

  async execute({ args, flags, output }: Input<typeof Join>): Promise<CommandResult> {
    const labels = checkLabels(splitLabels(flags.label ?? []));
    const names = parseNames([args.name ?? []].flat(), flags.count);
    const cluster = await openCluster(flags.name);
    const { joinNodes } = await import('../src/cluster/membership/join.ts');
    const { forgetOldRemovals } = await import('../src/cluster/membership/removed-nodes.ts');
    const { count, wait, timeout = defaultTimeoutMs } = flags;
    const joined = await withProgress(output, timeout, async (limit, progress) => {
      const result = await joinNodes(cluster, { names, count, labels, wait, limit }, progress);
      await forgetOldRemovals(cluster, progress.warn);
      return result;
    });
    return present(cluster.paths.name, joined, wait);
  }
}

function parseNames(words: readonly string[], count: number | undefined): readonly string[] {
  const names = words.flatMap((word) => word.split(','));
  // `join node 4` would add a node with the name "node", and node4.
  if (names.length > 1 && names.includes('node'))
    throw usageError(
      `"${words.join(' ')}" would add ${names.length} nodes`,
      'write a name as one word: node4',
    );
  if (names.length === 0 || count === undefined || count === names.length) return names;
  throw usageError(
    `--count is ${count}, but the names are ${names.join(', ')}`,
    'leave out one of the two',
  );
}

function present(name: string, joined: JoinResult, wait: 'ready' | 'none'): CommandResult {
  const { nodes, moved, durationMs } = joined;
  const added = nodes.map(({ node }) => node);
  const shares = wait === 'none' ? 'replicas are moving' : `${moved} replicas moved`;
  return {
    json: { cluster: { name }, ...joined },
    text: () => [
      `${added.join(', ')} joined: ${shares} in ${formatDuration(durationMs)}`,
      ...nodes.flatMap(({ kept }) =>
        kept === null ? [] : `an old directory with this name was moved to ${kept}`,
      ),
    ],
    names: added,
  };
}
