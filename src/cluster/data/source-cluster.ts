// Reads a running cluster for `dsys snapshot save` and `dsys copy`, at one point in time. If that cannot be
// had, it reads the keys one after the other and warns, because such a backup is better than none.

import { dirname } from 'node:path';
import type { Db } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { type ExportedEntry, exportEntries } from '../../redis/storage/export.ts';
import { bulkTimeoutMs as timeoutMs } from '../../redis/storage/log-cache.ts';
import type { Cluster } from '../cluster.ts';
import { kindOf } from '../cluster.ts';
import { isRunning, liveProcess } from '../processes/node-process.ts';
import { onMachineTime } from './entry.ts';
import { type DataWarning, inconsistentWarning, Remarks } from './remarks.ts';

export interface ClusterReading {
  /** True if the entries are a state that the cluster had at one instant. */
  readonly consistent: boolean;
  readonly warnings: readonly DataWarning[];
}

/** `save` is called again if the reading starts over, and must then discard the earlier entries. */
export async function readSourceCluster(
  cluster: Cluster,
  prefix: string,
  save: (entries: AsyncIterable<ExportedEntry>) => Promise<void>,
): Promise<ClusterReading> {
  const { openUnrecorded } = await import('../../database/client/open-client.ts');
  const { name, root } = cluster.paths;
  const db = await openUnrecorded({ cluster: name, home: dirname(root), name: 'dsys' });
  const read = (view: Pick<Db, 'scan'>) =>
    save(onMachineTime(cluster, exportEntries(view, prefix)));
  try {
    const remarks = new Remarks();
    const statuses = cluster.file.etcd === undefined ? await askNodes(cluster, db, remarks) : [];
    const partitionKeys = Math.max(
      1,
      ...statuses.flatMap(({ groups }) => groups.map(({ keys }) => keys)),
    );
    const old = statuses.find(({ pins }) => pins === undefined);
    const obstacle = old
      ? `${old.node} runs an earlier version of dsys`
      : await db.snapshot({ prefix, timeoutMs, partitionKeys }, read);
    if (obstacle === null) return { consistent: true, warnings: remarks.warnings };
    await read(db);
    const remedy = old ? 'restart the nodes' : 'end the faults or stop the writers';
    const hint = `${obstacle}; ${remedy}, then try again`;
    return { consistent: false, warnings: [inconsistentWarning(hint), ...remarks.warnings] };
  } finally {
    await db.close();
  }
}

/** Returns the status of each node that responds, and notes the writes at `one` that the logs may lack. */
async function askNodes(cluster: Cluster, db: Db, remarks: Remarks) {
  const { paths } = cluster;
  let answers = await db.status({ timeoutMs: 1000 });
  // Such a node may only be busy.
  if (answers.some(({ ok, node }) => !ok && isRunning(paths, node)))
    answers = await db.status({ timeoutMs: 5000 });
  for (const each of can(kindOf(cluster), 'writes at one') ? answers : []) {
    const pending = each.ok ? each.answer.pendingOneWrites : 0;
    if (pending > 0) remarks.add('unmerged', `${pending} on ${each.node}`);
    if (!each.ok && liveProcess(paths, each.node) !== null)
      remarks.add('unmerged', `${each.node} did not say whether it has any`);
  }
  return answers.flatMap((each) => (each.ok ? [each.answer] : []));
}
