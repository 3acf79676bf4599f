// `dsys slow LINK…`: delays everything that is sent over links between nodes.

import { linksOf } from '../src/cluster/faults/target.ts';
import { slowLinks } from '../src/foundation/faults/proxy/settings.ts';
import {
  expectLink,
  faultFlags,
  linkArgument,
  oneWayFlag,
  runFault,
  streamFlags,
  withDelay,
} from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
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
    bandwidth: streamFlags.bandwidth,
    slice: streamFlags.slice,
    connections: streamFlags.connections,
  };
  static override examples = [
    '<%= config.bin %> slow node1 100ms',
    '<%= config.bin %> slow node1 node3 2s --one-way --duration 10s',
    '<%= config.bin %> slow node1 node2 --bandwidth 10KB/s',
  ];

  async execute({ args, flags }: Input<typeof Slow>): Promise<CommandResult> {
    const { words, givenMs: delayMs } = withDelay([args.link].flat());
    return runFault({
      flags,
      words: expectLink(words),
      amount: '100ms',
      effects: ({ sets }) => [
        slowLinks(linksOf(sets, flags['one-way']), { ...flags, delayMs, jitterMs: flags.jitter }),
      ],
    });
  }
}
