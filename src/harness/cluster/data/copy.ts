// `dsys copy`: copies keys from a cluster or a snapshot to a cluster, whatever their engines are.

import type { Db } from '../../../database/client/api.ts';
import { can } from '../../../database/client/capabilities.ts';
import { symptomOf } from '../../../database/faults/blame.ts';
import { healAdvice, inOrder, nodeSteps } from '../../../database/faults/diagnosis.ts';
import { type Advice, advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { clusterNames } from '../../../foundation/home/home.ts';
import { adviceForCluster } from '../../../foundation/invocation.ts';
import { isInternal } from '../../../redis/storage/effect-log.ts';
import { exportEntries, exportSaved } from '../../../redis/storage/export.ts';
import { type Cluster, kindOf, openCluster } from '../cluster.ts';
import { connectTo } from '../connection.ts';
import { clusterFacts, diagnosed } from '../faults/cluster-facts.ts';
import { expectSnapshot, isPath, isSnapshot } from './snapshot.ts';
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

type Side = 'from' | 'to';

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
    const read = () =>
      storable(
        exportSaved(() => readEntries(path, header), prefix),
        to,
      );
    return { source: 'snapshot', ...(await copyEntries(read, to, options)) };
  }
  const cluster = await openCluster(from).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || cause.code !== 'cluster-not-found') throw cause;
    throw cause.with({
      hint: advice`name a cluster, a file, or a snapshot from ${dsys`snapshot ls`}`,
    });
  });
  const to = await openCluster(target).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || !isPath(target) || target.includes('://')) throw cause;
    throw cause.with({
      hint: advice`to write a file, save a snapshot: ${dsys`snapshot save ${target} --name ${from}`}`,
    });
  });
  if (cluster.paths.root === to.paths.root)
    throw new DsysError({
      code: 'invalid-argument',
      message: `${cluster.paths.name} cannot be copied to itself`,
      hint: advice`name two clusters; ${dsys`ls`} lists them`,
    });
  return withSide('from', cluster, async (db) => {
    async function* read(): AsyncGenerator<CopiedEntry> {
      try {
        yield* storable(onMachineTime(cluster, exportEntries(db, prefix)), to);
      } catch (cause) {
        throw attributed('from', cluster, cause);
      }
    }
    return { source: 'cluster', ...(await copyEntries(read, to, options)) };
  });
}

/** Reads the source twice, so that a key that the destination cannot store is refused before any write. */
function copyEntries(
  read: () => AsyncIterable<CopiedEntry>,
  to: Cluster,
  { prefix, dryRun }: CopyOptions,
): Promise<Omit<Copied, 'source'>> {
  return withSide('to', to, async (db) => {
    const counts = await countKeys(read(), db, prefix);
    if (dryRun) return counts;
    return { ...counts, keys: await writeEntries(read(), { db, file: to.file }) };
  });
}

async function withSide<Result>(
  side: Side,
  cluster: Cluster,
  work: (db: Db) => Promise<Result>,
): Promise<Result> {
  try {
    const db = await connectTo(cluster);
    return await work(db).finally(() => db.close());
  } catch (cause) {
    throw attributed(side, cluster, cause);
  }
}

/** Names the cluster in the message and in the hint, unless the error already belongs to one side. */
function attributed(side: Side, cluster: Cluster, cause: unknown): unknown {
  if (cause instanceof DsysError && 'side' in cause.details) return cause;
  const error = diagnosed(cluster, cause);
  if (!(error instanceof DsysError)) return error;
  const { name } = cluster.paths;
  // The client suggests --consistency and --timeout, which `copy` does not have.
  const suggestsFlags = error.libraryWording.hint !== undefined && symptomOf(error) !== null;
  return error.with({
    message: `cannot copy ${side} ${name}: ${error.message}`,
    hint: adviceForCluster(suggestsFlags ? repairAdvice(cluster) : error.advice, name),
    details: { ...error.details, side, cluster: name },
  });
}

function repairAdvice(cluster: Cluster): Advice {
  const facts = clusterFacts(cluster);
  const ids = facts.faults.map(({ id }) => id);
  const steps = [...(ids.length === 0 ? [] : [healAdvice(ids, facts)]), ...nodeSteps(facts)];
  return steps.length === 0 ? advice`see ${dsys`status`}` : inOrder(steps);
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
    if (expiresAt !== undefined && !hasExpired(entry) && !can(kindOf(to), 'expiry'))
      throw new DsysError({
        code: 'unsupported',
        message: `${key} has a TTL, but values in ${to.paths.name} cannot expire`,
        hint: 'select other keys with --prefix, or copy to a cluster with Raft',
      });
    if (siblings !== undefined && !can(kindOf(to), 'siblings'))
      throw new DsysError({
        code: 'unsupported',
        message: `${key} has ${siblings.length} values, but ${to.paths.name} can store only one`,
        hint: [
          advice`decide for one, then copy again: ${dsys`get ${key}`}; `,
          advice`${dsys`put ${key} VALUE`}`,
        ],
      });
    yield entry;
  }
}
