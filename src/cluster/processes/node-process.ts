// Starts, signals and waits for the processes of one node. Signals go only to the process recorded in
// the pid file (pid and start time) and, for a server of the user, to those that it has started.

import { existsSync, mkdirSync, rmSync, truncateSync } from 'node:fs';
import { constants } from 'node:os';
import { dirname } from 'node:path';
import type { NodeId } from '../../core/model/ids.ts';
import { writeFileWhole } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys, ifFlag } from '../../foundation/errors.ts';
import { type ClusterPaths, type NodePaths, nodePaths } from '../../foundation/home/home.ts';
import { ownEnvironment } from '../../foundation/package.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type RunningProgram, runningPrograms } from '../../foundation/running-programs.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { Cluster } from '../cluster.ts';
import { waitUntil } from '../wait-until.ts';
import { spawnDetached } from './child-process.ts';
import { programOf } from './known-bugs.ts';
import {
  hasEnded,
  nodeArguments,
  type PidRecord,
  type ProcessCondition,
  type ProcessId,
  ProcessTable,
  ProcessTree,
  processFacts,
  readPidFile,
  readPidRecord,
  recordedProcess,
  send,
  signalIfAlive,
  writeLastAction,
  writePidRecord,
} from './processes.ts';
import { noteSharedMemory } from './shared-memory.ts';

export type SignalName = NodeJS.Signals;

const pollMs = 5;

/**
 * Returns the environment for nodes. NODE_EXTRA_CA_CERTS is removed, because nodes do not use TLS and
 * reading it doubles their startup time. etcd gets its ETCD_ variables as flags (etcd-plan.ts), so they are
 * removed too, except ETCD_UNSUPPORTED_ARCH, which some machines need.
 */
function nodeEnvironment(): NodeJS.ProcessEnv {
  const isUsed = (name: string) =>
    name === 'ETCD_UNSUPPORTED_ARCH' || !/^(NODE_EXTRA_CA_CERTS$|ETCD_)/.test(name);
  return Object.fromEntries(Object.entries(ownEnvironment()).filter(([name]) => isUsed(name)));
}

/** The command that starts a regular dsys node. */
function nodeCommand(cluster: ClusterPaths, node: string): readonly string[] {
  return [process.execPath, programOf(cluster), ...nodeArguments(cluster.root, node)];
}

/**
 * Starts the node's process and records its pid. Returns immediately; the node may still fail. If
 * the pid cannot be recorded, the process is killed, because no later command could find it. V8
 * flags are avoided: with any, Node recompiles its built-in modules at each start.
 */
export async function spawnNode(
  cluster: ClusterPaths,
  node: string,
  command: readonly string[] = nodeCommand(cluster, node),
): Promise<PidRecord> {
  const paths = preparePaths(cluster, node);
  // If this command is killed before it records the new pid, the old record would hide the process. With an
  // empty file, it is found by its command line. The file stays, as evidence that the node has run before.
  if (existsSync(paths.pid)) truncateSync(paths.pid);
  // The user's DSYS_HOME may be relative to another directory.
  const env = { ...nodeEnvironment(), DSYS_HOME: dirname(cluster.root) };
  const pid = spawnDetached({ command, cwd: cluster.root, env }, paths.log);
  return recordOrKill(paths, { ...identify(pid, node, paths), startedAt: wallMs() });
}

export function preparePaths(cluster: ClusterPaths, node: string): NodePaths {
  const paths = nodePaths(cluster, node);
  mkdirSync(paths.root, { recursive: true, mode: 0o700 });
  for (const old of [paths.exit, paths.exitStatus, paths.lastAction]) rmSync(old, { force: true });
  return paths;
}

export function identify(pid: number | null, node: string, paths: NodePaths): ProcessId {
  const startTime = pid === null ? null : processFacts(pid).startTime;
  if (pid === null || startTime === null) throw spawnFailed(node, paths.log);
  return { pid, startTime };
}

export async function recordOrKill(paths: NodePaths, record: PidRecord): Promise<PidRecord> {
  try {
    writePidRecord(paths, record);
    return record;
  } catch (cause) {
    await killProcess(record);
    throw cause;
  }
}

/** Kills the process, and resolves when it is gone. */
export async function killProcess(record: PidRecord | null): Promise<void> {
  if (record !== null) await endProcess(record, ['SIGKILL'], effectLimitMs);
}

/** Sends the signals and waits until all processes of the node are gone. Resolves to false on timeout. */
async function endProcess(
  record: PidRecord,
  signals: readonly SignalName[],
  timeoutMs: number,
): Promise<boolean> {
  if (!record.isGroup) {
    for (const signal of signals) signalProcess(record, signal);
    return waitForCondition(record, 'gone', timeoutMs);
  }
  const tree = new ProcessTree(record);
  const isKill = signals.includes('SIGKILL');
  // Freeze the tree first, so that it cannot fork and no member reacts to the death of another.
  await tree.freeze(timeoutMs);
  noteSharedMemory(
    record,
    tree.members().map(({ pid }) => pid),
  );
  for (const signal of isKill ? signals : new Set([...signals, 'SIGCONT'] as const))
    tree.signal(signal);
  const ask = () =>
    ((isKill ? !tree.signal('SIGKILL') : tree.isGone) && !isMonitored(record)) || null;
  return (await waitUntil({ ask, everyMs: pollMs, timeoutMs })) !== null;
}

/**
 * Is the server's monitor still running? False once the exit status is written, and for nodes without a
 * monitor.
 */
export function isMonitored({ server }: PidRecord): boolean {
  return server !== undefined && recordedProcess(server.monitor).condition !== 'gone';
}

/** Kills what crashed servers have left behind, such as the child of a script. */
export async function killLeftovers(
  cluster: ClusterPaths,
  nodes: readonly string[],
): Promise<void> {
  const records = nodes.flatMap((node) => readPidFile(nodePaths(cluster, node)) ?? []);
  const ended = records.filter((record) => recordedProcess(record).condition === 'gone');
  await Promise.all(ended.map(killProcess));
}

/** The node's process, if it is running or paused. */
export function liveProcess(
  cluster: ClusterPaths,
  node: string,
  listPrograms = runningPrograms,
): PidRecord | null {
  const record = readPidRecord(nodePaths(cluster, node), listPrograms);
  return record !== null && recordedProcess(record).condition !== 'gone' ? record : null;
}

/**
 * The nodes that are running or paused. Lists the machine's processes at most once. Even a new cluster needs
 * that list: if the directory of an earlier one was deleted, its nodes would write into the new directory.
 */
export function liveNodes(cluster: ClusterPaths, nodes: readonly string[]): readonly string[] {
  let programs: RunningProgram[] | undefined;
  const listOnce = () => (programs ??= runningPrograms());
  return nodes.filter((node) => liveProcess(cluster, node, listOnce) !== null);
}

/** The node of every process that belongs to one, by pid. */
export function nodesByPid(
  { paths, file }: Cluster,
  table = new ProcessTable(),
): ReadonlyMap<number, NodeId> {
  const nodes = new Map<number, NodeId>();
  for (const { node } of file.members) {
    const record = readPidRecord(nodePaths(paths, node));
    for (const { pid } of record === null ? [] : new ProcessTree(record).members(table))
      nodes.set(pid, node);
  }
  return nodes;
}

/** Is the node's process running? False while it is paused. */
export function isRunning(cluster: ClusterPaths, node: string): boolean {
  const record = liveProcess(cluster, node);
  return record !== null && recordedProcess(record).condition === 'running';
}

/** Returns false if the process no longer exists. */
export function signalProcess(record: PidRecord, signal: SignalName): boolean {
  if (record.isGroup) return new ProcessTree(record).signal(signal);
  if (recordedProcess(record).condition === 'gone') return false;
  signalIfAlive(record.pid, signal);
  return true;
}

/** Resolves to false on timeout. */
export async function waitForCondition(
  record: PidRecord,
  wanted: ProcessCondition,
  timeoutMs: number,
): Promise<boolean> {
  const ask = () => recordedProcess(record).condition === wanted || null;
  return (await waitUntil({ ask, everyMs: pollMs, timeoutMs })) !== null;
}

export function spawnFailed(node: string, log: string): DsysError {
  return new DsysError({
    code: 'start-failed',
    message: `could not start the process of ${node}`,
    hint: advice`see ${log}; ${dsys`doctor`} checks this machine`,
  });
}

export const signalNames = Object.keys(constants.signals) as SignalName[];

// Stops, kills, pauses and resumes one node, and waits until the operating system shows the effect.
// The intention is recorded before the signal is sent, so that `dsys status` does not report a
// crash.

type Located = Pick<Cluster, 'paths'>;

/** Usually milliseconds; longer if the process is in an uninterruptible disk wait. */
const effectLimitMs = 5000;

/**
 * Signals that do not end a node, because Node.js or the system handles or ignores them. This includes the
 * terminal's stop signals, because nodes have no terminal.
 */
const harmless: readonly string[] = [
  ...['SIGUSR1', 'SIGUSR2', 'SIGPIPE', 'SIGCHLD', 'SIGURG', 'SIGXFSZ', 'SIGWINCH', 'SIGINFO'],
  ...['SIGTSTP', 'SIGTTIN', 'SIGTTOU'],
];

/** What a node does when it gets this signal. */
export function effectOf(signal: SignalName): 'kill' | 'pause' | 'resume' | 'none' {
  if (signal === 'SIGSTOP') return 'pause';
  if (signal === 'SIGCONT') return 'resume';
  return harmless.includes(signal) ? 'none' : 'kill';
}

export async function killNode(
  cluster: Located,
  node: string,
  signal: SignalName,
): Promise<number> {
  const effect = effectOf(signal);
  if (effect === 'pause') return pauseNode(cluster, node);
  if (effect === 'resume') return resumeNode(cluster, node);
  const record = expectProcess(cluster, node);
  if (effect === 'none') signalProcess(record, signal);
  else {
    writeLastAction(nodePaths(cluster.paths, node), record, { action: 'kill', signal });
    await endNode(node, record, [signal], effectLimitMs);
  }
  return record.pid;
}

/** Like a power failure: the node also loses what it has written, but not synced. */
export async function cutPower(cluster: Located, node: string): Promise<number> {
  const record = expectProcess(cluster, node);
  const paths = nodePaths(cluster.paths, node);
  writeLastAction(paths, record, { action: 'kill', signal: 'SIGKILL' });
  writeFileWhole(paths.powerCut, `${JSON.stringify({ pid: record.pid })}\n`);
  await endNode(node, record, waking(record, 'SIGUSR2'), effectLimitMs);
  return record.pid;
}

/** Sends SIGTERM or the stop signal of its service, which lets the node drain. Resumes a paused node. */
export async function stopNode(cluster: Located, node: string, timeoutMs: number): Promise<number> {
  const record = expectProcess(cluster, node);
  const paths = nodePaths(cluster.paths, node);
  const signal = signalNames.find((name) => name === record.server?.stopSignal) ?? 'SIGTERM';
  writeLastAction(paths, record, { action: 'stop', signal });
  await endNode(node, record, waking(record, signal), timeoutMs);
  return record.pid;
}

export async function pauseNode(cluster: Located, node: string): Promise<number> {
  const record = expectProcess(cluster, node);
  if (record.isGroup) await new ProcessTree(record).freeze(effectLimitMs);
  else signalProcess(record, 'SIGSTOP');
  await waitForCondition(record, 'paused', effectLimitMs);
  return record.pid;
}

function processesOf(cluster: Located, nodes: readonly string[]) {
  const table = new ProcessTable();
  return nodes
    .flatMap((node) => liveProcess(cluster.paths, node) ?? [])
    .flatMap((record) => new ProcessTree(record).members(table));
}

/**
 * The port of an exiting server may still be open when its clients have lost their connections. Returns the
 * pids that have not ended in time.
 */
export async function waitForExits(cluster: Cluster, timeoutMs: number): Promise<number[]> {
  const exiting = processesOf(cluster, cluster.nodes).filter(({ isExiting }) => isExiting);
  await waitUntil({ ask: () => exiting.every(hasEnded) || null, everyMs: 2, timeoutMs });
  return exiting.filter((each) => !hasEnded(each)).map(({ pid }) => pid);
}

/**
 * Stops all processes of these nodes as soon as `moment` resolves. They are listed beforehand, because that
 * takes milliseconds. Returns a function that resumes them.
 */
export async function freezeNodesAt(
  cluster: Located,
  nodes: readonly string[],
  moment: () => Promise<unknown>,
): Promise<() => void> {
  const running = processesOf(cluster, nodes).filter(({ isPaused }) => !isPaused);
  await moment();
  for (const { pid } of running) send(pid, 'SIGSTOP');
  return () => {
    for (const { pid } of running.toReversed()) send(pid, 'SIGCONT');
  };
}

export async function resumeNode(cluster: Located, node: string): Promise<number> {
  const record = expectProcess(cluster, node);
  signalProcess(record, 'SIGCONT');
  await waitForCondition(record, 'running', effectLimitMs);
  return record.pid;
}

function expectProcess(cluster: Located, node: string): PidRecord {
  const record = liveProcess(cluster.paths, node);
  if (record !== null) return record;
  throw new DsysError({
    code: 'not-running',
    message: `${node} is not running`,
    hint: advice`start it: ${dsys`start ${node}`}`,
    details: { node },
  });
}

/** Adds SIGCONT for a paused process, which handles a signal only after it is resumed. */
function waking(record: PidRecord, signal: SignalName): readonly SignalName[] {
  return recordedProcess(record).condition === 'paused' ? [signal, 'SIGCONT'] : [signal];
}

async function endNode(
  node: string,
  record: PidRecord,
  signals: readonly SignalName[],
  timeoutMs: number,
): Promise<void> {
  if (await endProcess(record, signals, timeoutMs)) return;
  throw new DsysError({
    code: 'still-running',
    message: `${node} (pid ${record.pid}) is still running after ${formatDuration(timeoutMs)}`,
    hint: [
      ifFlag('timeout', 'wait longer (--timeout 60s), or '),
      advice`force it to stop: ${dsys`kill ${node}`}`,
    ],
    details: { node, pid: record.pid, timeoutMs },
  });
}
