// `dsys slow LINK…`: delays everything that is sent over links between nodes.

import { linksOf } from '../src/lab/cluster/faults/target.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import {
  expectLink,
  faultFlags,
  linkArgument,
  oneWayFlag,
  runFault,
  withDelay,
} from '../src/ui/cli/fault.ts';
import { timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Slow extends DsysCommand<typeof Slow> {
  static override summary = 'delay the messages between nodes';
  static override group = 'break';
  static override args = { link: linkArgument };
  static override flags = {
    ...faultFlags,
    ...oneWayFlag,
    jitter: timeFlag({ description: 'additional random delay of up to this time' }),
  };
  static override examples = [
    '<%= config.bin %> slow node1 100ms',
    '<%= config.bin %> slow node1 node3 2s --one-way --duration 10s',
  ];

  async execute({ args, flags }: Input<typeof Slow>): Promise<CommandResult> {
    const { words, delayMs } = withDelay([args.link].flat());
    return runFault({
      flags,
      words: expectLink(words),
      amount: '100ms',
      effects: ({ sets }) => [
        { kind: 'slow', ...linksOf(sets, flags['one-way']), delayMs, jitterMs: flags.jitter ?? 0 },
      ],
    });
  }
}
