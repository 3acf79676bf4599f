// `dsys disk slow|full NODE…`: makes the disk of a node slow or full.

import { faultFlags, nodesArgument, runFault, withDelay } from '../src/ui/cli/cluster/fault.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Disk extends DsysCommand<typeof Disk> {
  static override summary = 'make the disk of a node slow or full';
  static override group = 'break';
  static override args = {
    how: Args.string({
      name: 'HOW',
      required: true,
      ignoreStdin: true,
      options: ['slow', 'full'],
      description: 'slow: delay every write. full: refuse them, which stops the node',
    }),
    node: nodesArgument,
  };
  static override flags = faultFlags;
  static override examples = [
    '<%= config.bin %> disk slow node2 50ms',
    '<%= config.bin %> disk full node2',
  ];

  async execute({ args, flags }: Input<typeof Disk>): Promise<CommandResult> {
    const { words, delayMs } = withDelay([args.node].flat());
    return runFault({
      flags,
      words: [words.join(',')],
      effects: ({ sets }) =>
        sets
          .flat()
          .map((node) =>
            args.how === 'full'
              ? { kind: 'disk-full', node }
              : { kind: 'disk-slow', node, delayMs },
          ),
    });
  }
}
