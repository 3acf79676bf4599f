// Decides which nodes start under the launcher, and what it does for them. The launcher is a small C program
// that sees some system calls of a server before the kernel executes them:
//
//   connect          ──► redirect.c ──► a port of the proxy that belongs to this caller, or a refusal
//   write, fsync, …  ──► undo-log.c ──► an undo log for each file ──► power-cuts.ts applies it
//
// docs/internals/decisions/023-one-launcher.md has the reasons.

import { appendFileSync, chmodSync, chownSync, existsSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { LaunchOptions } from '../../../cluster/processes/child-process.ts';
import { openDirectoryOf } from '../../../cluster/processes/open-directory.ts';
import { launcherName } from '../../../cluster/processes/processes.ts';
import {
  namedPorts,
  redirectedRoutes,
  routesOf,
} from '../../../cluster/processes/proxy-process.ts';
import { serversOf } from '../endpoints.ts';
import { buildLauncher } from './installation.ts';
import { followWrites } from './power-cuts.ts';

/** The cluster has its own copy, so that any later command can start a node without a compiler. */
function launcherOf({ paths }: Cluster): string {
  return join(openDirectoryOf(paths.root) ?? paths.root, launcherName);
}

/** Has a line for each connection of a confined node: `allowed` or `refused`, its inode, and the address. */
export function connectionLog(cluster: Cluster, node: string): string {
  return `${launcherOf(cluster)}.${node}.log`;
}

/** Prepares the launcher if a node needs it. Rejects with `unsupported` if it cannot work here. */
export async function installLauncher(cluster: Cluster): Promise<void> {
  const { services, hasPowerCuts, allowed } = serversOf(cluster);
  const redirects = allowed !== undefined || services.some((service) => service.redirects);
  const path = launcherOf(cluster);
  if (!(redirects || hasPowerCuts) || existsSync(path)) return;
  await buildLauncher(`${path}.new`, { redirects });
  chmodSync(`${path}.new`, 0o755);
  renameSync(`${path}.new`, path);
}

/** Returns how to start the node's server. Call it just before the start, because it resets the undo logs. */
export function underLauncher(
  cluster: Cluster,
  node: string,
  launch: LaunchOptions,
): LaunchOptions {
  const options = [
    ...redirectionsOf(cluster, node).flatMap(({ from, to }) => ['-r', `${from}:${to}`]),
    ...(serversOf(cluster).hasPowerCuts ? followWrites(cluster, node) : []),
  ];
  if (serversOf(cluster).allowed) {
    const log = connectionLog(cluster, node);
    appendFileSync(log, '', { mode: 0o600 });
    if (launch.user) chownSync(log, launch.user.uid, launch.user.gid);
    options.push('-c', log);
  }
  return confine(cluster, launch, options);
}

/** Returns a command whose connections to the node's own ports go to the proxy instead. */
export function throughProxy(
  cluster: Cluster,
  node: string,
  command: readonly string[],
): readonly string[] {
  const options = namedPorts(cluster, node).flatMap(({ own, proxied }) => [
    '-r',
    `${own}:${proxied}`,
  ]);
  return [launcherOf(cluster), ...options, '--', ...command];
}

/** Keeps a server, or a step of its setup, from the servers that are not allowed. */
export function confine(
  cluster: Cluster,
  launch: LaunchOptions,
  others: readonly string[] = [],
): LaunchOptions {
  const { allowed } = serversOf(cluster);
  const ports = allowed ? routesOf(cluster).flatMap(({ port, target }) => [port, target]) : [];
  const addresses = allowed
    ? [...new Set(ports.map((port) => `localhost:${port}`)), ...allowed]
    : [];
  const options = [...others, ...addresses.flatMap((address) => ['-a', address])];
  if (options.length === 0) return launch;
  return { ...launch, command: [launcherOf(cluster), ...options, '--', ...launch.command] };
}

/**
 * Lists the ports that are replaced when the node connects. The shared addresses of the proxy are among them,
 * because the proxy would have to look up the caller there.
 */
function redirectionsOf(cluster: Cluster, caller: string) {
  return cluster.file.members.flatMap(({ node: callee }) =>
    redirectedRoutes(cluster, callee)
      .filter(({ from }) => typeof from === 'object' && from.node === caller)
      .flatMap(({ port: to, target }) =>
        namedPorts(cluster, callee)
          .filter(({ own }) => own === target)
          .flatMap(({ own, proxied }) => [own, proxied].map((from) => ({ from, to }))),
      ),
  );
}
