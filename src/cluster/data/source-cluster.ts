// Reads a running cluster for `dsys snapshot save` and `dsys copy`, at one point in time. If that cannot be
// had, it reads the keys one after the other and warns, because such a backup is better than none.

import { dirname } from 'node:path';
import type { Db } from '../../database/client/api.ts';
import { type ExportedEntry, exportEntries } from '../../redis/storage/export.ts';
import { bulkTimeoutMs as timeoutMs } from '../../redis/storage/log-cache.ts';
import type { Cluster } from '../cluster.ts';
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
    const answers = cluster.file.etcd === undefined ? await db.status({ timeoutMs: 1000 }) : [];
    const statuses = answers.flatMap((each) => (each.ok ? [each.answer] : []));
    const remarks = new Remarks();
    // The logs do not have the writes that are still in the journal of a single node.
    for (const { node, pendingOneWrites } of statuses)
      if (pendingOneWrites > 0) remarks.add('unmerged', `${pendingOneWrites} on ${node}`);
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
    const hint = `${obstacle}; ${old ? 'restart the nodes' : 'end the faults or stop the writers'}, then try again`;
    return { consistent: false, warnings: [inconsistentWarning(hint), ...remarks.warnings] };
  } finally {
    await db.close();
  }
}
