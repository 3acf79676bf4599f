// The servers of `dsys run`: what they are told about the cluster, when they are ready, and what the user is
// told if they never are.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { type Advice, DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { clearTimeout, setTimeout } from '../../foundation/real-time.ts';
import type { ServerFacts } from '../../foundation/wire/cluster-file.ts';
import { fillPlaceholders } from '../../verification/scenarios/bindings.ts';
import { placeholder } from '../../verification/scenarios/scenario.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { isAnswered } from '../cluster/ports/port-blocks.ts';
import { isRunning, liveProcess, spawnServer } from '../cluster/processes/node-process.ts';
import type { PidRecord } from '../cluster/processes/processes.ts';
import {
  confirmAddresses,
  ownPorts,
  publicPorts,
  routesOf,
} from '../cluster/processes/proxy-process.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../cluster/wait-until.ts';
import { errorLines, exitOf, outputOf, waitForExitStatus } from './server-exit.ts';

const placeholders = [
  ...['node', 'index', 'dir', 'port', 'address', 'peers'],
  ...['peer-port', 'peer-address', 'members', 'member-urls'],
] as const;

const host = '127.0.0.1';
const responseMsMax = 2000;
const pollMs = 50;

/** Servers that start in the directory and with the environment of this process. Throws `usage`. */
export function describeServers(command: readonly string[], ready?: string): ServerFacts {
  if (!Array.isArray(command) || command.some((word) => typeof word !== 'string'))
    throw usage('command must be an array of strings', "for example ['node', 'server.js']");
  if (!command[0]) throw usage('the command of the server is empty', 'name a program');
  for (const word of command) assertNoTypo(word);
  const readyPath = ready === undefined ? undefined : /^(?:GET +)?(\/[!-~]*)$/.exec(ready)?.[1];
  if (ready !== undefined && readyPath === undefined)
    throw usage(`ready: expected GET and a path, found "${ready}"`, "for example 'GET /health'");
  const env = { ...process.env } as ServerFacts['env'];
  return { command, directory: process.cwd(), env, ...(readyPath && { readyPath }) };
}

/** Other words in braces are left alone, and so are scripts, which are recognized by their spaces. */
function assertNoTypo(word: string): void {
  if (/\s/.test(word)) return;
  for (const [found, name = ''] of word.matchAll(placeholder)) {
    if (placeholders.some((known) => known === name)) continue;
    const similar = didYouMean(name, placeholders);
    if (similar !== null) throw usage(`unknown placeholder ${found}`, `did you mean {${similar}}?`);
  }
}

function usage(message: string, hint: Advice): DsysError {
  return new DsysError({ code: 'usage', message, hint });
}

export function startServer(
  cluster: Cluster,
  node: string,
  { command, directory, env }: ServerFacts,
): Promise<PidRecord> {
  const values = valuesOf(cluster, node);
  const variables = Object.entries(values).map(([name, value]) => {
    return [`DSYS_${name.toUpperCase().replaceAll('-', '_')}`, value];
  });
  mkdirSync(values.dir, { recursive: true, mode: 0o700 });
  const launch = {
    command: command.map((word) => fillPlaceholders(word, values)),
    cwd: directory,
    env: { ...env, ...Object.fromEntries(variables) },
  };
  return spawnServer(cluster.paths, node, launch, () => confirmAddresses(cluster.paths, [node]));
}

function valuesOf(cluster: Cluster, node: string): Record<(typeof placeholders)[number], string> {
  const { nodes, paths } = cluster;
  const own = ownPorts(cluster, node);
  const links = routesOf(cluster).filter(
    ({ from }) => typeof from === 'object' && from.node === node,
  );
  const peerAddress = (name: string): string => `${host}:${publicPorts(cluster, name).peer}`;
  return {
    node,
    index: String(nodes.indexOf(node) + 1),
    dir: join(nodePaths(paths, node).root, 'data'),
    port: String(own.client),
    address: clientAddress(cluster, node),
    peers: links.map(({ port }) => `${host}:${port}`).join(','),
    'peer-port': String(own.peer),
    'peer-address': peerAddress(node),
    members: nodes.map((name) => `${name}=${peerAddress(name)}`).join(','),
    'member-urls': nodes.map((name) => `${name}=http://${peerAddress(name)}`).join(','),
  };
}

/** `HOST:PORT` */
export function clientAddress(cluster: Cluster, node: string): string {
  return `${host}:${publicPorts(cluster, node).client}`;
}

/** Asks the servers themselves, not through the proxy. */
export async function readyServers(cluster: Cluster): Promise<readonly string[]> {
  const { nodes, paths, file } = cluster;
  const running = nodes.filter((node) => isRunning(paths, node));
  const obstacles = await Promise.all(
    running.map((node) => obstacleOf(cluster, node, file.servers?.readyPath)),
  );
  return running.filter((_, at) => obstacles[at] === null);
}

/** Rejects if one of them ends or the time is over. Without `readyPath`, it is enough that they listen. */
export async function waitForServers(
  cluster: Cluster,
  nodes: readonly string[],
  limit: WaitLimit,
  readyPath: string | undefined,
): Promise<void> {
  let obstacles: readonly Obstacle[] = [];
  const ask = async (): Promise<true | null> => {
    const found = await Promise.all(nodes.map((node) => obstacleOf(cluster, node, readyPath)));
    const ended = nodes.find((node) => liveProcess(cluster.paths, node) === null);
    if (ended !== undefined) throw failure(cluster, 'start-failed', await endOf(cluster, ended));
    obstacles = found.filter((obstacle) => obstacle !== null);
    return obstacles.length === 0 || null;
  };
  await waitUntil({ ...limit, everyMs: pollMs, ask });
  assertNotInterrupted(limit);
  const [first] = obstacles;
  if (first === undefined) return;
  throw failure(cluster, 'not-ready', {
    node: first.node,
    what: `is not ready after ${limit.timeoutMs / 1000} s: ${first.what}`,
    hint: `${first.hint}, or allow more time with --timeout`,
  }).with({ libraryWording: { hint: `${first.hint}, or raise timeoutMs` }, cause: undefined });
}

interface Obstacle {
  readonly node: string;
  readonly what: string;
  readonly hint: string;
}

const usePort = `let the server listen at ${host} and {port} or $DSYS_PORT`;

/** null: the server is ready. */
async function obstacleOf(
  cluster: Cluster,
  node: string,
  path: string | undefined,
): Promise<Obstacle | null> {
  const port = ownPorts(cluster, node).client;
  if (!(await isAnswered(port)))
    return { node, what: `nothing listens at port ${port}`, hint: usePort };
  if (path === undefined) return null;
  const status = await statusOf(port, path);
  if (status !== null && status >= 200 && status < 300) return null;
  const what = `GET ${path} ${status === null ? 'gets no HTTP response' : `answers ${status}`}`;
  return { node, what, hint: 'give --ready a path that answers 200' };
}

async function statusOf(port: number, path: string): Promise<number | null> {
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

async function endOf({ paths, file }: Cluster, node: string): Promise<Obstacle> {
  const files = nodePaths(paths, node);
  await waitForExitStatus(files);
  const lines = outputOf(files);
  // The shell that starts the server has this name (child-process.ts).
  if (lines.at(-1)?.startsWith('dsys: '))
    return {
      node,
      what: `did not start: cannot execute ${file.servers?.command[0]}`,
      hint: 'name a program on PATH or an executable file (./server), then its arguments',
    };
  const hint = lines.some((line) => /address (already )?in use/i.test(line))
    ? usePort
    : 'fix what its log says; a server must stay in the foreground';
  return { node, what: `${exitOf(files).text} before the cluster was ready`, hint };
}

function failure(
  { paths }: Cluster,
  code: 'start-failed' | 'not-ready',
  { node, what, hint }: Obstacle,
): DsysError {
  const lines = errorLines(outputOf(nodePaths(paths, node)));
  const log = [lines.length === 0 ? 'its log is empty' : 'from its log:', ...lines];
  const message = `${node} ${what}\n  ${log.join('\n    ')}`;
  return new DsysError({ code, message, hint, details: { node, lastLines: lines } });
}
