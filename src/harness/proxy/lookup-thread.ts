// The thread in which the proxy lists processes and sockets, so that open connections never wait for that.

import { parentPort, workerData } from 'node:worker_threads';
import type { Cluster } from '../../cluster/cluster.ts';
import { nodesByPid } from '../../cluster/processes/node-process.ts';
import type { SocketQuery } from './callers.ts';
import { SocketFinder } from './socket-finder.ts';

const cluster: Cluster = workerData;
const finder = new SocketFinder((table) => nodesByPid(cluster, table));

parentPort?.on('message', (query: SocketQuery) => parentPort?.postMessage(finder.find(query)));
