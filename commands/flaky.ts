// `dsys flaky LINK…`: loses some of the messages between nodes, or breaks their connections.

import { linksOf } from '../src/cluster/faults/target.ts';
import { lossesMax } from '../src/foundation/faults/fault.ts';
import { flakyLinks } from '../src/foundation/faults/proxy/settings.ts';
import {
  expectLink,
  faultFlags,
  linkArgument,
  oneWayFlag,
  runFault,
  streamFlags,
  withShare,
} from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { numberFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Flaky extends DsysCommand<typeof Flaky> {
  static override summary = 'lose some of the messages between nodes';
  static override group = 'break';
  static override args = { link: linkArgument };
  static override flags = {
    ...faultFlags,
    ...oneWayFlag,
    'after-bytes': streamFlags['after-bytes'],
    'half-open': Flags.boolean({ description: 'close only one side of each connection' }),
    containing: streamFlags.containing,
    times: numberFlag({
      description: 'with --containing: so many requests (default: 1)',
      min: 1,
      max: lossesMax,
    })(),
    before: Flags.boolean({ description: 'with --containing: lose the request instead' }),
    connections: streamFlags.connections,
  };
  static override examples = [
    '<%= config.bin %> flaky node1 30%',
    '<%= config.bin %> flaky leader followers',
    '<%= config.bin %> flaky node1 node2 --after-bytes 1KB',
  ];

  async execute({ args, flags }: Input<typeof Flaky>): Promise<CommandResult> {
    const { words, share, isDefault } = withShare([args.link].flat());
    const settings = {
      ...flags,
      share: isDefault ? undefined : share,
      afterBytes: flags['after-bytes'],
      halfOpen: flags['half-open'],
    };
    return runFault({
      flags,
      words: expectLink(words),
      amount: '30%',
      effects: ({ sets }) => [flakyLinks(linksOf(sets, flags['one-way']), settings, share)],
    });
  }
}
