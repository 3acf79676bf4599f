// `dsys ls`: lists the clusters or the recorded runs in DSYS_HOME.

import type { ListedCluster } from '../src/cluster/status/probe.ts';
import { advice, dsys } from '../src/foundation/errors.ts';
import { selectedCluster } from '../src/foundation/home/home.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { columns } from '../src/ui/terminal/columns.ts';

export default class Ls extends DsysCommand<typeof Ls> {
  static override summary = 'list clusters, or recorded runs';
  static override group = 'cluster';
  static override flags = {
    runs: Flags.boolean({ description: 'list the runs of test, run, workload and record' }),
  };
  static override examples = ['<%= config.bin %> ls', '<%= config.bin %> ls --runs'];

  async execute({ flags, output }: Input<typeof Ls>): Promise<CommandResult> {
    if (flags.runs) return (await import('../src/ui/cli/runs/stored-runs.ts')).presentRuns();
    const { clusterList } = await import('../src/cluster/status/probe.ts');
    const { damagedClusters } = await import('../src/cluster/cluster.ts');
    const damaged = damagedClusters().map(({ name, error: { message } }) => ({ name, message }));
    for (const { name, message } of damaged) output.note(`cluster ${name}: ${message}`);
    const clusters = clusterList(await selectedCluster());
    return {
      json: { clusters, damaged },
      text: async () => {
        // Damaged clusters have already been reported.
        if (clusters.length === 0 && damaged.length > 0) return [];
        return clusterLines(clusters);
      },
      names: clusters.map((cluster) => cluster.name),
    };
  }
}

async function clusterLines(clusters: readonly ListedCluster[]): Promise<string[]> {
  if (clusters.length === 0)
    return [formatAdvice(advice`no clusters; create one: ${dsys`up --nodes 3`}`)];
  return columns(clusters, [
    { title: 'CLUSTER', cell: (row) => `${row.name}${row.used ? ' *' : ''}` },
    { title: 'RUNNING', align: 'right', cell: (row) => `${row.running ?? '-'}/${row.nodes}` },
    { title: 'PORTS FROM', align: 'right', cell: (row) => String(row.basePort) },
    { title: 'CREATED', cell: (row) => row.createdAt.slice(0, 19).replace('T', ' ') },
    { title: 'DIRECTORY', dropOrder: 1, cell: (row) => row.directory },
  ]);
}
