// `dsys skew NODE TIME`: shifts the clock of a node.

import { faultFlags, nodesArgument, runFault, withDelay } from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Skew extends DsysCommand<typeof Skew> {
  static override summary = 'set the clock of a node forward or back';
  static override group = 'break';
  static override args = { node: nodesArgument };
  static override flags = {
    ...faultFlags,
    behind: Flags.boolean({ default: false, description: 'set it back instead of forward' }),
  };
  static override examples = [
    '<%= config.bin %> skew node1 200ms',
    '<%= config.bin %> skew leader 1m --behind',
  ];

  async execute({ args, flags }: Input<typeof Skew>): Promise<CommandResult> {
    const { words, delayMs } = withDelay([args.node].flat());
    const ms = flags.behind ? -delayMs : delayMs;
    return runFault({
      flags,
      words: [words.join(',')],
      effects: ({ sets }) => sets.flat().map((node) => ({ kind: 'skew', node, ms })),
    });
  }
}
