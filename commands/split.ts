// `dsys split GROUP…`: separates groups of nodes. A new split replaces the old one.

import type { Cluster } from '../src/cluster/cluster.ts';
import { partitionOf, shapedSplit, shapeNamed } from '../src/cluster/faults/target.ts';
import type { LiveEffect } from '../src/foundation/faults/kinds.ts';
import { faultFlags, runFault } from '../src/ui/cli/cluster/fault.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Split extends DsysCommand<typeof Split> {
  static override summary = 'split the network between nodes; clients still reach them all';
  static override group = 'break';
  static override args = {
    group: Args.string({
      name: 'GROUP',
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: 'nodes such as node1,node2, leader, majority or random; or ring, or bridge',
    }),
  };
  static override flags = {
    ...faultFlags,
    'one-way': Flags.boolean({
      default: false,
      description: 'lose only what the first group sends',
    }),
    reset: Flags.boolean({
      default: false,
      description: 'break the connections, so that nodes notice at once',
    }),
  };
  static override completions = { group: 'targets' } as const;
  static override examples = [
    '<%= config.bin %> split node1',
    '<%= config.bin %> split node1,node2 node3 --duration 10s',
    '<%= config.bin %> split leader --one-way',
    '<%= config.bin %> split bridge',
  ];

  async execute({ args, flags }: Input<typeof Split>): Promise<CommandResult> {
    const words = [args.group].flat();
    const shape = shapeNamed(words);
    const how = { oneWay: flags['one-way'], breaks: flags.reset };
    return runFault({
      flags,
      words: shape === undefined ? words : [],
      effects: ({ sets }, cluster) => [
        shape === undefined
          ? partitionOf(sets, { nodes: cluster.nodes, ...how })
          : shapedSplit(shape, cluster, how),
      ],
      notes: describeSides,
    });
  }
}

async function describeSides(
  [effect]: readonly LiveEffect[],
  cluster: Cluster,
): Promise<readonly string[]> {
  if (effect?.kind !== 'partition') return [];
  if (effect.oneWay)
    return [`${effect.groups[0]?.join(' ')}: receives from all nodes, but reaches only its group`];
  const { readStatus } = await import('../src/harness/inspection/status.ts');
  const { splitLines } = await import('../src/ui/terminal/split-view.ts');
  const report = await readStatus(cluster);
  const others = report.faults.filter(({ kind }) => kind !== 'partition');
  return splitLines(effect, {
    report,
    services: cluster.file.servers?.services ?? [],
    otherFaults: others.map(({ id }) => id),
  });
}
