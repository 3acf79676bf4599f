// Reads a running cluster for `dsys snapshot save` and `dsys copy`, at one point in time or not at all.

import { dirname } from 'node:path';
import { LogReplay } from '../../core/model/records.ts';
import type { Db } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import type { EtcdStatus } from '../../database/etcd/statuses.ts';
import { realFiles } from '../../database/storage/files.ts';
import { scanLog } from '../../database/storage/recovery.ts';
import { isSystemError } from '../../foundation/atomic-files.ts';
import { advice, DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import type { Pages } from '../../foundation/pages.ts';
import type { Cluster } from '../cluster.ts';
import { kindOf } from '../cluster.ts';
import { repairAdvice } from '../faults/cluster-facts.ts';
import { isRunning, liveProcess } from '../processes/node-process.ts';
import { waitUntil } from '../wait-until.ts';
import { timeoutMs } from './bulk-writer.ts';
import { onMachineTime } from './entry.ts';
import type { Loss } from './formats.ts';
import { type DataWarning, Remarks, refuseLosses } from './remarks.ts';
import { type ExportedEntry, exportEntries } from './user-entries.ts';

export interface ClusterReading {
  /** True if the entries are a state that the cluster had at one instant. */
  readonly consistent: boolean;
  readonly warnings: readonly DataWarning[];
  /** True for an etcd cluster that has asked for a password. */
  readonly hasUsers?: boolean;
}

/** The number of unmerged writes of each node that has any. Null if it is unknown. */
type Unmerged = Map<string, number | null>;

/** A healthy cluster merges a write at `one` within milliseconds. */
const mergeMsMax = 5000;

/** `save` is called again if the reading starts over, and must then discard the earlier entries. */
export async function readSourceCluster(
  cluster: Cluster,
  {
    prefix = '',
    allow = [],
  }: { readonly prefix?: string; readonly allow?: readonly Loss[] | undefined },
  save: (pages: Pages<ExportedEntry>) => Promise<void>,
): Promise<ClusterReading> {
  const { openUnrecorded } = await import('../../database/client/open-client.ts');
  const { name, root } = cluster.paths;
  const db = await openUnrecorded({ cluster: name, home: dirname(root), name: 'dsys' });
  const read = (view: Pick<Db, 'scan'>) =>
    save(onMachineTime(cluster, exportEntries(view, prefix)));
  try {
    const unmerged: Unmerged = new Map();
    const statuses = cluster.file.etcd === undefined ? await askNodes(cluster, db, unmerged) : [];
    const partitionKeys = Math.max(
      1,
      ...statuses.flatMap(({ groups }) => groups.map(({ keys }) => keys)),
    );
    const obstacle = await db.snapshot({ prefix, timeoutMs, partitionKeys }, read);
    if (obstacle === null) {
      const hasUsers = cluster.file.etcd !== undefined && (await isLoggedIn(db));
      return { consistent: true, warnings: admit(cluster, unmerged, allow), hasUsers };
    }
    throw new DsysError({
      code: 'unavailable',
      message: `the keys cannot be read at one point in time: ${obstacle}`,
      hint: 'end the faults or stop the writers, then try again',
    });
  } finally {
    await db.close();
  }
}

async function isLoggedIn(db: Db): Promise<boolean> {
  const answers = await db.nodes({ timeoutMs: 1000 });
  return answers.some((each) => each.ok && (each.answer as EtcdStatus).hasUsers);
}

/** Returns the warnings about unmerged writes, or throws unless they are allowed. */
function admit(cluster: Cluster, unmerged: Unmerged, allow: readonly Loss[]): DataWarning[] {
  const remarks = new Remarks();
  for (const [node, count] of unmerged)
    remarks.add('unmerged', `${count ?? 'an unknown number'} on ${node}`);
  try {
    refuseLosses(remarks.warnings, allow);
    return remarks.warnings;
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    const details = { ...cause.details, nodes: [...unmerged.keys()] };
    throw cause.with({ hint: advice`${repairAdvice(cluster)}; ${cause.advice}`, details });
  }
}

/** Returns the status of each node that responds, and notes the writes at `one` that the logs may lack. */
async function askNodes(cluster: Cluster, db: Db, unmerged: Unmerged) {
  const { paths } = cluster;
  let answers = await db.nodes({ timeoutMs: 1000 });
  // Such a node may only be busy.
  if (answers.some(({ ok, node }) => !ok && isRunning(paths, node)))
    answers = await db.nodes({ timeoutMs: 5000 });
  const statuses = answers.flatMap((each) => (each.ok ? [each.answer] : []));
  if (!can(kindOf(cluster), 'writes at one')) return statuses;
  // Once a node has had no unmerged write, the log has all that it acknowledged before this command began.
  let pending = statuses.filter(({ pendingOneWrites }) => pendingOneWrites > 0);
  const ask = async () => {
    const now = await db.nodes({ timeoutMs: 1000 });
    const merged = now.filter((each) => each.ok && each.answer.pendingOneWrites === 0);
    pending = pending.filter(({ node }) => !merged.some((each) => each.node === node));
    return pending.length === 0 || null;
  };
  if (pending.length > 0) await waitUntil({ ask, everyMs: 20, timeoutMs: mergeMsMax });
  for (const { node, pendingOneWrites } of pending) unmerged.set(node, pendingOneWrites);
  for (const { node } of answers.filter(({ ok }) => !ok)) {
    const count = await countUnmergedOnDisk(cluster, node);
    if (count !== 0) unmerged.set(node, count);
  }
  return statuses;
}

/**
 * A write at `one` is in the node's log before it is acknowledged, so the log can answer for a node that does
 * not respond. Returns null if the log cannot be read. A node that has lost its disk has nothing to merge.
 */
async function countUnmergedOnDisk({ paths }: Cluster, node: string): Promise<number | null> {
  const replay = new LogReplay();
  const ignore = async () => undefined;
  try {
    const { lastSegment } = await scanLog({
      // The scan would erase an incomplete last write, which the node may be about to finish.
      files: { ...realFiles, open: async () => ({ write: ignore, close: ignore }) },
      directory: nodePaths(paths, node).wal,
      onWarning: ignore,
      onSegment: ignore,
      onRecord(record) {
        if (['tentative', 'tentative-done', 'group-dropped'].includes(record.kind))
          replay.apply(record);
      },
    });
    // A process goes on with its open files after they were deleted.
    if (lastSegment === 0 && liveProcess(paths, node) !== null) return null;
    const logs = replay.groups.map((group) => replay.group(group).join(null, null));
    return logs.every((log) => log.kind === 'joined')
      ? logs.flatMap(({ tentative }) => tentative).length
      : null;
  } catch (cause) {
    if (cause instanceof DsysError || isSystemError(cause)) return null;
    throw cause;
  }
}
