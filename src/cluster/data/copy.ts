// `dsys copy`: copies keys between clusters, whatever their engines are, and from or to a file. The source
// goes to a temporary file first, because its reading may start over or fail, and must not wait for the
// destination. For a cluster, every entry of that file is checked (check-entries.ts) before any is written
// (bulk-writer.ts).

import { existsSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Db } from '../../database/client/api.ts';
import {
  advice,
  argumentError,
  DsysError,
  dsys,
  ignoreFailure,
  usageError,
} from '../../foundation/errors.ts';
import { clusterNames } from '../../foundation/home/home.ts';
import { adviceForCluster } from '../../foundation/invocation.ts';
import type { Pages } from '../../foundation/pages.ts';
import { count } from '../../foundation/phrases.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import { type Cluster, kindOf, openCluster } from '../cluster.ts';
import { connectTo } from '../connection.ts';
import { adviceWithoutFlags, diagnosed } from '../faults/cluster-facts.ts';
import { writeEntries } from './bulk-writer.ts';
import { type CheckedDestination, type Counts, EntryCheck } from './check-entries.ts';
import { type MovedEntry, rulesOfCluster } from './entry.ts';
import { EntrySpool } from './entry-spool.ts';
import { ExportDraft, type Exporting, expectExportFile } from './export-file.ts';
import { asWriteError, inTmpdir } from './file-draft.ts';
import type { FileOptions, Loss } from './formats.ts';
import { type DataWarning, Remarks, refuseLosses } from './remarks.ts';
import { expectSnapshot, isPath, isSnapshot } from './snapshot.ts';
import { readSourceCluster } from './source-cluster.ts';
import { isSnapshotFile, readSourceFile } from './source-file.ts';

interface CopyOptions extends FileOptions, Exporting {
  readonly prefix: string;
  readonly allow?: readonly Loss[] | undefined;
  /** Rejects unless the user agrees that something is replaced. */
  confirm(question: string): Promise<void>;
  stdin(): AsyncIterable<Uint8Array>;
  /** Runs the writes, so that Ctrl-C waits for their count. Before them, it ends the process at once. */
  interruptible<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result>;
}

export interface Copied extends Counts, Pick<Source, 'consistent'> {
  readonly source: Source['kind'];
  readonly destination: 'cluster' | 'file';
  readonly warnings: readonly DataWarning[];
}

interface Source {
  readonly kind: 'cluster' | 'snapshot' | 'file';
  readonly warnings: readonly DataWarning[];
  /** Whether the entries are those of one instant. Undefined if a file does not say. */
  readonly consistent?: boolean | undefined;
}

interface Sink {
  /** Holds its temporary files. */
  readonly directory: TemporaryDirectory;
  /** Replaces any earlier entries. The destination does not change yet. */
  save(pages: Pages<MovedEntry>): Promise<void>;
  finish(): Promise<Written>;
}

/** A cluster, or the path of a file. */
type Origin = Cluster | string;
type Written = Omit<Copied, 'source' | 'destination'>;
type Checked = Pick<Copied, 'keys' | 'warnings'>;
type Side = 'from' | 'to';

/** `from` names a snapshot or a file only if no cluster has this name. `-` is stdin or stdout. */
export async function copyKeys(from: string, to: string, options: CopyOptions): Promise<Copied> {
  const isExport = to === '-' || (isPath(to) && !to.includes('://'));
  const copy = async (origin: Origin): Promise<Copied> => {
    const name = from === '-' ? 'stdin' : from;
    expectUsedFlags(origin, isExport, { ...options, name });
    const sink = await (isExport ? fileSink(to, options) : clusterSink(origin, to, options));
    try {
      options.progress.begin(`reading ${name}`);
      const { kind, consistent, warnings } = await readSource(origin, { ...options, name }, sink);
      refuseLosses(warnings, options.allow);
      const written = await sink.finish();
      return {
        source: kind,
        destination: isExport ? 'file' : 'cluster',
        consistent,
        ...written,
        warnings: [...warnings, ...written.warnings, ...emptyPrefix(written, options)],
      };
    } finally {
      await sink.directory.remove();
    }
  };
  try {
    return await (from === '-' ? withStdinFile(options, copy) : copy(await findOrigin(from)));
  } catch (cause) {
    if (cause instanceof DsysError && 'side' in cause.details) throw withNextStep(cause, from);
    throw isExport && to !== '-' ? asWriteError(to, cause) : cause;
  }
}

/** A prefix that selects nothing is usually mistyped. */
function emptyPrefix({ keys, warnings }: Checked, { prefix }: CopyOptions): readonly DataWarning[] {
  const remarks = new Remarks();
  if (keys === 0 && warnings.length === 0 && prefix !== '')
    remarks.add('prefix', JSON.stringify(prefix));
  return remarks.warnings;
}

/** The last step before the first write. A dry run fails where the copy would, but asks nothing. */
async function approve(checked: Checked, question: string | null, options: CopyOptions) {
  refuseLosses([...checked.warnings, ...emptyPrefix(checked, options)], options.allow);
  if (question !== null && !options.dryRun) await options.confirm(question);
}

async function findOrigin(from: string): Promise<Origin> {
  if (!clusterNames().includes(from) && isSnapshot(from)) return expectSnapshot(from);
  return openCluster(from).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || cause.code !== 'cluster-not-found') throw cause;
    if (existsSync(from)) throw cause.with({ hint: `to load the file, write ./${from}` });
    throw cause.with({
      hint: advice`name a cluster, a file, or a snapshot from ${dsys`snapshot ls`}`,
    });
  });
}

/** The beginning of a file is read several times to find its format, so stdin is saved first. */
async function withStdinFile(
  { stdin }: CopyOptions,
  work: (path: string) => Promise<Copied>,
): Promise<Copied> {
  const directory = await inTmpdir(() => new TemporaryDirectory(join(tmpdir(), 'dsys-copy-')));
  const path = join(directory.path, 'stdin');
  try {
    await inTmpdir(() => writeFile(path, stdin()));
    return await work(path);
  } finally {
    await directory.remove();
  }
}

/** At most one side is a file other than a snapshot, so it is clear which side the flags describe. */
function expectUsedFlags(origin: Origin, isExport: boolean, options: CopyOptions): void {
  const { key, format, encoding, header } = options;
  const isImport = typeof origin === 'string' && !isSnapshotFile(origin, options);
  if (isImport && isExport)
    throw argumentError(
      'only a cluster or a snapshot can be copied to a file',
      'load the file into a cluster first',
    );
  if (key !== undefined && (!isImport || format === 'etcd' || format === 'consul'))
    throw usageError(
      '--key names a column, but the source is not a table',
      'to select keys, use --prefix',
    );
  if (format !== undefined && typeof origin !== 'string' && !isExport)
    throw usageError(
      '--format describes a file, but neither side is one',
      'the name of a file needs a dot or a slash',
    );
  const ofImport = encoding !== undefined ? '--encoding' : header !== undefined && '--[no-]header';
  if (ofImport && !isImport)
    throw usageError(
      `${ofImport} describes a file to load, but the source is a cluster or a snapshot`,
      `leave it out${isExport ? '; an export is UTF-8, and a table has a header' : ''}`,
    );
  if (header === false && key !== undefined)
    throw usageError(
      '--key names a column of the header, so it cannot be combined with --no-header',
      'add a header to the file, or leave out --key',
    );
}

/** Includes a snapshot that is damaged or has a later format, which may still be the only backup. */
function holdsSnapshot(path: string): boolean {
  try {
    return path !== '-' && existsSync(path) && isSnapshotFile(path, {});
  } catch (cause) {
    // A file that is not text is not a snapshot.
    return ignoreFailure(cause) ?? false;
  }
}

async function fileSink(path: string, options: CopyOptions): Promise<Sink> {
  const file = expectExportFile(path, options.format);
  // With its arguments in the wrong order, the command would otherwise destroy a backup.
  if (holdsSnapshot(path))
    throw new DsysError({
      code: 'already-exists',
      message: `${path} is a snapshot, which an export does not replace`,
      hint: 'name another file; to load the snapshot, put it before the cluster',
    });
  const run: typeof inTmpdir = path === '-' || options.dryRun ? inTmpdir : async (work) => work();
  const draft = await run(() => new ExportDraft(file, options));
  return {
    directory: draft.directory,
    save: (pages) => run(() => draft.write(pages)),
    async finish() {
      const { result } = draft;
      const replaces = path !== '-' && existsSync(path) && statSync(path).size > 0;
      const question = `replace ${path} by an export of ${count(result.keys, 'key')}?`;
      await approve(result, replaces ? question : null, options);
      await draft.finish();
      return { ...result, overwritten: null };
    },
  };
}

async function clusterSink(origin: Origin, name: string, options: CopyOptions): Promise<Sink> {
  const to = await openCluster(name).catch((cause: unknown) => {
    if (!(cause instanceof DsysError) || cause.code !== 'cluster-not-found') throw cause;
    throw cause.with({
      hint: advice`name a cluster from ${dsys`ls`}, or a file such as ${name}.csv`,
    });
  });
  if (typeof origin !== 'string' && origin.paths.root === to.paths.root)
    throw argumentError(
      `${to.paths.name} cannot be copied to itself`,
      advice`name two clusters; ${dsys`ls`} lists them`,
    );
  const spool = await inTmpdir(() => new EntrySpool(to.file.settings.partitions));
  let check: EntryCheck;
  return {
    directory: spool.directory,
    save(pages) {
      check = new EntryCheck(rulesOfCluster(to));
      return inTmpdir(() => spool.write(check.inspect(pages)));
    },
    finish: () => copyEntries(spool, check, to, options),
  };
}

async function readSource(origin: Origin, options: CopyOptions, { save }: Sink): Promise<Source> {
  if (typeof origin === 'string') return readSourceFile(origin, options, save);
  try {
    return { kind: 'cluster', ...(await readSourceCluster(origin, options, save)) };
  } catch (cause) {
    throw attributed('from', origin, cause);
  }
}

function copyEntries(
  spool: EntrySpool,
  check: EntryCheck,
  cluster: Cluster,
  options: CopyOptions,
): Promise<Written> {
  return withDestination(cluster, async (to) => {
    const counts = await check.finish(spool, to, options);
    const checked = { ...counts, warnings: check.remarks.warnings };
    await approve(checked, overwriteQuestion(cluster, counts), options);
    if (options.dryRun) return checked;
    const remarks = new Remarks();
    const keys = await options.interruptible((signal) =>
      writeEntries(spool, to, { ...options, keys: counts.keys, remarks, signal }),
    );
    return { ...counts, keys, warnings: remarks.warnings };
  });
}

/** An attached cluster may be in production, and `dsys attach` has made it the default. */
function overwriteQuestion(cluster: Cluster, { overwritten }: Counts): string | null {
  if (kindOf(cluster) !== 'attached' || overwritten === 0) return null;
  const keys = overwritten === null ? 'an unknown number of keys' : count(overwritten, 'key');
  return `overwrite ${keys} of the attached cluster ${cluster.paths.name}?`;
}

async function withDestination<Result>(
  cluster: Cluster,
  work: (to: CheckedDestination) => Promise<Result>,
): Promise<Result> {
  const { file } = cluster;
  const withDb = async (db: Db): Promise<Result> => {
    const to = { db, ...rulesOfCluster(cluster) };
    if (file.etcd === undefined) return work(to);
    const { WriteCheck } = await import('../../database/etcd/write-check.ts');
    const check = new WriteCheck(file.etcd, file);
    return work({ ...to, check }).finally(() => check.close());
  };
  try {
    const db = await connectTo(cluster);
    return await withDb(db).finally(() => db.close());
  } catch (cause) {
    throw attributed('to', cluster, cause);
  }
}

/** Names the cluster in the message and in the hint. */
function attributed(side: Side, cluster: Cluster, cause: unknown): unknown {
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
    message:
      hasBegun || 'refused' in error.details
        ? error.message
        : `${error.message}\nno key was written`,
    hint: steps.map((step, at) => [at === 0 ? '' : '; ', step]),
    details: { written: 0, uncertain: 0, ...error.details },
  });
}
