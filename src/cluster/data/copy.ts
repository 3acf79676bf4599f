// `dsys copy`: copies keys from a cluster or a file to a cluster, whatever their engines are. It reads the
// source twice: first to check every entry (check-entries.ts), then to write them (bulk-writer.ts).

import { existsSync } from 'node:fs';
import type { Db } from '../../database/client/api.ts';
import { advice, argumentError, DsysError, dsys } from '../../foundation/errors.ts';
import { clusterNames } from '../../foundation/home/home.ts';
import { adviceForCluster } from '../../foundation/invocation.ts';
import { exportEntries } from '../../redis/storage/export.ts';
import { type Cluster, openCluster } from '../cluster.ts';
import { connectTo } from '../connection.ts';
import { adviceWithoutFlags, diagnosed } from '../faults/cluster-facts.ts';
import { type Writing, writeEntries } from './bulk-writer.ts';
import { type CheckedDestination, type Counts, checkEntries } from './check-entries.ts';
import { type MovedEntry, onMachineTime, rulesOfCluster } from './entry.ts';
import { type DataWarning, findUnmergedWrites, Remarks } from './remarks.ts';
import { expectSnapshot, isPath, isSnapshot } from './snapshot.ts';
import { openSourceFile } from './source-file.ts';
import type { TableOptions } from './table-file.ts';

interface CopyOptions extends TableOptions, Pick<Writing, 'progress'> {
  readonly prefix: string;
  readonly dryRun: boolean;
  /** Runs the writes, so that Ctrl-C waits for their count. Before them, it ends the process at once. */
  interruptible<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result>;
}

interface Copied extends Counts {
  readonly source: 'cluster' | 'snapshot' | 'file';
  readonly warnings: readonly DataWarning[];
}

type Side = 'from' | 'to';

/** `from` names a snapshot or a file only if no cluster has this name. */
export async function copyKeys(from: string, to: string, options: CopyOptions): Promise<Copied> {
  const isFile = !clusterNames().includes(from) && isSnapshot(from);
  try {
    return await (isFile ? copyFile(from, to, options) : copyCluster(from, to, options));
  } catch (cause) {
    throw cause instanceof DsysError && 'side' in cause.details ? withNextStep(cause, from) : cause;
  }
}

async function copyFile(from: string, target: string, options: CopyOptions): Promise<Copied> {
  const path = expectSnapshot(from);
  const to = await openCluster(target);
  options.progress.begin(`reading ${from}`);
  const { kind, warnings, read } = await openSourceFile(path, options);
  const copied = await copyEntries(() => read(options.prefix), to, options);
  return { source: kind, ...copied, warnings: [...warnings, ...copied.warnings] };
}

async function copyCluster(from: string, target: string, options: CopyOptions): Promise<Copied> {
  const cluster = await openCluster(from).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || cause.code !== 'cluster-not-found') throw cause;
    if (existsSync(from)) throw cause.with({ hint: `to load the file, write ./${from}` });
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
    throw argumentError(
      `${cluster.paths.name} cannot be copied to itself`,
      advice`name two clusters; ${dsys`ls`} lists them`,
    );
  return withSide('from', cluster, async (db) => {
    async function* read(): AsyncGenerator<MovedEntry> {
      try {
        yield* onMachineTime(cluster, exportEntries(db, options.prefix));
      } catch (cause) {
        throw attributed('from', cluster, cause);
      }
    }
    const warnings = await findUnmergedWrites(cluster, db);
    const copied = await copyEntries(read, to, options);
    return { source: 'cluster', ...copied, warnings: [...warnings, ...copied.warnings] };
  });
}

function copyEntries(
  read: () => AsyncIterable<MovedEntry>,
  cluster: Cluster,
  options: CopyOptions,
): Promise<Omit<Copied, 'source'>> {
  return withDestination(cluster, async (to) => {
    const expected = new Remarks();
    const counts = await checkEntries(read(), to, { ...options, remarks: expected });
    if (options.dryRun) return { ...counts, warnings: expected.warnings };
    const remarks = new Remarks();
    const keys = await options.interruptible((signal) =>
      writeEntries(read(), to, { ...options, keys: counts.keys, remarks, signal }),
    );
    return { ...counts, keys, warnings: remarks.warnings };
  });
}

function withDestination<Result>(
  cluster: Cluster,
  work: (to: CheckedDestination) => Promise<Result>,
): Promise<Result> {
  const { file } = cluster;
  return withSide('to', cluster, async (db) => {
    const to = { db, ...rulesOfCluster(cluster), partitions: file.settings.partitions };
    if (file.etcd === undefined) return work(to);
    const { WriteCheck } = await import('../../database/etcd/write-check.ts');
    const check = new WriteCheck(file.etcd, file);
    return work({ ...to, check }).finally(() => check.close());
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
  return error.with({
    message: `cannot copy ${side} ${name}: ${error.message}`,
    hint: adviceForCluster(adviceWithoutFlags(cluster, error), name),
    details: { ...error.details, side, cluster: name },
  });
}

/** Says what has happened to the destination, and how to go on. */
function withNextStep(error: DsysError, from: string): DsysError {
  const { key, written, siblings } = error.details;
  const hasBegun = written !== undefined;
  const isRefusal = typeof key === 'string' && error.outcome === 'failed' && !error.retryable;
  const decide =
    siblings !== undefined && clusterNames().includes(from)
      ? advice`write one value to it: ${dsys`put --name ${from} ${String(key)} VALUE`}`
      : error.advice;
  const steps = [
    ...(error.hint === '' ? [] : [decide]),
    ...(isRefusal ? ['or select other keys with --prefix'] : []),
    ...(hasBegun ? ['to finish the copy, repeat the command, which writes every key again'] : []),
  ];
  return error.with({
    message: hasBegun ? error.message : `${error.message}\nno key was written`,
    hint: steps.map((step, at) => [at === 0 ? '' : '; ', step]),
    details: { written: 0, uncertain: 0, ...error.details },
  });
}
