// `dsys isolate NODE…`: separates nodes from all other nodes.

import { faultFlags, nodesArgument, runFault } from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Isolate extends DsysCommand<typeof Isolate> {
  static override summary = 'cut nodes off from all other nodes';
  static override group = 'break';
  static override args = { node: nodesArgument };
  static override flags = {
    ...faultFlags,
    reset: Flags.boolean({
      default: false,
      description: 'break the connections, so that nodes notice at once',
    }),
  };
  static override examples = ['<%= config.bin %> isolate leader --duration 10s'];

  async execute({ args, flags }: Input<typeof Isolate>): Promise<CommandResult> {
    return runFault({
      flags,
      words: [[args.node].flat().join(',')],
      effects: ({ sets }) =>
        sets.flat().map((node) => ({ kind: 'isolate', node, breaks: flags.reset })),
    });
  }
}
