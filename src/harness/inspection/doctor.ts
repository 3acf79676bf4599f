// `dsys doctor` checks whether this machine can run a cluster. It leaves nothing behind.

import {
  closeSync,
  existsSync,
  fdatasyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  statfsSync,
  writeSync,
} from 'node:fs';
import { release } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { allClusters, type Cluster, damagedClusters, readCluster } from '../../cluster/cluster.ts';
import { blockPorts, busyPorts, defaultBasePort } from '../../cluster/ports/port-blocks.ts';
import { occupantText, portOccupant } from '../../cluster/ports/port-occupant.ts';
import { runProgram } from '../../cluster/processes/child-process.ts';
import { liveProcess } from '../../cluster/processes/node-process.ts';
import { clusterList } from '../../cluster/status/probe.ts';
import { recoverySteps } from '../../cluster/status/recovery.ts';
import type { ClusterReport } from '../../cluster/status/report.ts';
import type { OpenTransaction } from '../../core/model/status.ts';
import type { LockInfo } from '../../database/client/api.ts';
import { onCluster } from '../../database/faults/diagnosis.ts';
import { readDiskLoss } from '../../database/faults/lost-disks.ts';
import {
  type Advice,
  advice,
  DsysError,
  dsys,
  errorMessage,
  piecesOf,
} from '../../foundation/errors.ts';
import { clusterPaths, homeDirectory } from '../../foundation/home/home.ts';
import { compilerCommand, compilerHint } from '../../foundation/native-code.ts';
import { packageRoot } from '../../foundation/package.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import {
  nodeOfCommand,
  type RunningProgram,
  runningPrograms,
} from '../../foundation/running-programs.ts';
import { findProgram } from '../../foundation/search-path.ts';
import { findInstallation } from '../../simulation/postgres/installation.ts';
import { buildLauncher } from '../servers/launcher/installation.ts';
import { readStatus } from './status.ts';

type Verdict = 'ok' | 'warn' | 'fail';

export interface CheckResult {
  readonly name: string;
  readonly verdict: Verdict;
  readonly found: string;
  /** Empty if there is nothing to do. */
  readonly fix: Advice;
}

type Check = () => CheckResult | Promise<CheckResult>;

const syncSlowMs = 20;
const openFilesMin = 1024;
const spaceMiBMin = 512;
const loadTimeoutMs = 10_000;
/** An open transaction that is older than this is reported as stuck. */
const transactionMsMax = 5000;

/** Runs all checks; one that throws has failed. */
export async function runDoctor(): Promise<CheckResult[]> {
  const checks: Readonly<Record<string, Check>> = {
    'DSYS_HOME writable': homeWritable,
    'disk sync': diskSync,
    'disk space': diskSpace,
    'open files': openFiles,
    'loopback ports': loopbackPorts,
    'zeromq loads': () => packageLoads('zeromq loads', 'zeromq'),
    'storage engine loads': () => packageLoads('storage engine loads', 'classic-level'),
    'simulated PostgreSQL': simulatedPostgres,
    'power cuts and redirect': launcher,
    clusters,
    'locks and transactions': coordination,
    'leftover processes': leftoverProcesses,
  };
  return Promise.all(Object.entries(checks).map(([name, check]) => guarded(name, check)));
}

async function guarded(name: string, check: Check): Promise<CheckResult> {
  try {
    return await check();
  } catch (cause) {
    const found = errorMessage(cause);
    return { name, verdict: 'fail', found, fix: advice`fix this, then run ${dsys`doctor`} again` };
  }
}

/** Nodes inherit the limit of the command that starts them, and need a descriptor for each client. */
async function openFiles(): Promise<CheckResult> {
  const name = 'open files';
  const { readFileLimit } = await import('../../database/transport/descriptors.ts');
  const limit = readFileLimit();
  const found = Number.isFinite(limit) ? `at most ${limit}` : 'unlimited';
  if (limit >= openFilesMin) return { name, verdict: 'ok', found, fix: '' };
  return { name, verdict: 'warn', found, fix: 'nodes accept few clients; raise it: ulimit -n' };
}

/** Only the option `postgres` of `simulate` needs these programs, so their absence is a warning. */
async function simulatedPostgres(): Promise<CheckResult> {
  const name = 'simulated PostgreSQL';
  try {
    const { version, postgres } = await findInstallation();
    const [compiler] = compilerCommand();
    if (findProgram(compiler) === null)
      return { name, verdict: 'warn', found: `${compiler} is not installed`, fix: compilerHint };
    return { name, verdict: 'ok', found: `${version}, ${postgres}`, fix: '' };
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
    return { name, verdict: 'warn', found: error.message, fix: error.advice };
  }
}

/** Only `dsys run` with these two features needs the launcher, so its absence is a warning. */
async function launcher(): Promise<CheckResult> {
  const name = 'power cuts and redirect';
  mkdirSync(homeDirectory(), { recursive: true, mode: 0o700 });
  const directory = mkdtempSync(join(homeDirectory(), '.doctor-'));
  try {
    await buildLauncher(join(directory, 'launcher'), { redirects: true });
    return { name, verdict: 'ok', found: `Linux ${release()}`, fix: '' };
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
    return { name, verdict: 'warn', found: error.message, fix: error.advice };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function homeWritable(): CheckResult {
  const home = homeDirectory();
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const probe = join(home, `.doctor-${process.pid}`);
  closeSync(openSync(probe, 'w', 0o600));
  rmSync(probe);
  return result({ name: 'DSYS_HOME writable', fits: true, found: home, fix: '' });
}

/** Measures the latency of a disk sync, which every acknowledged write waits for. */
function diskSync(): CheckResult {
  const home = homeDirectory();
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const probe = join(home, `.doctor-sync-${process.pid}`);
  const file = openSync(probe, 'w', 0o600);
  try {
    const times = Array.from({ length: 20 }, () => timeOfSync(file)).sort((a, b) => a - b);
    const median = times[10] ?? 0;
    const verdict = median > syncSlowMs ? 'warn' : 'ok';
    const fix = verdict === 'ok' ? '' : 'writes will be slow; move DSYS_HOME to a local SSD';
    return { name: 'disk sync', verdict, found: `median ${median.toFixed(2)} ms`, fix };
  } finally {
    closeSync(file);
    rmSync(probe);
  }
}

function timeOfSync(file: number): number {
  const startedAt = monotonicMs();
  writeSync(file, Buffer.alloc(4096));
  fdatasyncSync(file);
  return monotonicMs() - startedAt;
}

function diskSpace(): CheckResult {
  const { bavail, bsize } = statfsSync(homeDirectory());
  const freeMiB = Math.floor((bavail * bsize) / (1 << 20));
  return result({
    name: 'disk space',
    fits: freeMiB >= spaceMiBMin,
    found: `${freeMiB} MiB free`,
    fix: 'free some disk space',
  });
}

async function loopbackPorts(): Promise<CheckResult> {
  const name = 'loopback ports';
  const busy = await busyPorts(blockPorts(defaultBasePort, 3));
  const last = defaultBasePort + blockPorts(defaultBasePort, 3).length - 1;
  const [port] = busy;
  if (port === undefined)
    return result({ name, fits: true, found: `${defaultBasePort}–${last} free`, fix: '' });
  const occupant = await portOccupant(port);
  const who = occupantText(occupant);
  const fix = advice`${dsys`up`} avoids the ports of other clusters; for other programs, use --base-port N`;
  return { name, verdict: 'warn', found: `${busy.length} in use; ${port} by ${who}`, fix };
}

/** Loads the package in another process, because a broken native module can crash it. */
async function packageLoads(name: string, specifier: string): Promise<CheckResult> {
  const script = `await import('${specifier}')`;
  const args = ['--input-type=module', '-e', script];
  const cwd = packageRoot();
  const run = await runProgram({ file: process.execPath, args, timeoutMs: loadTimeoutMs, cwd });
  const reason = run.output.split('\n').find((line) => line.includes('Error')) ?? 'does not load';
  return result({
    name,
    fits: run.ok,
    found: run.ok ? specifier : reason.trim(),
    fix: addonFix({ platform: process.platform, arch: process.arch, release: release() }, cwd),
  });
}

/** What to do if a native addon does not load. `release` is that of the kernel. */
export function addonFix(
  system: { readonly platform: string; readonly arch: string; readonly release: string },
  root: string,
): string {
  const reinstall = 'install dsys again (npm install, or unpack its archive)';
  if (system.platform !== 'darwin') return reinstall;
  // The addons of zeromq are built for these versions. Darwin 23 is macOS 14.
  const macOsMin = system.arch === 'arm64' ? 14 : 15;
  if (Number.parseInt(system.release, 10) < macOsMin + 9)
    return `update to macOS ${macOsMin} or newer, for which the addons are built`;
  // In a project, the addons are in node_modules next to the dsys package.
  const folder = basename(dirname(root)) === 'node_modules' ? dirname(root) : root;
  const command = `xattr -dr com.apple.quarantine '${folder.replaceAll("'", "'\\''")}'`;
  return `macOS blocks downloaded addons; if you trust these, run ${command}; otherwise ${reinstall}`;
}

async function clusters(): Promise<CheckResult> {
  const [damaged] = damagedClusters();
  if (damaged !== undefined) {
    const { message, advice: fix } = damaged.error;
    return { name: 'clusters', verdict: 'fail', found: message, fix };
  }
  const withLoss = allClusters().filter(({ paths, file }) => readDiskLoss(paths, file) !== null);
  const repairs = new Map<string, Advice>();
  for (const cluster of withLoss) repairs.set(cluster.paths.name, await firstRepair(cluster));
  const list = clusterList(null);
  const partly = list.filter(
    ({ name, running, nodes }) =>
      !repairs.has(name) && running !== null && running > 0 && running < nodes,
  );
  const found = list
    .map(({ name, running, nodes }) => `${name} ${running ?? '-'}/${nodes}`)
    .join(', ');
  const fix = partly.flatMap(({ name }) => ['; ', dsys`up --name ${name}`]).slice(1);
  const starts = partly.length === 0 ? [] : [advice`start the stopped nodes: ${fix}`];
  const fixes = [...repairs.values(), ...starts].flatMap((step) => ['; ', step]).slice(1);
  return {
    name: 'clusters',
    verdict: fixes.length === 0 ? 'ok' : 'warn',
    found: found || 'none',
    fix: fixes.length === 0 ? '' : fixes,
  };
}

async function firstRepair(cluster: Cluster): Promise<Advice> {
  const [step = ''] = recoverySteps(await readStatus(cluster));
  return piecesOf(step).map((piece) =>
    typeof piece === 'string' ? piece : onCluster(piece, cluster.paths),
  );
}

/**
 * Checks for stuck transactions. Locks may be held for any time, but a transaction should end within
 * moments.
 */
async function coordination(): Promise<CheckResult> {
  const name = 'locks and transactions';
  const running = clusterList(null).filter((cluster) => cluster.running !== 0);
  const reports = (await Promise.all(running.map((cluster) => reportsOf(cluster.name)))).flat();
  const found = reports.flatMap(({ cluster, locks, transactions }) => [
    ...locks.map((lock) => `${cluster.name}: ${lockText(lock)}`),
    ...transactions.map((open) => `${cluster.name}: ${transactionText(open)}`),
  ]);
  const isStuck = reports.some(({ transactions }) =>
    transactions.some(({ ageMs }) => ageMs > transactionMsMax),
  );
  return {
    name,
    verdict: isStuck ? 'warn' : 'ok',
    found: found.join('; ') || 'none',
    fix: isStuck ? advice`a partition may have no leader; see ${dsys`status --view raft`}` : '',
  };
}

/**
 * Probes a cluster. Returns nothing if an attached etcd denies access, which is not a problem of this
 * machine.
 */
async function reportsOf(name: string): Promise<readonly ClusterReport[]> {
  try {
    return [await readStatus(readCluster(clusterPaths(name)))];
  } catch (cause) {
    if (cause instanceof DsysError && cause.details.reason === 'permission denied') return [];
    throw cause;
  }
}

function lockText({ name, holder, ageMs, waiting }: LockInfo): string {
  if (holder === null) return `lock ${name} is free again in a moment`;
  const seconds = Math.round((ageMs ?? 0) / 1000);
  return `lock ${name} held by ${holder.value || holder.client} for ${seconds} s, ${waiting} waiting`;
}

function transactionText({ name, keys, ageMs }: OpenTransaction): string {
  return `transaction ${name} locks ${keys} keys for ${Math.round(ageMs)} ms`;
}

function leftoverProcesses(): CheckResult {
  const orphans = findOrphans();
  const found = orphans.map(({ pid, command }) => `pid ${pid} (${command})`).join(', ');
  return {
    name: 'leftover processes',
    verdict: orphans.length === 0 ? 'ok' : 'warn',
    found: found || 'none',
    fix: orphans.length === 0 ? '' : `stop them: kill ${orphans.map(({ pid }) => pid).join(' ')}`,
  };
}

function result(check: {
  readonly name: string;
  readonly fits: boolean;
  readonly found: string;
  /** Shown if the check failed. */
  readonly fix: Advice;
}): CheckResult {
  const { name, fits, found, fix } = check;
  return { name, verdict: fits ? 'ok' : 'fail', found, fix: fits ? '' : fix };
}

function findOrphans(): RunningProgram[] {
  return runningPrograms().filter(({ pid, command }) => {
    const owner = nodeOfCommand(command);
    if (owner === null || dirname(owner.clusterRoot) !== homeDirectory()) return false;
    const paths = clusterPaths(basename(owner.clusterRoot));
    return !existsSync(paths.root) || liveProcess(paths, owner.node)?.pid !== pid;
  });
}
