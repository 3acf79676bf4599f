// Servers that ask for no password, such as etcd, listen on Unix sockets in the cluster's private directory.
// Their TCP ports belong to the proxy, which admits only the cluster's owner.
//
//   client ──► proxy: who is it? ──► DSYS_HOME/lab/node1.client:0 ──► etcd

import { closeSync, existsSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { connect, Socket } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { admits } from '../../foundation/home/other-users.ts';
import { nobody } from '../../foundation/nobody.ts';
import type { Cluster } from '../cluster.ts';
import { dataDirectory } from '../processes/open-directory.ts';
import { serviceOf } from './layout.ts';

/** The longest path in the address of a Unix socket, on macOS. Linux allows four more bytes. */
const pathBytesMax = 103;

/** The Unix socket on which the node listens instead of this port, if any. */
export function socketOf(cluster: Cluster, node: string, port = ''): string | undefined {
  if (cluster.file.etcd !== undefined)
    // etcd 3.4 takes only names that look like HOST:PORT, and creates them in its working directory.
    return existsSync(markOf(cluster)) ? join(cluster.paths.root, `${node}.${port}:0`) : undefined;
  const name = serviceOf(cluster, node)?.sockets?.[port];
  return name && join(dataDirectory(cluster, node), name);
}

/** A server that was killed leaves its sockets behind, and etcd then fails to create them again. */
export function removeSockets(cluster: Cluster, node: string): void {
  for (const port of serviceOf(cluster, node)?.ports ?? ['client', 'peer']) {
    const path = socketOf(cluster, node, port);
    if (path !== undefined) rmSync(path, { force: true });
  }
}

/**
 * Call it only while no node runs. The etcd servers of an earlier version listen on TCP ports, and the proxy
 * must find them there until all have stopped.
 */
export function moveEtcdToSockets(cluster: Cluster): void {
  if (cluster.file.etcd !== undefined) writeFileSync(markOf(cluster), '', { mode: 0o600 });
}

function markOf({ paths }: Cluster): string {
  return join(paths.root, 'etcd-sockets');
}

/** Like `net.connect`, for a path of any length. */
export function connectToSocket(path: string): Socket {
  const options = { path, allowHalfOpen: true };
  if (Buffer.byteLength(path) <= pathBytesMax || process.platform !== 'linux')
    return connect(options);
  let directory: number | undefined;
  try {
    directory = openSync(dirname(path), 'r');
    return connect({ ...options, path: `/proc/self/fd/${directory}/${basename(path)}` });
  } catch (cause) {
    return new Socket().destroy(cause as Error);
  } finally {
    if (directory !== undefined) closeSync(directory);
  }
}

export function isSocketAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectToSocket(path).once('error', () => resolve(false));
    socket.once('connect', () => resolve(socket.destroy().destroyed));
  });
}

/** May this client use the node? A server with a TCP port of its own has to decide that itself. */
export function admitsTo(cluster: Cluster, node: string, client: Socket): true | Promise<boolean> {
  const service = serviceOf(cluster, node);
  // The mail sink checks its clients, but sees only the proxy.
  if (service && !service.sockets && !service.command.includes('{mail-sink}')) return true;
  const isUsedByNobody = cluster.file.servers?.services.some(
    ({ runsAsNobody, dependsOn }) => runsAsNobody && dependsOn.includes(service?.name ?? ''),
  );
  return admits(cluster.paths, client, isUsedByNobody ? [nobody.uid] : []);
}
