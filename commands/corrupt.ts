// `dsys corrupt NODE…`: makes a node lie to clients or to other nodes.

import { openCluster } from '../src/cluster/cluster.ts';
import { corruptionWarning, describeCorruption } from '../src/cluster/faults/fault-effects.ts';
import { corruptions } from '../src/foundation/faults/fault.ts';
import { faultFlags, nodesArgument, runFault } from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Corrupt extends DsysCommand<typeof Corrupt> {
  static override summary = 'make a node send false messages (a Byzantine fault)';
  static override group = 'break';
  static override args = { node: nodesArgument };
  static override flags = {
    ...faultFlags,
    how: Flags.option({
      options: corruptions,
      default: 'wrong-value' as const,
      description: 'what it does wrong',
    })(),
  };
  static override examples = [
    '<%= config.bin %> corrupt leader',
    '<%= config.bin %> corrupt node2 --how equivocate --duration 10s',
  ];

  async execute({ args, flags, output }: Input<typeof Corrupt>): Promise<CommandResult> {
    const shown = await runFault({
      flags,
      words: [[args.node].flat().join(',')],
      effects: ({ sets }) => sets.flat().map((node) => ({ kind: 'corrupt', node, how: flags.how })),
      notes: (effects, cluster) =>
        effects.flatMap((effect) =>
          effect.kind === 'corrupt' ? [describeCorruption(effect, cluster)] : [],
        ),
    });
    const warning = corruptionWarning(await openCluster(flags.name));
    if (warning !== null) output.note(`warning: ${warning}`);
    return shown;
  }
}
