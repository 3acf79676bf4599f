// The thread in which the proxy lists processes and sockets, so that open connections never wait for that.
// It gets the ports of connections, and responds with their sockets and owners.

import { parentPort, workerData } from 'node:worker_threads';
import type { Cluster } from '../cluster/cluster.ts';
import { findSockets, type PortPair } from '../cluster/ports/port-occupant.ts';
import { nodesByPid } from '../cluster/processes/node-process.ts';

const cluster: Cluster = workerData;

parentPort?.on('message', (wanted: readonly PortPair[]) => {
  parentPort?.postMessage(findSockets(nodesByPid(cluster), wanted));
});
