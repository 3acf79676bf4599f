// `dsys faults`: lists the active faults.

import { openCluster } from '../src/cluster/cluster.ts';
import { faultWarnings } from '../src/cluster/faults/fault-warnings.ts';
import { activeFaults, countedFaultReport } from '../src/cluster/faults/faults.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { faultLine } from '../src/ui/terminal/status-view.ts';

export default class Faults extends DsysCommand<typeof Faults> {
  static override summary = 'list the active faults';
  static override group = 'break';
  static override flags = clusterFlag;
  static override examples = ['<%= config.bin %> faults'];

  async execute({ flags }: Input<typeof Faults>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const faults = activeFaults(cluster).map((fault) => countedFaultReport(cluster, fault));
    return {
      json: { faults },
      text: () => (faults.length === 0 ? ['no faults'] : faults.map(faultLine)),
      names: faults.map(({ id }) => id),
      warnings: faultWarnings(cluster).filter((warning) => warning.faults.length > 0),
    };
  }
}
