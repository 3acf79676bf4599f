// Creates a node from its directory. All checks of the directory happen here, before the node sends
// anything.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeOptions } from '../../core/contract.ts';
import type { Member } from '../../core/model/control-row.ts';
import { groupId, type NodeId, nodeId } from '../../core/model/ids.ts';
import type { Records } from '../../core/model/operation.ts';
import { seededRandom } from '../../core/model/random.ts';
import { Node } from '../../core/node.ts';
import type { PbftNode } from '../../core/pbft-node.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { LossyFrames } from '../../foundation/faults/losses.ts';
import { followJumps } from '../../foundation/home/clock-file.ts';
import {
  bootstrapOf,
  type ClusterFile,
  metricsPortOf,
  parseClusterFile,
} from '../../foundation/wire/cluster-file.ts';
import { type KeyFile, parseKeyFile } from '../../foundation/wire/json-file.ts';
import { hashText } from '../../foundation/wire/key-hash.ts';
import { rounded } from '../events/node-events.ts';
import { RecentEvents, Recorder } from '../events/recorder.ts';
import type { Forge } from '../faults/byzantine.ts';
import { FaultyStorage } from '../faults/faulty-storage.ts';
import { FaultyTransport } from '../faults/faulty-transport.ts';
import { memberRemoved } from '../host/host.ts';
import { Peers } from '../host/peers.ts';
import { eraseUnsynced, failIfRequested } from '../storage/files.ts';
import { openFileStorage } from '../storage/storage.ts';
import { openZeroMqTransport } from '../transport/transport.ts';
import { systemClock } from './clock.ts';
import { Counters, NodeLog } from './exit-report.ts';
import { FaultPlayer } from './fault-player.ts';
import { boundsForHeap, HeapGuard, processHeap } from './heap-guard.ts';
import { openIdentity } from './identity.ts';
import { logLoading } from './loading.ts';
import { Loop } from './loop.ts';
import { lossesIn } from './loss-counter.ts';
import { createMemberReader } from './member-reader.ts';
import type { MonitoringOptions } from './monitoring/http-listener.ts';

interface AssemblyOptions {
  /** The directory of the cluster. */
  readonly home: string;
  readonly name: string;
  readonly onFatal: (error: unknown) => void;
}

interface OpenedNode {
  readonly loop: Loop;
  readonly log: NodeLog;
  readonly monitoring: MonitoringOptions;
}

export async function openNode(options: AssemblyOptions): Promise<OpenedNode> {
  const cluster = await readCluster(options.home);
  const self = nodeId(options.name);
  const member = memberOf(cluster, self);
  const directory = join(options.home, self);
  const log = openLog(options.home, self);
  const line = (text: string): void => log.line(text);
  const { clusterId, members, clientPublicKey } = cluster;
  const { storageId } = member;
  const { incarnation } = await openIdentity(directory, { clusterId, node: self, storageId });
  const { files, storage, recovered } = await recover(directory, line);
  const counters = new Counters({ log: line, nowMs: systemClock.monotonicMs });
  const { recorder, records } = startRecorder(self);
  const seed = `${cluster.seed}/${incarnation}`;
  const keys = await readKeys(options);
  const { node, forge } = await createNode(keys, {
    self,
    storageId,
    incarnation,
    bootstrap: bootstrapOf(cluster),
    members,
    recovered,
    seed,
    bounds: boundsForHeap(),
    hash: hashText,
    wallMs: systemClock.wallMs(),
    counters: () => counters.all(),
    records,
  });
  const transport = new FaultyTransport({
    inner: openZeroMqTransport({ self, members, ...keys, clientPublicKey }),
    self,
    members,
    clusterId,
    latencies: cluster.birth.latencies,
    timer: systemClock,
    random: seededRandom(`${seed}/faults`),
    lossy: new LossyFrames(lossesIn(options.home), self, clusterId),
    ...(forge && { forge }),
  });
  const faults = new FaultPlayer({
    home: options.home,
    self,
    clock: systemClock,
    storage,
    transport,
    log: line,
    onSignal: () => failIfRequested(directory, () => files.logEnd),
  });
  const loop = new Loop({
    node,
    recorder,
    storage,
    transport,
    clock: faults.clock,
    aheadMs: followJumps(options.home, systemClock.wallMs),
    faults,
    heap: guardHeap(node, cluster.settings.partitions),
    log: line,
    trace: log,
    counters,
    peers: new Peers(members),
    readMembers: createMemberReader({ home: options.home, cluster, log: line }),
    identity: { clusterId, self, storageId, incarnation },
    onFatal: options.onFatal,
  });
  const port = metricsPortOf(cluster, member);
  const monitoring = { node: { machine: node, recorder, loop }, directory, port, log: line };
  return { loop, log, monitoring };
}

async function recover(directory: string, log: (line: string) => void) {
  eraseUnsynced(directory);
  const files = await openFileStorage({ directory, onWarning: log, onRead: logLoading(log) });
  const storage = new FaultyStorage({ inner: files, timer: systemClock });
  return { files, storage, recovered: await storage.recover() };
}

function guardHeap(node: Node | PbftNode, partitions: number): HeapGuard {
  const groups = Array.from({ length: partitions }, (_, at) => groupId(at + 1));
  const unloadedBytes = () =>
    groups.reduce((sum, group) => {
      const machine = node.replica(group)?.machine;
      return machine?.kind === 'data' ? sum + machine.partition.unloadedBytes : sum;
    }, 0);
  return new HeapGuard(processHeap(unloadedBytes), systemClock.monotonicMs);
}

function openLog(home: string, self: NodeId): NodeLog {
  return new NodeLog({
    self,
    eventsPath: join(home, 'events.jsonl'),
    wallMs: systemClock.wallMs,
    write: (line) => process.stdout.write(line),
  });
}

interface CreatedNode {
  readonly node: Node | PbftNode;
  /** How it lies to other nodes when it is corrupt. */
  readonly forge?: Forge;
}

/** Imports the PBFT code lazily, so that the nodes of a Raft cluster never load it. */
async function createNode(keys: KeyFile, options: NodeOptions): Promise<CreatedNode> {
  if (options.bootstrap.pbft === undefined) return { node: new Node(options) };
  const { createPbftNode } = await import('./pbft-setup.ts');
  return createPbftNode(keys, options);
}

function startRecorder(node: NodeId): {
  readonly recorder: Recorder;
  readonly records: (since: number) => Records;
} {
  const now = () => rounded(systemClock.monotonicMs());
  const recent = new RecentEvents();
  const recorder = new Recorder({ node, now, emit: (event) => recent.add(event) });
  return { recorder, records: (since) => recent.read(since, now()) };
}

async function readKeys({ home, name }: AssemblyOptions): Promise<KeyFile> {
  const path = join(home, 'keys', `${name}.json`);
  return parseKeyFile(await readText(path), path);
}

async function readCluster(home: string): Promise<ClusterFile> {
  const path = join(home, 'cluster.json');
  return parseClusterFile(await readText(path), path);
}

function memberOf(cluster: ClusterFile, self: NodeId): Member {
  const member = cluster.members.find(({ node }) => node === self);
  if (member) return member;
  if (cluster.removed.some(({ node }) => node === self)) throw memberRemoved(self);
  const names = cluster.members.map(({ node }) => node).join(', ');
  throw new DsysError({
    code: 'node-not-found',
    message: `cluster ${cluster.name} has no node ${self}; its nodes are ${names}`,
    hint: advice`${dsys`status`} lists the nodes`,
  });
}

async function readText(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (cause) {
    throw new DsysError({
      code: 'config-invalid',
      message: `cannot read ${path}: ${String(cause)}`,
      hint: advice`${dsys`doctor`} checks the directories of a cluster`,
      cause,
    });
  }
}
