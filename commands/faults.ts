// `dsys faults`: lists the active faults.

import { openCluster } from '../src/cluster/cluster.ts';
import { faultWarnings } from '../src/cluster/fault-warnings.ts';
import { activeFaults, countedFaultReport } from '../src/cluster/faults.ts';
import { faultLine } from '../src/terminal/status-view.ts';
import { DsysCommand, type Input } from './cli/command.ts';
import { clusterFlag } from './cli/flags.ts';
import type { Shown } from './cli/output.ts';

export default class Faults extends DsysCommand<typeof Faults> {
  static override summary = 'list the active faults';
  static override group = 'break';
  static override flags = clusterFlag;
  static override examples = ['<%= config.bin %> faults'];

  async execute({ flags }: Input<typeof Faults>): Promise<Shown> {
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
