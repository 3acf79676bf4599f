// `dsys completion SHELL`: prints the script that completes commands in this shell. At each Tab, the script
// runs `dsys completion SHELL --line TEXT` to get the candidates.

import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { complete } from '../src/ui/cli/completion.ts';
import { candidateLines, scripts, shells } from '../src/ui/cli/completion-scripts.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Completion extends DsysCommand<typeof Completion> {
  static override summary = 'print a script for Tab completion in bash, zsh or fish';
  static override description =
    'Completes commands, flags, their values, and the names of clusters and nodes. Put the first ' +
    'example into ~/.bashrc, put the second into ~/.zshrc after compinit, or run the third once. ' +
    'dsys must be on the PATH.';
  static override group = 'more';
  static override mayBeEmpty = ['--line'];
  static override args = {
    shell: Args.string({
      required: true,
      ignoreStdin: true,
      options: [...shells],
      description: 'bash, zsh or fish',
    }),
  };
  static override flags = {
    line: Flags.string({ hidden: true, description: 'the command line up to the cursor' }),
  };
  static override examples = [
    'eval "$(<%= config.bin %> completion bash)"',
    'eval "$(<%= config.bin %> completion zsh)"',
    '<%= config.bin %> completion fish > ~/.config/fish/completions/dsys.fish',
  ];

  async execute({ args, flags }: Input<typeof Completion>): Promise<CommandResult> {
    const shell = shells.find((each) => each === args.shell) ?? 'bash';
    if (flags.line === undefined) {
      const script = scripts[shell];
      return { json: { shell, script }, text: () => [script], names: [script] };
    }
    const found = await complete(flags.line);
    const lines = candidateLines(shell, found);
    return { json: { ...found }, text: () => lines, names: lines };
  }
}
