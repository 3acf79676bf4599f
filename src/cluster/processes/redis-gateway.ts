// The process that serves a cluster to Redis clients (src/redis). Its files are in a directory beside those
// of the nodes, with a name that no node can have, so it is found and stopped like a node.

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expectCapability, unsupported } from '../../database/client/capabilities.ts';
import { readTextIfAny, writeFileWhole } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, nodePaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { withStartLock } from '../lock-files.ts';
import { assertPortsFree } from '../ports/port-blocks.ts';
import { type GatewayReport, nodeState } from '../status/report.ts';
import { lastLines } from './logs.ts';
import { liveProcess, stopNode } from './node-process.ts';
import {
  isFromBeforeBoot,
  type PidRecord,
  processCommand,
  readLastAction,
  readPidRecord,
  readSeenFaults,
  recordedProcess,
} from './processes.ts';
import { gatewayName, startSidecar } from './sidecar.ts';

interface RedisGateway {
  readonly port: number;
  readonly pid: number;
}

const program = 'dist/lib/redis/main.js';
const stopMsMax = 5000;

/** Returns the gateway's process name as a list, which is empty if the cluster has no gateway. */
export function gatewayOf(paths: ClusterPaths): readonly string[] {
  return gatewayPort(paths) === null ? [] : [gatewayName];
}

/**
 * Returns the gateway's port, even while it is stopped: it restarts with the cluster until `dsys redis
 * --stop`.
 */
export function gatewayPort(paths: ClusterPaths): number | null {
  // Most clusters never had a gateway. Without a pid file, `runningGateway` would search all processes.
  if (!existsSync(nodePaths(paths, gatewayName).root)) return null;
  const saved = Number(readTextIfAny(portFile(paths)));
  return runningGateway(paths)?.port ?? (saved > 0 ? saved : null);
}

function portFile(paths: ClusterPaths): string {
  return join(nodePaths(paths, gatewayName).root, 'port');
}

export function gatewayReport(paths: ClusterPaths): GatewayReport | null {
  const port = gatewayPort(paths);
  if (port === null) return null;
  const files = nodePaths(paths, gatewayName);
  const record = readPidRecord(files);
  const condition = record === null ? 'gone' : recordedProcess(record).condition;
  const ageMs = record === null ? 0 : Math.max(0, wallMs() - record.startedAt);
  const state = nodeState({
    record,
    condition,
    ageMs,
    lastAction: readLastAction(files),
    exit: null,
    beforeBoot: record !== null && isFromBeforeBoot(record),
    // These fields are about failure detection between nodes, in which the gateway takes no part.
    answered: true,
    observers: 0,
    suspectedBy: 0,
  });
  const isLive = condition !== 'gone' && record !== null;
  return {
    name: gatewayName,
    state,
    address: `127.0.0.1:${port}`,
    pid: isLive ? record.pid : null,
    uptimeMs: isLive ? ageMs : null,
  };
}

/** Returns the cluster's running gateway, or null if there is none. */
export function runningGateway(paths: ClusterPaths): RedisGateway | null {
  const record = liveProcess(paths, gatewayName);
  const command = record === null ? null : processCommand(record.pid);
  const port = /--port (\d+)/.exec(command ?? '')?.[1];
  return record === null || port === undefined ? null : { port: Number(port), pid: record.pid };
}

/** Rejects if another program uses the port, or if the cluster has a gateway at another one. */
export async function assertGatewayFits(paths: ClusterPaths, port: number): Promise<void> {
  const running = runningGateway(paths);
  const move = advice`use another port: ${dsys`up --redis ${port + 1} --name ${paths.name}`}`;
  const leaveOut = advice`or do without Redis clients: ${dsys`redis --stop --name ${paths.name}`}`;
  if (running === null) await assertPortsFree([port], advice`${move}; ${leaveOut}`);
  else if (running.port !== port) throw otherPort(paths, running, port);
}

/** Starts the gateway unless it is already running, and resolves when it accepts clients. */
export async function startGateway(cluster: Cluster, port: number): Promise<RedisGateway> {
  expectCapability(kindOf(cluster), 'redis');
  if (kindOf(cluster) === 'attached')
    throw unsupported(
      'attached',
      'Redis clients, because the gateway has no login of its own',
      advice`start a local one: ${dsys`up --engine etcd --name other --redis ${port}`}`,
    );
  const { paths, nodes } = cluster;
  if (nodes.every((node) => liveProcess(paths, node) === null)) throw notRunning(paths);
  return withStartLock(paths, async () => {
    await assertGatewayFits(paths, port);
    const running = runningGateway(paths);
    const files = nodePaths(paths, gatewayName);
    // The directory of a running gateway may have been deleted, and `gatewayPort` looks for it.
    mkdirSync(files.root, { recursive: true, mode: 0o700 });
    if (running !== null) return running;
    const isReady = (started: PidRecord): boolean => readSeenFaults(files, started) !== null;
    const args = ['--port', String(port)];
    const record = await startSidecar(paths, { name: gatewayName, program, args, isReady });
    if (record === null) throw notStarted(files.log);
    writeFileWhole(portFile(paths), `${port}\n`);
    return { port, pid: record.pid };
  });
}

/** Restarts the gateway at its previous port, if the cluster has one. */
export async function resumeGateway(cluster: Cluster): Promise<RedisGateway | null> {
  const port = gatewayPort(cluster.paths);
  return port === null ? null : startGateway(cluster, port);
}

/**
 * Stops the gateway permanently, so it does not restart with the cluster. Returns false if it was not
 * running.
 */
export async function stopGateway(paths: ClusterPaths): Promise<boolean> {
  rmSync(portFile(paths), { force: true });
  if (liveProcess(paths, gatewayName) === null) return false;
  await stopNode({ paths }, gatewayName, stopMsMax);
  return true;
}

function notRunning({ name }: ClusterPaths): DsysError {
  return new DsysError({
    code: 'not-running',
    message: `cluster ${name} is not running`,
    hint: advice`start it: ${dsys`up --name ${name}`}`,
  });
}

function otherPort({ name }: ClusterPaths, { port }: RedisGateway, wanted: number): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `cluster ${name} already has a Redis gateway at port ${port}`,
    hint: [
      advice`use it, or move it: ${dsys`redis --stop --name ${name}`}; `,
      advice`${dsys`redis --port ${wanted} --name ${name}`}`,
    ],
    details: { port },
  });
}

function notStarted(log: string): DsysError {
  const lines = lastLines(log, 8);
  return new DsysError({
    code: 'start-failed',
    message: `the Redis gateway did not start:${lines.map((line) => `\n    ${line}`).join('')}`,
    hint: advice`see ${log}; ${dsys`doctor`} checks this machine`,
  });
}
