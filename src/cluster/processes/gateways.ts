// The processes that serve a cluster to Redis clients (src/redis) and to HTTP clients (src/ui/http-api). Each
// has a directory beside those of the nodes, with a name that no node can have, so it is found and stopped
// like a node.

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  type ClusterKind,
  expectCapability,
  unsupported,
} from '../../database/client/capabilities.ts';
import { readTextIfAny, writeFileWhole } from '../../foundation/atomic-files.ts';
import { advice, type Command, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, nodePaths } from '../../foundation/home/home.ts';
import { chosenToken, newToken, storedToken, tokenFile } from '../../foundation/home/token-file.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { processCommand } from '../../foundation/running-programs.ts';
import { type Cluster, kindOf, knownBlocks } from '../cluster.ts';
import { withStartLock } from '../lock-files.ts';
import { assertPortsFree, blockSize, busyPorts, type PortBlock } from '../ports/port-blocks.ts';
import { type ClusterReport, type GatewayReport, nodeState } from '../status/report.ts';
import { lastLines } from './logs.ts';
import { liveProcess, stopNode } from './node-process.ts';
import {
  isFromBeforeBoot,
  type PidRecord,
  readLastAction,
  readPidRecord,
  readSeenFaults,
  recordedProcess,
} from './processes.ts';
import {
  gatewayName,
  type Protocol,
  protocols,
  protocolTitles,
  type Sidecar,
  startSidecar,
} from './sidecar.ts';

interface RunningGateway {
  readonly port: number;
  readonly pid: number;
}

/** The port of each gateway that a cluster has. */
export type GatewayPorts = readonly (readonly [protocol: Protocol, port: number])[];

/** The commands that start a gateway for a running cluster, and that stop it permanently. */
const commands = {
  redis: { start: ['redis', '--port'], stop: ['redis', '--stop'] },
  http: { start: ['up', '--http'], stop: ['serve', '--stop'] },
};
const stopMsMax = 5000;

export function startCommand(cluster: string, protocol: Protocol, port: number): Command {
  return dsys`${commands[protocol].start} ${port} --name ${cluster}`;
}

/**
 * Returns the process names of the cluster's gateways. A command that came over HTTP leaves out the gateway
 * that waits for its result, so `down` can be followed by `up`.
 */
export function gatewaysOf(
  paths: ClusterPaths,
  among: readonly Protocol[] = protocols,
): readonly string[] {
  const isOther = (each: Protocol) => runningGateway(paths, each)?.pid !== process.ppid;
  return among
    .filter((each) => gatewayPort(paths, each) !== null && isOther(each))
    .map(gatewayName);
}

/** Returns the gateway's port, even while it is stopped: it restarts with the cluster until `--stop`. */
export function gatewayPort(paths: ClusterPaths, protocol: Protocol): number | null {
  // Most clusters never had a gateway. Without a pid file, `runningGateway` would search all processes.
  if (!existsSync(nodePaths(paths, gatewayName(protocol)).root)) return null;
  const saved = Number(readTextIfAny(portFile(paths, protocol)));
  return runningGateway(paths, protocol)?.port ?? (saved > 0 ? saved : null);
}

function portFile(paths: ClusterPaths, protocol: Protocol): string {
  return join(nodePaths(paths, gatewayName(protocol)).root, 'port');
}

/** The HTTP gateway writes its pid to this file when it accepts clients. */
export function listeningFile(paths: ClusterPaths): string {
  return join(nodePaths(paths, gatewayName('http')).root, 'listening');
}

export function gatewayReports(paths: ClusterPaths): Pick<ClusterReport, Protocol> {
  const http = gatewayReport(paths, 'http');
  return {
    redis: gatewayReport(paths, 'redis'),
    http: http && { ...http, url: `http://${http.address}`, tokenFile: tokenFile(paths) },
  };
}

function gatewayReport(paths: ClusterPaths, protocol: Protocol): GatewayReport | null {
  const port = gatewayPort(paths, protocol);
  if (port === null) return null;
  const name = gatewayName(protocol);
  const files = nodePaths(paths, name);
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
    name,
    state,
    address: `127.0.0.1:${port}`,
    pid: isLive ? record.pid : null,
    uptimeMs: isLive ? ageMs : null,
  };
}

/** Returns the cluster's running gateway, or null if there is none. */
export function runningGateway(paths: ClusterPaths, protocol: Protocol): RunningGateway | null {
  const record = liveProcess(paths, gatewayName(protocol));
  const command = record === null ? null : processCommand(record.pid);
  const port = /--port (\d+)/.exec(command ?? '')?.[1];
  return record === null || port === undefined ? null : { port: Number(port), pid: record.pid };
}

/** The ports that an `up` asks for. */
export interface PortRequest {
  readonly paths: ClusterPaths;
  readonly wanted: Partial<Record<Protocol, number>>;
  readonly block: PortBlock;
  /** The flags that the user gave. */
  readonly words: readonly string[];
}

/** Returns the gateways that `up` starts: those that are wanted, and those that the cluster had before. */
export async function planGateways(request: PortRequest, kind: ClusterKind): Promise<GatewayPorts> {
  const ports = wantedPorts(request);
  for (const [protocol, port] of ports) {
    if (protocol === 'redis') expectCapability(kind, 'redis');
    // An invalid token is refused before any node starts.
    if (protocol === 'http') chosenToken();
    await assertGatewayFits(request, protocol, port);
  }
  return ports;
}

function wantedPorts({ paths, wanted }: PortRequest): GatewayPorts {
  return protocols.flatMap((protocol) => {
    const port = wanted[protocol] ?? gatewayPort(paths, protocol);
    return port === null ? [] : [[protocol, port] as const];
  });
}

/** The same `up`, with a free port for each gateway whose port is in use. */
export async function upOnFreePorts(request: PortRequest, basePort?: number): Promise<Command> {
  const { paths, block, words } = request;
  const ports = wantedPorts(request);
  const blocks = [{ ...block, basePort: basePort ?? block.basePort }, ...knownBlocks()];
  const taken = ports.map(([, port]) => port);
  const isTaken = async (port: number) =>
    taken.includes(port) ||
    blocks.some((each) => port >= each.basePort && port < each.basePort + blockSize(each.nodes)) ||
    (await isBusy(port));
  const changes = new Map<string, string | number>();
  if (basePort !== undefined) changes.set('--base-port', basePort);
  for (const [protocol, port] of ports) {
    if (runningGateway(paths, protocol) !== null || !(await isBusy(port))) continue;
    let free = port;
    while (await isTaken(free)) free = free < 65_535 ? free + 1 : 1024;
    taken.push(free);
    changes.set(`--${protocol}`, free);
  }
  const isReplaced = (flag = '') => flag === '--name' || changes.has(flag);
  const kept = words.filter(
    (word, at) =>
      !['--', '--json'].includes(word) &&
      !isReplaced(word.replace(/=.*/s, '')) &&
      !isReplaced(words[at - 1]),
  );
  return dsys`up --name ${[paths.name, ...[...changes].flat(), ...kept]}`;
}

async function isBusy(port: number): Promise<boolean> {
  return (await busyPorts([port])).length > 0;
}

/** Rejects if another program uses the port, or if the cluster has this gateway at another one. */
async function assertGatewayFits(
  request: PortRequest,
  protocol: Protocol,
  port: number,
): Promise<void> {
  const { paths } = request;
  const { name } = paths;
  const running = runningGateway(paths, protocol);
  const title = protocolTitles[protocol];
  const stop = dsys`${commands[protocol].stop} --name ${name}`;
  const leaveOut =
    gatewayPort(paths, protocol) === null ? '' : advice`; or do without ${title} clients: ${stop}`;
  if (running === null && (await isBusy(port)))
    await assertPortsFree(
      [port],
      advice`use another port: ${await upOnFreePorts(request)}${leaveOut}`,
    );
  if (running !== null && running.port !== port)
    throw new DsysError({
      code: 'still-running',
      message: `the ${title} gateway of cluster ${name} is already running at port ${running.port}`,
      hint: advice`use it, or move it: ${stop}; ${startCommand(name, protocol, port)}`,
      details: { port: running.port },
    });
}

/** Starts the gateway unless it is already running, and resolves when it accepts clients. */
export async function startGateway(
  cluster: Cluster,
  protocol: Protocol,
  port: number,
): Promise<RunningGateway> {
  if (protocol === 'redis') assertServesRedis(cluster, port);
  const { paths } = cluster;
  const name = gatewayName(protocol);
  return withStartLock(paths, async () => {
    const block = { basePort: cluster.file.basePort, nodes: cluster.nodes.length };
    const wanted = { [protocol]: port };
    await assertGatewayFits({ paths, wanted, block, words: [] }, protocol, port);
    const files = nodePaths(paths, name);
    // The directory of a running gateway may have been deleted, and `gatewayPort` looks for it.
    mkdirSync(files.root, { recursive: true, mode: 0o700 });
    if (protocol === 'http') await storeToken(paths);
    const running =
      runningGateway(paths, protocol) ??
      (await startSidecar(paths, sidecarOf(paths, protocol, port)));
    if (running === null) throw notStarted(protocol, files.log);
    writeFileWhole(portFile(paths, protocol), `${port}\n`);
    return { port, pid: running.pid };
  });
}

function sidecarOf(paths: ClusterPaths, protocol: Protocol, port: number): Sidecar {
  const name = gatewayName(protocol);
  const args = ['--port', String(port)];
  if (protocol === 'redis') {
    const isReady = (record: PidRecord) => readSeenFaults(nodePaths(paths, name), record) !== null;
    return { name, program: 'dist/lib/redis/main.js', args, isReady };
  }
  const isReady = ({ pid }: PidRecord) => Number(readTextIfAny(listeningFile(paths))) === pid;
  return {
    name,
    program: 'bin/dsys.js',
    args: ['serve', `--name=${paths.name}`, ...args],
    isReady,
  };
}

/** The gateway reads its token when it starts, so it is stopped if the token changes. */
async function storeToken(paths: ClusterPaths): Promise<void> {
  const stored = storedToken(paths);
  const token = chosenToken() ?? stored ?? newToken();
  if (token === stored) return;
  await stopGateway(paths, 'http');
  writeFileWhole(tokenFile(paths), `${token}\n`);
}

function assertServesRedis(cluster: Cluster, port: number): void {
  expectCapability(kindOf(cluster), 'redis');
  if (kindOf(cluster) === 'attached')
    throw unsupported(
      'attached',
      'Redis clients, because the gateway has no login of its own',
      advice`start a local one: ${dsys`up --engine etcd --name other --redis ${port}`}`,
    );
  const { paths, nodes } = cluster;
  if (nodes.every((node) => liveProcess(paths, node) === null)) throw notRunning(paths);
}

/** Restarts the gateway with this process name at its previous port, if the cluster has one. */
export async function resumeGateway(
  cluster: Cluster,
  name: string,
): Promise<RunningGateway | null> {
  const protocol = protocols.find((each) => gatewayName(each) === name);
  const port = protocol && gatewayPort(cluster.paths, protocol);
  return protocol && port ? startGateway(cluster, protocol, port) : null;
}

/**
 * Stops the gateway permanently, so it does not restart with the cluster. Returns false if it was not
 * running.
 */
export async function stopGateway(paths: ClusterPaths, protocol: Protocol): Promise<boolean> {
  rmSync(portFile(paths, protocol), { force: true });
  if (runningGateway(paths, protocol) === null) return false;
  await stopNode({ paths }, gatewayName(protocol), stopMsMax);
  return true;
}

function notRunning({ name }: ClusterPaths): DsysError {
  return new DsysError({
    code: 'not-running',
    message: `cluster ${name} is not running`,
    hint: advice`start it: ${dsys`up --name ${name}`}`,
  });
}

function notStarted(protocol: Protocol, log: string): DsysError {
  const lines = lastLines(log, 8).map((line) => `\n    ${line}`);
  return new DsysError({
    code: 'start-failed',
    message: `the ${protocolTitles[protocol]} gateway did not start:${lines.join('')}`,
    hint: advice`see ${log}; ${dsys`doctor`} checks this machine`,
  });
}
