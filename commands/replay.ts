// `dsys replay FILE`: repeats a simulated run. Exit code 0 if it passes, 1 if it fails.

import { withArtifacts } from '../src/ui/cli/artifacts.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { artifactsFlag, numberFlag, refuseEmptyProgram, verboseFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { replay } from '../src/ui/cli/simulation/replay.ts';
import { pageFlag, viewerFlags } from '../src/ui/cli/viewer.ts';

export default class Replay extends DsysCommand<typeof Replay> {
  static override summary = 'repeat a failed simulation exactly, from its replay file';
  static override description =
    'The file of a failed program runs that program or its test again. COMMAND replaces the ' +
    'command in the file.';
  static override usage = 'replay FILE [FLAGS] [-- COMMAND...]';
  static override group = 'results';
  static override mayBeEmpty = ['COMMAND'];
  static override args = {
    file: Args.string({
      name: 'FILE',
      required: true,
      ignoreStdin: true,
      description: 'file that a simulation wrote for a failed seed',
    }),
    command: Args.string({
      name: 'COMMAND',
      multiple: true,
      ignoreStdin: true,
      description: 'runs your test or program',
    }),
  };
  static override flags = {
    trace: Flags.string({ description: 'write every step to this file', helpValue: 'FILE' }),
    ui: Flags.boolean({ description: 'show the run as a page, until Ctrl-C' }),
    ...viewerFlags(['ui']),
    html: pageFlag(),
    ...artifactsFlag,
    ...verboseFlag,
    inspect: Flags.boolean({ description: 'wait for a debugger before the run begins' }),
    'inspect-port': numberFlag({
      description: 'port for the debugger (default 9229; 0: a free one)',
      min: 0,
      max: 65_535,
    })({ dependsOn: ['inspect'] }),
  };
  static override completions = { command: 'files' } as const;
  static override examples = [
    '<%= config.bin %> replay sim-2.json',
    '<%= config.bin %> replay sim-2.json --ui',
  ];

  async execute({ args, flags, output }: Input<typeof Replay>): Promise<CommandResult> {
    refuseEmptyProgram(this.argv, args.command);
    const { file, command = [] } = args;
    const port = flags.inspect ? (flags['inspect-port'] ?? 9229) : null;
    return withArtifacts({ title: 'replay', flags, output }, (output) =>
      replay(file, { command: [command].flat(), port, flags }, output),
    );
  }
}
