// Listens for HTTP requests on 127.0.0.1, so that Prometheus and other programs can see how the node is.
// Until the first connection there is only a socket, because loading node:http and prom-client would
// make every node larger (decision 006). No problem here may stop the node.

import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { ifPossible } from '../../../foundation/if-possible.ts';
import type { MonitoredNode } from './metrics.ts';

export interface MonitoringOptions {
  readonly node: MonitoredNode;
  /** The directory of the node. Its file `metrics-port` tells commands where the node listens. */
  readonly directory: string;
  /** The port that is reserved for this node; null: none. */
  readonly port: number | null;
  readonly log: (line: string) => void;
}

const host = '127.0.0.1';
const connectionsMax = 64;

/** Resolves to the server that listens, or to null. */
export async function startMonitoring(options: MonitoringOptions): Promise<Server | null> {
  const { directory, log } = options;
  const path = join(directory, 'metrics-port');
  const previous = readPort(path);
  const wanted = options.port ?? previous;
  const server = createServer({ allowHalfOpen: true }, connectionsOf(options));
  server.maxConnections = connectionsMax;
  server.on('error', (cause) => log(`metrics: ${cause.message}`));
  try {
    const port = await listen(server, wanted).catch(() => listen(server, 0));
    if (port !== wanted)
      log(`metrics: no port is reserved or it is in use, so port ${port} is used`);
    if (port !== previous) writeFileSync(path, `${port}\n`);
    return server;
  } catch (cause) {
    log(`this node has no metrics: ${cause}`);
    return null;
  }
}

async function listen(server: Server, port: number): Promise<number> {
  server.listen({ port, host, exclusive: true });
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Passes all connections to an HTTP server, which the first one creates. */
function connectionsOf({ node, log }: MonitoringOptions): (socket: Socket) => void {
  let pages: Promise<Server> | null = null;
  return (socket) => {
    // Handle errors until the HTTP server is loaded and takes over the socket.
    socket.on('error', () => socket.destroy());
    pages ??= import('./pages.ts').then(({ servePages }) => servePages(node));
    pages.then(
      (server) => server.emit('connection', socket),
      (cause) => log(`cannot answer HTTP requests: ${cause}`),
    );
  };
}

/** Reads the port that the node used before. Returns 0, which means any free port, if there is none. */
function readPort(path: string): number {
  return ifPossible(() => Number(readFileSync(path, 'utf8'))) || 0;
}
