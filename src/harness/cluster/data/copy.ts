// `dsys copy`: copies keys from a cluster or a snapshot to a cluster, whatever their engines are.

import type { Db } from '../../../database/client/api.ts';
import { can, expectCapability } from '../../../database/client/capabilities.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { clusterNames } from '../../../foundation/home/home.ts';
import { isInternal } from '../../../redis/storage/effect-log.ts';
import { exportEntries, exportSaved } from '../../../redis/storage/export.ts';
import { type Cluster, kindOf, openCluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { expectSnapshot, isSnapshot } from './snapshot.ts';
import { readEntries, validateSnapshot } from './snapshot-file.ts';
import { type CopiedEntry, hasExpired, onMachineTime, writeEntries } from './write-entries.ts';

interface CopyOptions {
  readonly prefix: string;
  readonly dryRun: boolean;
}

interface Copied {
  readonly source: 'cluster' | 'snapshot';
  readonly keys: number;
  /** How many of these keys the destination had before the copy. Null if the user may not read them. */
  readonly overwritten: number | null;
}

const lookupsMax = 256;
/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

/** `from` names a snapshot only if no cluster has this name. */
export async function copyKeys(
  from: string,
  target: string,
  options: CopyOptions,
): Promise<Copied> {
  const { prefix } = options;
  if (!clusterNames().includes(from) && isSnapshot(from)) {
    const path = expectSnapshot(from);
    const to = await openCluster(target);
    const header = await validateSnapshot(path);
    const read = () => exportSaved(() => readEntries(path, header), prefix);
    return { source: 'snapshot', ...(await copyEntries(read, to, options)) };
  }
  const cluster = await openCluster(from).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || cause.code !== 'cluster-not-found') throw cause;
    throw cause.with({
      hint: advice`name a cluster, a file, or a snapshot from ${dsys`snapshot ls`}`,
    });
  });
  const to = await openCluster(target);
  if (cluster.paths.root === to.paths.root)
    throw new DsysError({
      code: 'invalid-argument',
      message: `${cluster.paths.name} cannot be copied to itself`,
      hint: advice`name two clusters; ${dsys`ls`} lists them`,
    });
  return withConnection(cluster, async (db) => {
    const read = () => onMachineTime(cluster, exportEntries(db, prefix));
    return { source: 'cluster', ...(await copyEntries(read, to, options)) };
  });
}

/** Reads the source twice, so that a key that the destination cannot store is refused before any write. */
function copyEntries(
  read: () => AsyncIterable<CopiedEntry>,
  to: Cluster,
  { prefix, dryRun }: CopyOptions,
): Promise<Omit<Copied, 'source'>> {
  return withConnection(to, async (db) => {
    const counts = await countKeys(storable(read(), to), db, prefix);
    if (dryRun) return counts;
    return { ...counts, keys: await writeEntries(storable(read(), to), { db, file: to.file }) };
  });
}

async function countKeys(
  entries: AsyncIterable<CopiedEntry>,
  db: Db,
  prefix: string,
): Promise<Omit<Copied, 'source'>> {
  // The usual destination is new, and then no key needs to be looked up.
  const scan = db.scan({ prefix, limit: 1, timeoutMs })[Symbol.asyncIterator]();
  const isEmpty = (await ifPermitted(scan.next()))?.done === true;
  let keys = 0;
  let overwritten: number | null = 0;
  const waiting: string[] = [];
  const lookUp = async (): Promise<void> => {
    const batch = waiting.splice(0);
    if (overwritten === null) return;
    const reads = await ifPermitted(Promise.all(batch.map((key) => db.get(key, { timeoutMs }))));
    overwritten = reads && overwritten + reads.filter(({ found }) => found).length;
  };
  for await (const entry of entries) {
    if (isInternal(entry.key) || hasExpired(entry)) continue;
    keys += 1;
    if (!isEmpty && waiting.push(entry.key) === lookupsMax) await lookUp();
  }
  await lookUp();
  return { keys, overwritten };
}

/** A user of etcd may be allowed to write keys, but not to read them or to scan. */
function ifPermitted<Value>(read: Promise<Value>): Promise<Value | null> {
  return read.catch((cause: unknown) => {
    if (cause instanceof DsysError && cause.code === 'unauthorized') return null;
    throw cause;
  });
}

async function* storable(
  entries: AsyncIterable<CopiedEntry>,
  to: Cluster,
): AsyncGenerator<CopiedEntry> {
  for await (const entry of entries) {
    const { key, siblings, expiresAt } = entry;
    if (expiresAt !== undefined && !hasExpired(entry)) expectCapability(kindOf(to), 'expiry');
    if (siblings !== undefined && !can(kindOf(to), 'siblings'))
      throw new DsysError({
        code: 'unsupported',
        message: `${key} has ${siblings.length} values, but the other cluster can store only one`,
        hint: [
          advice`decide for one, then copy again: ${dsys`get ${key}`}; `,
          advice`${dsys`put ${key} VALUE`}`,
        ],
      });
    yield entry;
  }
}
