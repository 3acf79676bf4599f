// The process of a cluster's proxy (cluster/processes/proxy-process.ts starts it). It reads and
// confirms faults.json exactly as a node does, and publishes what it has seen in its state file.

import { basename, dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { readCluster } from '../../cluster/cluster.ts';
import {
  isDown,
  type ProxyState,
  routesOf,
  writeProxyState,
} from '../../cluster/processes/proxy-process.ts';
import { serviceOf } from '../../cluster/services/layout.ts';
import { hasLeaderAddress, leaderPort } from '../../cluster/services/leader-address.ts';
import { admitsTo } from '../../cluster/services/private-sockets.ts';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import { seededRandom } from '../../core/model/random.ts';
import { systemClock as clock } from '../../database/node/clock.ts';
import { FaultPlayer } from '../../database/node/fault-player.ts';
import { counterIn } from '../../database/node/loss-counter.ts';
import { clusterPaths } from '../../foundation/home/home.ts';
import { mapUncaughtErrors } from '../../foundation/stack-traces.ts';
import { Callers } from './callers.ts';
import { trackLeader } from './leader-tracker.ts';
import { FaultyProxy } from './proxy.ts';
import { lookupInThread } from './socket-lookup.ts';
import { serveSocketPorts } from './socket-ports.ts';

const tickMs = 500;

mapUncaughtErrors();
const options = { home: { type: 'string' }, node: { type: 'string' } } as const;
const { home = '', node: self = '' } = parseArgs({ options }).values;
const cluster = readCluster(clusterPaths(basename(home), dirname(home)));
const random = seededRandom(`${cluster.file.seed}/proxy`);
const callers = new Callers(lookupInThread(cluster));
const proxy = new FaultyProxy(routesOf(cluster), {
  clock,
  random,
  callers,
  nodes: cluster.file.members.map(({ node }) => node),
  serviceOf: (node) => serviceOf(cluster, node)?.name,
  counterOf: (rule) => counterIn(home, rule),
  isDown: (node) => isDown(cluster.paths, node),
  admits: (node, client) => admitsTo(cluster, node, client),
  // Publish in the next turn, when the ports have been opened.
  onChange: () => setImmediate(publish),
  onError,
});
const faults = new FaultPlayer({
  home,
  self: nodeId(self),
  clock,
  transport: proxy,
  log,
  whenInEffect: (confirm) => void proxy.inEffect.then(() => setImmediate(confirm)),
});
let hasStarted = false;
let published = '';
let leader: ProxyState['leader'];

process.on('SIGUSR2', () => {
  faults.onSignal();
  setImmediate(() => proxy.listen());
});
for (const listener of serveSocketPorts(cluster)) listener.on('error', onError);
faults.read();
setImmediate(() => {
  hasStarted = true;
});
setInterval(() => faults.onTick(), tickMs);
setInterval(() => proxy.listen(), tickMs);
if (hasLeaderAddress(cluster.file.servers)) void trackLeader(cluster, moveLeaderAddress, log);

/** Makes the leader's address a second client address of the node, so that it gets the same faults. */
function moveLeaderAddress(node: NodeId): void {
  leader = { node, moves: leader === undefined ? 0 : leader.moves + 1 };
  const route = routesOf(cluster).find(({ from, to }) => from === 'clients' && to === node);
  if (route !== undefined) proxy.reroute({ ...route, port: leaderPort(cluster) });
}

function publish(): void {
  const state = { pid: process.pid, ...proxy.state, leader };
  const text = JSON.stringify(state);
  if (text === published) return;
  try {
    writeProxyState(cluster.paths, state);
    published = text;
  } catch (cause) {
    log(`cannot write the state: ${cause}`);
  }
}

function onError({ message }: Error): void {
  log(message);
  if (!hasStarted) process.exit(1);
}

function log(line: string): void {
  process.stdout.write(`${new Date().toISOString()} ${line}\n`);
}
