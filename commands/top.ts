// `dsys top`: watches the cluster in the terminal.

import { openStore } from '../src/cluster/cluster.ts';
import { showTop } from '../src/ui/cli/cluster/top.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Top extends DsysCommand<typeof Top> {
  static override summary = 'watch nodes, throughput and events in the terminal';
  static override group = 'look';
  static override flags = clusterFlag;
  static override examples = ['<%= config.bin %> top'];

  async execute({ flags, output }: Input<typeof Top>): Promise<CommandResult> {
    return showTop(await openStore(flags.name), output);
  }
}
