// `dsys kill TARGET…`: kills processes and returns when they are gone.

import { signalNames } from '../src/cluster/processes/node-process.ts';
import { runAction } from '../src/ui/cli/cluster/node-action.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { targetArgument, targetFlags } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Kill extends DsysCommand<typeof Kill> {
  static override summary = 'kill nodes (SIGKILL)';
  static override group = 'break';
  static override args = { target: targetArgument };
  static override flags = {
    ...targetFlags,
    signal: Flags.option({ options: signalNames, helpValue: 'SIGNAL' })({
      default: 'SIGKILL',
      description: 'signal to send',
    }),
    'lose-unsynced': Flags.boolean({
      default: false,
      description: 'like a power failure: also lose what is not synced to the disk',
    }),
  };
  static override examples = [
    '<%= config.bin %> kill leader',
    '<%= config.bin %> kill node1,node3',
    '<%= config.bin %> kill minority --seed 7',
  ];

  async execute({ args, flags, output }: Input<typeof Kill>): Promise<CommandResult> {
    return runAction({
      action: 'kill',
      words: [args.target].flat(),
      flags,
      output,
      signal: flags.signal,
      losesUnsynced: flags['lose-unsynced'],
    });
  }
}
