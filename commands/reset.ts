// `dsys reset`: deletes all keys of a running cluster after a confirmation.

import { type Cluster, kindOf, openCluster } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { deleteAllKeys } from '../src/cluster/data/delete-keys.ts';
import { hasFaults } from '../src/cluster/faults/faults.ts';
import { liveProcess } from '../src/cluster/processes/node-process.ts';
import { recordedProcess } from '../src/cluster/processes/processes.ts';
import { can, expectCapability } from '../src/database/client/capabilities.ts';
import { type Advice, advice, dsys } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { count } from '../src/foundation/phrases.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, quietFlag, yesFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { confirmOrRefuse } from '../src/ui/terminal/prompts.ts';

export default class Reset extends DsysCommand<typeof Reset> {
  static override summary = 'delete all keys of a running cluster';
  static override description =
    'Nodes, settings, faults and locks stay as they are. Every partition needs a majority.';
  static override group = 'data';
  static override flags = {
    ...clusterFlag,
    ...quietFlag('print only the number of deleted keys'),
    yes: yesFlag('do not ask'),
  };
  static override examples = [
    '<%= config.bin %> reset',
    '<%= config.bin %> reset --name lab --yes',
  ];

  async execute({ flags, output }: Input<typeof Reset>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { name } = cluster.paths;
    expectCapability(kindOf(cluster), 'emptying');
    const question = `delete all keys of cluster ${name}?`;
    if (!flags.yes) await confirmOrRefuse(question, dsys`reset --name ${name} --yes`);
    const progress = await output.phases();
    const deleting = withConnection(cluster, (db) =>
      interruptible((signal) => deleteAllKeys(db, { signal }, progress)),
    );
    const keys = await deleting.finally(() => progress.stop());
    for (const warning of warningsOf(cluster)) output.note(formatAdvice(warning));
    return {
      json: { cluster: { name }, keys },
      text: () => [`deleted ${count(keys, 'key')} of cluster ${name}`],
      names: [String(keys)],
    };
  }
}

/** Returns warnings about what still makes the cluster differ from a new one. */
function warningsOf(cluster: Cluster): readonly Advice[] {
  const warnings: Advice[] = [];
  for (const node of cluster.nodes) {
    const record = liveProcess(cluster.paths, node);
    if (record === null) warnings.push(advice`${node} is not running: ${dsys`start ${node}`}`);
    else if (recordedProcess(record).condition === 'paused')
      warnings.push(advice`${node} is paused: ${dsys`resume ${node}`}`);
  }
  if (hasFaults(cluster)) warnings.push(advice`faults are still active: ${dsys`heal`}`);
  if (warnings.length > 0 && can(kindOf(cluster), 'writes at one'))
    warnings.push('a write at one that only an unreachable node has may still appear later');
  return warnings;
}
