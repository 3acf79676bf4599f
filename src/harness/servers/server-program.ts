// Starts the programs of the user: a server, the steps that prepare its directory, and the setup of the
// cluster. Steps are started like servers, so they end with the cluster, whatever happens to this process.

import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Cluster } from '../../cluster/cluster.ts';
import { type LaunchOptions, spawnMonitored } from '../../cluster/processes/child-process.ts';
import { assertUnixLineEnds } from '../../cluster/processes/line-ends.ts';
import {
  identify,
  isMonitored,
  killProcess,
  preparePaths,
  recordOrKill,
  spawnFailed,
} from '../../cluster/processes/node-process.ts';
import { dataDirectory } from '../../cluster/processes/open-directory.ts';
import { descriptorMark, markVariable, type PidRecord } from '../../cluster/processes/processes.ts';
import { confirmAddresses } from '../../cluster/processes/proxy-process.ts';
import { exitOf } from '../../cluster/processes/server-exit.ts';
import { serviceOf } from '../../cluster/services/layout.ts';
import { fill } from '../../cluster/services/placeholders.ts';
import { removeSockets } from '../../cluster/services/private-sockets.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../../cluster/wait-until.ts';
import { assert } from '../../core/model/assert.ts';
import { type ClusterPaths, nodePaths } from '../../foundation/home/home.ts';
import { handOver, nobody } from '../../foundation/nobody.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { CommandLine, Service } from '../../foundation/wire/server-facts.ts';
import { nameOfCommand } from './command-line.ts';
import { launchOf, valuesOf } from './endpoints.ts';
import { confine, underLauncher } from './launcher/launcher.ts';
import { startFailure } from './start-failure.ts';

/** The directory for the log of `setup`. No node can have this name. */
export const setupName = 'setup.steps';
const pollMs = 10;

export async function startServer(
  cluster: Cluster,
  node: string,
  limit: WaitLimit,
): Promise<PidRecord> {
  const service = serviceOf(cluster, node);
  assert(service !== undefined, () => `${node} belongs to no service`);
  await initialize(cluster, node, service, limit);
  // Check the scripts only now, because `files` or `init` may have just created them.
  for (const command of [service.command, service.readyCommand ?? []])
    checkScripts(launchOf(cluster, command, node));
  removeSockets(cluster, node);
  const server = underLauncher(cluster, node, launchOf(cluster, service.command, node));
  const launch = { ...server, stopSignal: service.stopSignal };
  return spawnServer(cluster.paths, node, launch, () => confirmAddresses(cluster.paths, [node]));
}

async function initialize(
  cluster: Cluster,
  node: string,
  service: Service,
  limit: WaitLimit,
): Promise<void> {
  const directory = dataDirectory(cluster, node);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const mark = join(nodePaths(cluster.paths, node).root, 'initialized');
  if (existsSync(mark)) return;
  // After a start that failed in `init`, the directory may already belong to nobody.
  const isHandedOver = service.runsAsNobody && statSync(directory).uid === nobody.uid;
  for (const [name, text] of isHandedOver ? [] : Object.entries(service.files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true, mode: 0o700 });
    writeFileSync(join(directory, name), fill(text, valuesOf(cluster, node)), { mode: 0o600 });
  }
  if (service.runsAsNobody && !isHandedOver)
    handOver(directory, readdirSync(directory, { recursive: true, encoding: 'utf8' }));
  for (const command of service.init)
    await runStep(cluster, { kind: 'init', command, node }, limit);
  if (service.setup) await runStep(cluster, { kind: 'setup', command: service.setup, node }, limit);
  writeFileSync(mark, '');
}

export async function runSetup(
  cluster: Cluster,
  steps: readonly CommandLine[],
  limit: WaitLimit,
): Promise<void> {
  for (const command of steps) await runStep(cluster, { kind: 'setup', command }, limit);
}

/** Root does not open the scripts of `nobody`, because they may be in a directory that it has handed over. */
function checkScripts(launch: LaunchOptions): void {
  if (launch.user === undefined) assertUnixLineEnds(launch);
}

interface Step {
  readonly kind: 'init' | 'setup';
  readonly command: CommandLine;
  readonly node?: string;
}

/** Runs an init or setup step, and kills any processes that it leaves running. */
async function runStep(cluster: Cluster, step: Step, limit: WaitLimit): Promise<void> {
  const { kind, command, node = setupName } = step;
  const launch = launchOf(cluster, command, step.node);
  checkScripts(launch);
  const record = await spawnServer(
    cluster.paths,
    node,
    confine(cluster, launch),
    async () => undefined,
  );
  const ask = () => !isMonitored(record) || null;
  const hasEnded = await waitUntil({ ...limit, everyMs: pollMs, ask });
  await killProcess(record);
  assertNotInterrupted(limit);
  const exit = exitOf(nodePaths(cluster.paths, node));
  if (hasEnded && exit.exitCode === 0) return;
  const name = kind === 'setup' && step.node ? nameOfCommand(command) : command[0];
  const subject = `${step.node === undefined ? '' : `${node}: `}the ${kind} step ${name}`;
  const obstacle = hasEnded
    ? { what: exit.text, hint: 'fix what its log says' }
    : {
        what: `has not ended after ${formatDuration(limit.timeoutMs)}`,
        hint: 'a step must exit when it is done; --timeout allows more time',
      };
  throw startFailure(cluster, hasEnded ? 'start-failed' : 'not-ready', {
    node,
    subject,
    ...obstacle,
  });
}

/**
 * Starts a user's server. Nothing in its command line marks it as a node, so it is held back until its pid
 * file is written, where the reaper finds it if this command dies. `prepare` runs before it is released.
 */
export async function spawnServer(
  cluster: ClusterPaths,
  node: string,
  { stopSignal, ...launch }: LaunchOptions & { readonly stopSignal?: string | undefined },
  prepare: () => Promise<void>,
): Promise<PidRecord> {
  const paths = preparePaths(cluster, node);
  const logOffset = statSync(paths.log, { throwIfNoEntry: false })?.size ?? 0;
  const mark = randomUUID();
  const env = { ...launch.env, [markVariable]: mark };
  const child = await spawnMonitored({ ...launch, env }, paths);
  if (child === null) throw spawnFailed(node, paths.log);
  let mayStart = false;
  try {
    const monitor = identify(child.monitorPid, node, paths);
    const marks = [`${markVariable}=${mark}`, ...descriptorMark(child.pid)];
    const record = await recordOrKill(paths, {
      ...identify(child.pid, node, paths),
      startedAt: wallMs(),
      isGroup: true,
      server: { monitor, marks, logOffset, directory: paths.root, stopSignal },
    });
    await prepare().catch(async (cause: unknown) => {
      await killProcess(record);
      throw cause;
    });
    // Let the server start only if cluster.json still exists. The cleanup process (the reaper) deletes that
    // file before it reads the pid files, so it may have missed this server.
    mayStart = existsSync(cluster.clusterFile);
    return record;
  } finally {
    child.open(mayStart);
  }
}
