// `dsys reorder LINK…`: delivers some of the messages between nodes after newer ones.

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
import { timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const windowMsDefault = 50;

export default class Reorder extends DsysCommand<typeof Reorder> {
  static override summary = 'deliver some of the messages between nodes out of order';
  static override group = 'break';
  static override args = { link: linkArgument };
  static override flags = {
    ...faultFlags,
    ...oneWayFlag,
    window: timeFlag({ description: 'how late they may arrive (default 50ms)' }),
  };
  static override examples = ['<%= config.bin %> reorder all 20%'];

  async execute({ args, flags }: Input<typeof Reorder>): Promise<CommandResult> {
    const { words, share } = withShare([args.link].flat());
    return runFault({
      flags,
      words: expectLink(words),
      amount: '30%',
      effects: ({ sets }) => [
        {
          kind: 'reorder',
          ...linksOf(sets, flags['one-way']),
          share,
          windowMs: flags.window ?? windowMsDefault,
        },
      ],
    });
  }
}
