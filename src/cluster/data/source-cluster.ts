// Reads a running cluster for `dsys snapshot save` and `dsys copy`, at one point in time or not at all.

import { dirname } from 'node:path';
import type { Db } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type ExportedEntry, exportEntries } from '../../redis/storage/export.ts';
import { bulkTimeoutMs as timeoutMs } from '../../redis/storage/log-cache.ts';
import type { Cluster } from '../cluster.ts';
import { kindOf } from '../cluster.ts';
import { isRunning, liveProcess } from '../processes/node-process.ts';
import { waitUntil } from '../wait-until.ts';
import { onMachineTime } from './entry.ts';
import type { Loss } from './formats.ts';
import { type DataWarning, Remarks, refuseLosses } from './remarks.ts';

export interface ClusterReading {
  /** True if the entries are a state that the cluster had at one instant. */
  readonly consistent: boolean;
  readonly warnings: readonly DataWarning[];
}

/** A healthy cluster merges a write at `one` within milliseconds. */
const mergeMsMax = 5000;

/** `save` is called again if the reading starts over, and must then discard the earlier entries. */
export async function readSourceCluster(
  cluster: Cluster,
  {
    prefix = '',
    allow = [],
  }: { readonly prefix?: string; readonly allow?: readonly Loss[] | undefined },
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
    if (obstacle === null) {
      refuseLosses(remarks.warnings, allow);
      return { consistent: true, warnings: remarks.warnings };
    }
    const remedy = old ? advice`run ${dsys`restart all`}` : 'end the faults or stop the writers';
    throw new DsysError({
      code: 'unavailable',
      message: `the keys cannot be read at one point in time: ${obstacle}`,
      hint: advice`${remedy}, then try again`,
    });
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
  const statuses = answers.flatMap((each) => (each.ok ? [each.answer] : []));
  if (!can(kindOf(cluster), 'writes at one')) return statuses;
  for (const { ok, node } of answers)
    if (!ok && liveProcess(paths, node) !== null) remarks.add('silent-node', node);
  // Once a node has had no unmerged write, the log has all that it acknowledged before this command began.
  let pending = statuses.filter(({ pendingOneWrites }) => pendingOneWrites > 0);
  const ask = async () => {
    const now = await db.status({ timeoutMs: 1000 });
    const merged = now.filter((each) => each.ok && each.answer.pendingOneWrites === 0);
    pending = pending.filter(({ node }) => !merged.some((each) => each.node === node));
    return pending.length === 0 || null;
  };
  if (pending.length > 0) await waitUntil({ ask, everyMs: 20, timeoutMs: mergeMsMax });
  for (const { node, pendingOneWrites } of pending)
    remarks.add('unmerged', `${pendingOneWrites} on ${node}`);
  return statuses;
}
