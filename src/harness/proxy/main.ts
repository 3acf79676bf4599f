// The process of a cluster's proxy (harness/cluster/processes/proxy-process.ts starts it). It reads and
// confirms faults.json exactly as a node does, and publishes what it has seen in its state file.

import { basename, dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { nodeId } from '../../core/model/ids.ts';
import { seededRandom } from '../../core/model/random.ts';
import { systemClock as clock } from '../../database/node/clock.ts';
import { FaultPlayer } from '../../database/node/fault-player.ts';
import { counterIn } from '../../database/node/loss-counter.ts';
import { clusterPaths } from '../../foundation/home/home.ts';
import { readCluster } from '../cluster/cluster.ts';
import { isDown, routesOf, writeProxyState } from '../cluster/processes/proxy-process.ts';
import { serviceOf } from '../servers/layout.ts';
import { Callers } from './callers.ts';
import { FaultyProxy } from './proxy.ts';
import { lookupInThread } from './socket-lookup.ts';

const tickMs = 500;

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

process.on('SIGUSR2', () => {
  faults.onSignal();
  setImmediate(() => proxy.listen());
});
faults.read();
setImmediate(() => {
  hasStarted = true;
});
setInterval(() => faults.onTick(), tickMs);
setInterval(() => proxy.listen(), tickMs);

function publish(): void {
  const state = { pid: process.pid, ...proxy.state };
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
