// `dsys drop --kind KIND LINK…`: loses all messages of one kind between nodes.

import { linksOf } from '../src/cluster/faults/target.ts';
import { messageKinds } from '../src/foundation/faults/fault.ts';
import {
  expectLink,
  faultFlags,
  linkArgument,
  oneWayFlag,
  runFault,
} from '../src/ui/cli/cluster/fault.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Drop extends DsysCommand<typeof Drop> {
  static override summary = 'lose all messages of one kind between nodes';
  static override group = 'break';
  static override args = { link: linkArgument };
  static override flags = {
    ...faultFlags,
    ...oneWayFlag,
    kind: Flags.option({ options: messageKinds, required: true, helpValue: 'KIND' })({
      description: 'kind of message',
    }),
  };
  static override examples = ['<%= config.bin %> drop --kind append node1 node3'];

  async execute({ args, flags }: Input<typeof Drop>): Promise<CommandResult> {
    const { kind: message } = flags;
    return runFault({
      flags,
      words: expectLink([args.link].flat()),
      effects: ({ sets }) => [{ kind: 'drop', ...linksOf(sets, flags['one-way']), message }],
    });
  }
}
