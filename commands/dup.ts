// `dsys dup LINK…`: delivers some of the messages between nodes twice.

import { linksOf } from '../src/cluster/faults/target.ts';
import {
  expectLink,
  faultFlags,
  linkArgument,
  oneWayFlag,
  runFault,
  withShare,
} from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Dup extends DsysCommand<typeof Dup> {
  static override summary = 'duplicate some of the messages between nodes';
  static override group = 'break';
  static override args = { link: linkArgument };
  static override flags = { ...faultFlags, ...oneWayFlag };
  static override examples = ['<%= config.bin %> dup all 50%'];

  async execute({ args, flags }: Input<typeof Dup>): Promise<CommandResult> {
    const { words, share } = withShare([args.link].flat());
    return runFault({
      flags,
      words: expectLink(words),
      amount: '30%',
      effects: ({ sets }) => [{ kind: 'dup', ...linksOf(sets, flags['one-way']), share }],
    });
  }
}
