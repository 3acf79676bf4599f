// Manages the proxy process in front of etcd and `dsys run` servers (src/harness/proxy), and its ports. The
// proxy runs while any node runs. It listens at the addresses in cluster.json, and the servers behind it
// use a separate block of ports, which is recorded in the proxy's directory.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../core/model/assert.ts';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import {
  readJsonObjectIfAny,
  readTextIfAny,
  writeFileWhole,
} from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, nodePaths } from '../../foundation/home/home.ts';
import { type Cluster, kindOf, knownBlocks } from '../cluster.ts';
import { withStartLock } from '../lock-files.ts';
import {
  assertPortsFree,
  busyPorts,
  isAnswered,
  portsFrom,
  portsOfAddresses,
  randomBlock,
} from '../ports/port-blocks.ts';
import { nodesOfService, serviceOf, upstreamOf } from '../services/layout.ts';
import type { NodePort } from '../services/placeholders.ts';
import { isSocketAnswered, moveEtcdToSockets, socketOf } from '../services/private-sockets.ts';
import { waitUntil } from '../wait-until.ts';
import { lastLines } from './logs.ts';
import { isRunning, killProcess, liveProcess, signalProcess } from './node-process.ts';
import { hasEnded, type PidRecord, readPidRecord, readSeenFaults } from './processes.ts';
import { startSidecar } from './sidecar.ts';

/** What arrives at `port` is passed on to `target`, where the node `to` listens. */
export interface Route {
  readonly port: number;
  /** Who is told to connect to this port. */
  readonly from: 'clients' | 'peers' | { readonly node: NodeId };
  readonly to: NodeId;
  readonly target: number;
  /** The host of an upstream server. Default: this machine. */
  readonly host?: string;
  /** Set if the node listens on this Unix socket instead of `target`. */
  readonly socket?: string;
}

/** A connection through the proxy. If the caller was not identified, `from` is that of the route. */
export type Call = Omit<Route, 'port'>;

/** The state that the running proxy publishes for commands to read. */
export interface ProxyState {
  readonly pid: number;
  /** The nodes whose addresses are closed because their servers have ended. */
  readonly down: readonly NodeId[];
  /** The routes whose ports the proxy should listen on but cannot. */
  readonly lostRoutes: readonly Route[];
  /**
   * The distinct connections seen so far. A connection that is still open is listed only once a fault may
   * affect it.
   */
  readonly calls: readonly Call[];
  /** The cases in which the proxy applied faults to a connection without knowing the caller. */
  readonly guesses: readonly {
    readonly to: NodeId;
    readonly asClient: boolean;
    readonly reason: string;
  }[];
  /** The effects of the active faults that have changed a connection. */
  readonly matched: readonly object[];
  /** Where `{leader.address}` leads, and how often it has moved. Absent until a leader is known. */
  readonly leader?: { readonly node: NodeId; readonly moves: number } | undefined;
}

interface ServerPorts {
  readonly client: number;
  readonly peer: number;
}

export const proxyName = 'tcp.proxy';
const program = 'dist/lib/harness/proxy/main.js';
const shownLines = 8;
const pollMs = 5;
/** The proxy responds within milliseconds; more on a very busy machine. */
const confirmMsMax = 10_000;

export function hasProxy(cluster: Pick<Cluster, 'file'>): boolean {
  return ['etcd', 'servers'].includes(kindOf(cluster));
}

/** True if nodes are running but their proxy has died, so nobody can reach them. */
export function hasLostProxy(cluster: Cluster): boolean {
  const { paths } = cluster;
  return firstPort(paths) !== null && liveProcess(paths, proxyName) === null && !isIdle(cluster);
}

/** Where others connect to the node. */
export function publicPorts({ file }: Cluster, node: string): ServerPorts {
  const member = file.members.find((each) => each.node === node);
  assert(member !== undefined, () => `${node} is not a member`);
  const [peer = 0, client = 0] = portsOfAddresses(member.addresses);
  return { client, peer };
}

/** Where the node itself listens. */
export function ownPorts(cluster: Cluster, node: string): ServerPorts {
  const client = firstPortOf(cluster, node);
  if (client === null) return publicPorts(cluster, node);
  return { client, peer: portNamesOf(cluster, node).length > 1 ? client + 1 : client };
}

export function namedPorts(cluster: Cluster, node: string): readonly NodePort[] {
  const outer = publicPorts(cluster, node);
  const own = ownPorts(cluster, node);
  const { listening, links } = portCounts(cluster, node);
  const proxiedAt = (at: number) => own.client + listening + links + at - 2;
  return portNamesOf(cluster, node).map((name, at) => {
    return { name, own: own.client + at, proxied: [outer.client, outer.peer][at] ?? proxiedAt(at) };
  });
}

/** Where `from` reaches `to`, another node of its service. */
export function linkPort(cluster: Cluster, from: string, to: string): number {
  const first = ownPorts(cluster, to).client + portCounts(cluster, to).listening;
  return first + linkedNodes(cluster, to).indexOf(from);
}

export function routesOf(cluster: Cluster): readonly Route[] {
  return cluster.file.members.flatMap(({ node: to }): Route[] => {
    const outer = publicPorts(cluster, to);
    const own = ownPorts(cluster, to);
    const ports = namedPorts(cluster, to);
    if (ports.length === 0) return [];
    const { host, port: target } = upstreamOf(cluster, to) ?? {};
    if (host && target) return [{ port: outer.client, from: 'clients', to, target, host }];
    const routes: Route[] = [
      { port: outer.client, from: 'clients', to, target: own.client },
      { port: outer.peer, from: 'peers', to, target: own.peer },
      ...ports.slice(2).map(({ proxied: port, own: target }): Route => {
        return { port, from: 'peers', to, target };
      }),
      ...linkedNodes(cluster, to).map((node): Route => {
        return {
          port: linkPort(cluster, node, to),
          from: { node: nodeId(node) },
          to,
          target: own.peer,
        };
      }),
      ...redirectedRoutes(cluster, to),
    ];
    return routes.map((route) => {
      const socket = socketOf(cluster, to, ports.find(({ own }) => own === route.target)?.name);
      return socket === undefined ? route : { ...route, socket };
    });
  });
}

/** Does the node itself accept the connections of clients? */
export function isListening(cluster: Cluster, node: string): Promise<boolean> {
  const socket = socketOf(cluster, node, portNamesOf(cluster, node)[0]);
  return socket ? isSocketAnswered(socket) : isAnswered(ownPorts(cluster, node).client);
}

/**
 * The routes to this node for callers with `redirect: true`. Each caller has its own for each port, so the
 * proxy never has to look it up.
 */
export function redirectedRoutes(cluster: Cluster, to: NodeId): readonly Route[] {
  const ports = namedPorts(cluster, to);
  const { all, redirected } = portCounts(cluster, to);
  const first = ownPorts(cluster, to).client + all - redirected;
  return redirectedCallers(cluster, to)
    .flatMap((node) =>
      ports.map(({ own: target }) => ({ from: { node: nodeId(node) }, to, target })),
    )
    .map((route, at) => ({ ...route, port: first + at }));
}

function redirectedCallers(cluster: Cluster, to: string): readonly string[] {
  const services = cluster.file.servers?.services.filter(({ redirects }) => redirects) ?? [];
  const callers = upstreamOf(cluster, to) === null ? services.flatMap(nodesOfService) : [];
  return callers.filter((node) => node !== to);
}

function portNamesOf(cluster: Cluster, node: string): readonly string[] {
  return serviceOf(cluster, node)?.ports ?? ['client', 'peer'];
}

/**
 * Returns the other nodes of this node's service. Empty for etcd, which cannot use a separate address for
 * each link.
 */
function linkedNodes(cluster: Cluster, node: string): readonly string[] {
  const service = serviceOf(cluster, node);
  return service === undefined ? [] : nodesOfService(service).filter((each) => each !== node);
}

/**
 * Counts a node's ports in the proxy's block: those at which it listens, one for the link from each other
 * node, the proxied ports beyond the two in cluster.json, and those for redirected connections.
 */
function portCounts(cluster: Cluster, node: string) {
  const listening = Math.max(2, portNamesOf(cluster, node).length);
  const links = linkedNodes(cluster, node).length;
  const redirected = redirectedCallers(cluster, node).length * portNamesOf(cluster, node).length;
  return { listening, links, redirected, all: listening + links + (listening - 2) + redirected };
}

function countPorts(cluster: Cluster, nodes: readonly string[]): number {
  return nodes.reduce((sum, node) => sum + portCounts(cluster, node).all, 0);
}

function firstPortOf(cluster: Cluster, node: string): number | null {
  const first = firstPort(cluster.paths);
  const { nodes } = cluster;
  return first === null ? null : first + countPorts(cluster, nodes.slice(0, nodes.indexOf(node)));
}

/**
 * Starts the proxy, and resolves when it listens and has applied the active faults. The caller holds the
 * start lock.
 */
export async function startProxy(cluster: Cluster): Promise<void> {
  if (!hasProxy(cluster)) return;
  const { paths } = cluster;
  if (isIdle(cluster)) {
    // Kill a proxy that has outlived the nodes, because it may still listen at old addresses.
    await killProcess(liveProcess(paths, proxyName));
    await choosePorts(cluster);
    moveEtcdToSockets(cluster);
  }
  if (liveProcess(paths, proxyName) === null) await spawnProxy(paths);
}

export async function restartLostProxy(cluster: Cluster): Promise<void> {
  if (hasLostProxy(cluster)) await withStartLock(cluster.paths, () => startProxy(cluster));
}

/** True if the node was started and has ended. */
export function isDown(paths: ClusterPaths, node: string): boolean {
  const record = readPidRecord(nodePaths(paths, node));
  return record !== null && hasEnded(record);
}

/**
 * Waits until the addresses of these nodes refuse connections if their servers have ended, and accept them
 * otherwise. Rejects with `port-busy` if another program has taken one of them meanwhile.
 */
export async function confirmAddresses(
  paths: ClusterPaths,
  nodes: readonly string[],
): Promise<void> {
  const proxy = readProxyState(paths) && liveProcess(paths, proxyName);
  if (proxy === null) return;
  signalProcess(proxy, 'SIGUSR2');
  const ask = (): readonly Route[] | null => {
    const state = readProxyState(paths);
    if (state === null) return [];
    const isCurrent = nodes.every(
      (node) => state.down.some((each) => each === node) === isDown(paths, node),
    );
    return isCurrent ? state.lostRoutes.filter(({ to }) => nodes.includes(to)) : null;
  };
  const lost = await waitUntil({ ask, everyMs: pollMs, timeoutMs: confirmMsMax });
  await assertPortsFree((lost ?? []).map(({ port }) => port));
}

/** Reads the proxy's state. Null if no proxy is running. */
export function readProxyState(paths: ClusterPaths): ProxyState | null {
  const state = readJsonObjectIfAny(stateFile(paths));
  const isCurrent = state !== null && state.pid === liveProcess(paths, proxyName)?.pid;
  return isCurrent ? (state as unknown as ProxyState) : null;
}

export function writeProxyState(paths: ClusterPaths, state: ProxyState): void {
  writeFileWhole(stateFile(paths), `${JSON.stringify(state)}\n`);
}

function stateFile(paths: ClusterPaths): string {
  return join(nodePaths(paths, proxyName).root, 'state.json');
}

/** Stops the proxy if no node is running, so that a stopped cluster has no processes or open ports. */
export async function stopIdleProxy(cluster: Proxied): Promise<void> {
  const { paths } = cluster;
  if (!isIdle(cluster) || liveProcess(paths, proxyName) === null) return;
  const stop = () => killProcess(isIdle(cluster) ? liveProcess(paths, proxyName) : null);
  // On a full disk the lock cannot be created, so stop the proxy without it.
  await withStartLock(paths, stop).catch(stop);
}

/**
 * A cluster behind a proxy. If `file` (cluster.json) is missing, dsys cannot know about servers that were
 * started elsewhere, so it does not keep the proxy running for them.
 */
type Proxied = Pick<Cluster, 'paths' | 'nodes'> & Partial<Pick<Cluster, 'file'>>;

function isIdle({ paths, nodes, file }: Proxied): boolean {
  return nodes.every(
    (node) => liveProcess(paths, file ? processOf({ file }, node) : node) === null,
  );
}

/** Is the process that represents the node running? False while it is paused. */
export function isServing(cluster: Cluster, node: string): boolean {
  return isRunning(cluster.paths, processOf(cluster, node));
}

/** Returns the name of the process that represents a node. For an upstream server, that is the proxy. */
export function processOf(cluster: Pick<Cluster, 'file'>, node: string): string {
  return upstreamOf(cluster, node) === null ? node : proxyName;
}

function firstPort(paths: ClusterPaths): number | null {
  return Number(readTextIfAny(portFile(paths))) || null;
}

function portFile(paths: ClusterPaths): string {
  return join(nodePaths(paths, proxyName).root, 'first-port');
}

/**
 * Chooses the servers' own ports. Keeps the previous ones if they are free, because servers may have stored
 * their peers' addresses.
 */
export async function choosePorts(cluster: Cluster): Promise<void> {
  const { paths, file, nodes } = cluster;
  const size = countPorts(cluster, nodes);
  const former = firstPort(paths);
  if (former !== null && (await busyPorts(portsFrom(former, size))).length === 0) return;
  const own = { basePort: file.basePort, nodes: nodes.length };
  const first = await randomBlock(size, { owner: paths.root, taken: [own, ...knownBlocks()] });
  mkdirSync(nodePaths(paths, proxyName).root, { recursive: true, mode: 0o700 });
  writeFileWhole(portFile(paths), `${first}\n`);
}

async function spawnProxy(paths: ClusterPaths): Promise<void> {
  const files = nodePaths(paths, proxyName);
  const isReady = (record: PidRecord) => readSeenFaults(files, record) !== null;
  if ((await startSidecar(paths, { name: proxyName, program, isReady })) !== null) return;
  const lines = lastLines(files.log, shownLines);
  throw new DsysError({
    code: 'start-failed',
    message: `the proxy did not start:${lines.map((line) => `\n    ${line}`).join('')}`,
    hint: advice`try again; ${dsys`doctor`} checks this machine`,
    details: { exit: lines.at(-1)?.includes('EADDRINUSE') ? { code: 'port-busy' } : null },
  });
}
