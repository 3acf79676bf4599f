// `dsys attach NAME URL`: adds an etcd cluster that runs elsewhere.

import { allClusters, kindOf } from '../src/cluster/cluster.ts';
import { advice, dsys } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { selectCluster } from '../src/ui/cli/cluster/selection.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const timeoutMs = 10_000;

export default class Attach extends DsysCommand<typeof Attach> {
  static override summary = 'use an etcd cluster that runs elsewhere';
  static override description =
    'Data, lock and status commands then work on it. TLS: etcd://HOST:2379?ca=FILE&cert=FILE&key=FILE. ' +
    'A password can also come from DSYS_ETCD_PASSWORD. dsys rm forgets the cluster without changing it.';
  static override group = 'cluster';
  static override args = {
    name: Args.string({ required: true, ignoreStdin: true, description: 'its name for dsys' }),
    url: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'HOST:PORT, also with etcd://, http:// or https://, or a list with commas',
    }),
  };
  static override examples = [
    '<%= config.bin %> attach prod etcd://10.0.0.5:2379',
    "<%= config.bin %> attach prod 'https://a:2379,https://b:2379?ca=ca.pem'",
  ];

  async execute({ args }: Input<typeof Attach>): Promise<CommandResult> {
    const { attach } = await import('../src/cluster/lifecycle/create.ts');
    const { paths, nodes } = await attach(args.name, args.url, { timeoutMs });
    const selection = await selectCluster(paths.name);
    return {
      json: { cluster: { name: paths.name, nodes: nodes.length }, nodes },
      text: () => [
        `attached ${paths.name}: ${nodes.join(' ')}`,
        formatAdvice(advice`  try it    ${dsys`status --name ${paths.name}`}`),
        ...copyLines(paths.name),
        ...selection,
      ],
      names: [paths.name],
    };
  }
}

/** Suggests a copy from a local cluster, if there is one. */
function copyLines(attached: string): readonly string[] {
  const local = allClusters().find((cluster) => !['attached', 'servers'].includes(kindOf(cluster)));
  if (local === undefined) return [];
  return [
    formatAdvice(advice`  fill it   ${dsys`copy ${local.paths.name} ${attached} --dry-run`}`),
  ];
}
