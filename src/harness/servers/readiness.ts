// Decides when a user's server is ready, and explains why if it never is.

import { connect } from 'node:net';
import type { Cluster } from '../../cluster/cluster.ts';
import { hasSevereFaults, limitDuringFaults } from '../../cluster/faults/start-limits.ts';
import { runBriefly } from '../../cluster/processes/child-process.ts';
import { liveProcess } from '../../cluster/processes/node-process.ts';
import { isListening, isServing, ownPorts } from '../../cluster/processes/proxy-process.ts';
import { type Address, listens, serviceOf, upstreamOf } from '../../cluster/services/layout.ts';
import { host } from '../../cluster/services/placeholders.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../../cluster/wait-until.ts';
import { DsysError, ifFlag } from '../../foundation/errors.ts';
import { clearTimeout, setTimeout } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { CommandLine } from '../../foundation/wire/server-facts.ts';
import { launchOf } from './endpoints.ts';
import { earlyEnd, type Obstacle, startFailure, usePort } from './start-failure.ts';

const responseMsMax = 2000;
/** The timeout of a readiness command, which may be slow to start. */
const commandMsMax = 5000;
const pollMs = 50;

/** Asks the servers themselves, not through the proxy. */
export async function readyServers(cluster: Cluster): Promise<readonly string[]> {
  const running = cluster.nodes.filter((node) => isServing(cluster, node));
  const obstacles = await Promise.all(running.map((node) => obstacleOf(cluster, node, 'ready')));
  return running.filter((_, at) => obstacles[at] === null);
}

/** Waits for the servers to reach the goal. Rejects if one of them exits or time runs out. */
export async function waitForServers(
  cluster: Cluster,
  nodes: readonly string[],
  limit: WaitLimit,
  goal: 'listening' | 'ready' = 'ready',
): Promise<void> {
  let obstacles: readonly Obstacle[] | null = null;
  const ask = async (): Promise<true | null> => {
    const waiting = obstacles?.map(({ node }) => node) ?? nodes;
    const found = await Promise.all(waiting.map((node) => obstacleOf(cluster, node, goal)));
    const ended = nodes.find(
      (node) => upstreamOf(cluster, node) === null && liveProcess(cluster.paths, node) === null,
    );
    if (ended !== undefined)
      throw startFailure(cluster, 'start-failed', await earlyEnd(cluster, ended));
    obstacles = found.filter((obstacle) => obstacle !== null);
    const absent = obstacles.find(({ isFinal }) => isFinal);
    if (absent !== undefined)
      throw new DsysError({ code: 'not-running', message: absent.what, hint: absent.hint });
    return obstacles.length === 0 || null;
  };
  await waitUntil({ ...limit, everyMs: pollMs, ask });
  assertNotInterrupted(limit);
  const [first] = (obstacles ?? []) as readonly Obstacle[];
  if (first !== undefined) throw lateServer(cluster, first, limit);
}

/**
 * Like `waitForServers`, but a server that a fault cuts off may never reach the goal. While there is such a
 * fault, it is enough that the servers still run after a short time. Resolves to false if they may not work.
 */
export async function waitForServersDespiteFaults(
  cluster: Cluster,
  nodes: readonly string[],
  limit: WaitLimit,
  goal: 'listening' | 'ready' = 'ready',
): Promise<boolean> {
  const shortLimit = limitDuringFaults(cluster, limit);
  try {
    await waitForServers(cluster, nodes, shortLimit ?? limit, goal);
    return !hasSevereFaults(cluster);
  } catch (cause) {
    if (shortLimit !== null && cause instanceof DsysError && cause.code === 'not-ready')
      return false;
    throw cause;
  }
}

function lateServer(cluster: Cluster, { node, what, hint }: Obstacle, limit: WaitLimit): DsysError {
  return startFailure(cluster, 'not-ready', {
    node,
    what: `is not ready after ${formatDuration(limit.timeoutMs)}: ${what}`,
    hint: [hint, ifFlag('timeout', ', or allow more time with --timeout')],
  }).with({ libraryWording: { hint: `${hint}, or raise timeoutMs` }, cause: undefined });
}

/**
 * Returns what keeps the server from the goal, or null if it has reached it. A server without ports only
 * has to run.
 */
async function obstacleOf(
  cluster: Cluster,
  node: string,
  goal: 'listening' | 'ready',
): Promise<Obstacle | null> {
  const service = serviceOf(cluster, node);
  const { readyPath, readyCommand } = service ?? {};
  const upstream = upstreamOf(cluster, node);
  const { port } = upstream ?? { port: ownPorts(cluster, node).client };
  const refusal = upstream && (await refusalOf(upstream));
  if (refusal)
    return { node, what: refusal, hint: 'start the server, or correct its address', isFinal: true };
  const socket = service?.sockets?.[service.ports[0] ?? ''];
  if (socket !== undefined && !(await isListening(cluster, node)))
    return {
      node,
      what: `nothing listens on ${socket}`,
      hint: 'let the server create it in {dir}',
    };
  if (
    upstream === null &&
    (service === undefined || listens(service)) &&
    !(await isListening(cluster, node))
  )
    return {
      node,
      what: `nothing listens on port ${port}`,
      hint: usePort(cluster, node) + (service?.isApplication ? '; a worker needs `ports: []`' : ''),
    };
  if (goal === 'listening') return null;
  if (readyCommand !== undefined) return commandObstacle(cluster, node, readyCommand);
  if (readyPath === undefined) return null;
  const status = await statusOf(upstream ?? { host, port }, readyPath);
  if (status !== null && status >= 200 && status < 300) return null;
  const what = `GET ${readyPath} ${status === null ? 'gets no HTTP response' : `answers ${status}`}`;
  const overTls =
    'GET uses plain HTTP; for TLS, give `ready` a command such as curl --insecure --fail';
  return { node, what, hint: status === null ? overTls : 'give --ready a path that answers 200' };
}

async function commandObstacle(
  cluster: Cluster,
  node: string,
  command: CommandLine,
): Promise<Obstacle | null> {
  const { exitCode, output } = await runBriefly(launchOf(cluster, command, node), commandMsMax);
  if (exitCode === 0) return null;
  const end =
    exitCode === null ? `takes over ${formatDuration(commandMsMax)}` : `exits with ${exitCode}`;
  const last = output.trim().split('\n').at(-1);
  const what = `${command[0]} ${end}${last ? `: ${last}` : ''}`;
  return {
    node,
    what,
    hint: 'give `ready` a command that exits with 0, or a request such as GET /health',
  };
}

/** Opens a connection without sending anything. Returns why that failed, or null on success. */
function refusalOf({ host, port }: Address): Promise<string | null> {
  return new Promise((resolve) => {
    const finish = (reason: string | null): void => {
      socket.destroy();
      resolve(reason && `cannot connect to ${host}:${port}: ${reason}`);
    };
    const socket = connect({ host, port, timeout: responseMsMax }, () => finish(null));
    socket.on('timeout', () => finish('no response'));
    socket.on('error', (error: NodeJS.ErrnoException) => finish(error.code ?? error.message));
  });
}

async function statusOf({ host, port }: Address, path: string): Promise<number | null> {
  const { get } = await import('node:http');
  return new Promise((resolve) => {
    const finish = (status: number | null): void => {
      clearTimeout(timer);
      request.destroy();
      resolve(status);
    };
    const timer = setTimeout(() => finish(null), responseMsMax);
    const request = get({ host, port, path, agent: false });
    request.on('response', ({ statusCode = null }) => finish(statusCode));
    request.on('error', () => finish(null));
  });
}
