// Plans `dsys up`: create a cluster, resume a stopped one, or move it to other ports. Checks
// everything that could prevent it and changes nothing.

import { accessSync, constants, statSync } from 'node:fs';
import { join } from 'node:path';
import { isPbftSize, liarsMax } from '../../core/model/configuration.ts';
import {
  type ClusterKind,
  expectCapability,
  unsupported,
} from '../../database/client/capabilities.ts';
import { writeFileWhole } from '../../foundation/atomic-files.ts';
import { advice, argumentError, DsysError, dsys, errorMessage } from '../../foundation/errors.ts';
import {
  clusterNames,
  clusterPaths,
  defaultName,
  nameToStart,
} from '../../foundation/home/home.ts';
import { checkLabelLists } from '../../foundation/home/labels.ts';
import { parseLatencies } from '../../foundation/home/latencies.ts';
import { type ClusterConfig, ranges, readConfigFile } from '../../foundation/home/settings.ts';
import type { ServerFacts } from '../../foundation/wire/server-facts.ts';
import { type Cluster, kindOf, knownBlocks, readCluster } from '../cluster.ts';
import { freshSeed } from '../faults/target.ts';
import type { NodeManager } from '../nodes/node-manager.ts';
import { nodesPaused } from '../nodes/store-readiness.ts';
import {
  assertPortsFree,
  blockPorts,
  busyPorts,
  chooseBlock,
  portsOfAddresses,
  useOtherPorts,
} from '../ports/port-blocks.ts';
import { assertEtcdInstalled } from '../processes/etcd-program.ts';
import {
  type GatewayPorts,
  type PortRequest,
  planGateways,
  upOnFreePorts,
} from '../processes/gateways.ts';
import { expectBug } from '../processes/known-bugs.ts';
import { liveProcess } from '../processes/node-process.ts';
import { recordedProcess } from '../processes/processes.ts';
import { processOf } from '../processes/proxy-process.ts';
import { namesAddresses } from '../services/placeholders.ts';
import type { WaitLimit } from '../wait-until.ts';
import { memberNames, type NewCluster } from './create.ts';
import { assertEtcdEngine, type EtcdPlan, planEtcd, replanEtcd } from './etcd-plan.ts';
import { assertSameShape, defaults, keepHint, type Settings, unlessInitial } from './same-shape.ts';
import { portsOf } from './start.ts';

type WaitFor = 'ready' | 'listening' | 'none';

/** Settings given by the user; the others have defaults. */
export interface UpOptions extends Settings {
  /** Default: DSYS_HOME. */
  readonly home?: string;
  readonly config?: string | undefined;
  readonly seed?: string | undefined;
  /** A deliberate bug in the nodes of a new cluster. */
  readonly bug?: string | undefined;
  /** Set if the nodes of a new cluster are a user's own servers. */
  readonly servers?: ServerFacts | undefined;
  /** Needed if the nodes may be a user's servers. Default: `storeManagerOf`. */
  readonly managerOf?: (cluster: Cluster) => NodeManager;
  /** Runs when the files of the cluster exist, before any node is started. */
  readonly prepare?: (cluster: Cluster) => Promise<void>;
  /** True if `up` and `down` must not select the new cluster by themselves. */
  readonly isTemporary?: boolean;
  readonly wait: WaitFor;
  readonly limit: WaitLimit;
  /** True if no node may outlive the command. */
  readonly foreground?: boolean;
  /** The flags as they were typed, for hints that repeat the command. */
  readonly words?: readonly string[];
}

export interface UpPlan {
  readonly name: string;
  /** The cluster to create, or null if an existing one is resumed. */
  readonly create: NewCluster | null;
  /** Nodes that will be started. */
  readonly start: readonly string[];
  readonly basePort: number;
  /** True if the existing cluster is first moved to the planned ports. */
  readonly isMove: boolean;
  readonly nodes: number;
  readonly gateways: GatewayPorts;
  /** Only for etcd. */
  readonly etcd?: EtcdPlan | undefined;
}

/** The name of the cluster, and the content of dsys.yaml unless it describes another cluster. */
export async function nameAndConfig(
  options: UpOptions,
): Promise<{ readonly name: string; readonly config: ClusterConfig }> {
  const config = (await readConfigFile(options.config)) ?? {};
  const named = options.config === undefined ? undefined : config.name;
  const name = (await nameToStart(options.name ?? named)) ?? defaultName;
  const isOther = options.config === undefined && (config.name ?? name) !== name;
  return { name, config: isOther ? {} : config };
}

/** Rejects if the cluster cannot be started. */
export async function planUp(options: UpOptions): Promise<UpPlan> {
  if (options.bug !== undefined) expectBug(options.bug);
  const { name, config } = await nameAndConfig(options);
  const wanted = merge(config, options);
  if (clusterNames().includes(name)) return planResume(name, options, config);
  if (config.hasServices) throw servicesNeedRun(options.config);
  return planCreate(name, wanted, options);
}

function servicesNeedRun(config = 'dsys.yaml'): DsysError {
  return new DsysError({
    code: 'config-invalid',
    message: `${config} describes servers of your own, not a dsys store`,
    hint: advice`start them with ${dsys`run --config ${config}`}`,
  });
}

async function planResume(
  name: string,
  options: UpOptions,
  config: ClusterConfig,
): Promise<UpPlan> {
  const cluster = readCluster(clusterPaths(name));
  expectCapability(kindOf(cluster), 'processes');
  assertSameShape(cluster, options, config);
  const nodes = cluster.nodes.length;
  const start = cluster.nodes.filter(
    (node) => liveProcess(cluster.paths, processOf(cluster, node)) === null,
  );
  // Refuse to start while nodes are paused, because the cluster is ready only when every node responds.
  const paused = cluster.nodes.filter((node) => isPaused(cluster, node));
  if (start.length > 0 && paused.length > 0) throw nodesPaused(paused);
  const { basePort: has } = cluster.file;
  const basePort = options.basePort ?? unlessInitial(config.basePort, initialPort(cluster)) ?? has;
  const isMove = basePort !== has;
  // Earlier versions moved every cluster, so the way back to the initial ports stays open.
  if (isMove && cluster.file.etcd && keepsAddresses(cluster) && basePort !== initialPort(cluster))
    throw cannotMove(cluster, { isFlag: options.basePort !== undefined });
  if (isMove && start.length < nodes) throw runsOnOtherPorts(name, has, basePort);
  const wanted = merge(config, options);
  const { words = [] } = options;
  const request = { paths: cluster.paths, wanted, block: { basePort, nodes }, words };
  if (isMove)
    await assertPortsFree(
      blockPorts(basePort, nodes),
      keepsAddresses(cluster) ? '' : useOtherPorts,
    );
  else await assertOwnPortsFree(cluster, start, request);
  const gateways = await planGateways(request, kindOf(cluster));
  const etcd = await replanEtcd(cluster, wanted, start);
  return { name, create: null, start, basePort, isMove, nodes, gateways, etcd };
}

/**
 * etcd stores the addresses of its members with its data, so after a move they would never find each other.
 * A user's servers may do the same with any address that their settings give them. dsys cannot know that, so
 * it moves them on request, but warns and never suggests it.
 */
export function keepsAddresses({ file: { etcd, servers }, nodes }: Cluster): boolean {
  return servers === undefined ? etcd !== undefined && nodes.length > 1 : namesAddresses(servers);
}

/** If another program uses a port, suggests moving a stopped cluster to other ports. */
async function assertOwnPortsFree(
  cluster: Cluster,
  start: readonly string[],
  request: PortRequest,
): Promise<void> {
  const busy = await busyPorts(start.flatMap((node) => portsOf(cluster, node)));
  if (busy.length === 0) return;
  const canMove = start.length === cluster.nodes.length && !keepsAddresses(cluster);
  const free = canMove ? await chooseBlock(cluster.nodes.length, knownBlocks()) : null;
  if (free === null) return assertPortsFree(busy);
  await assertPortsFree(busy, advice`move the cluster: ${await upOnFreePorts(request, free)}`);
}

/** The first port with which the cluster was created. */
function initialPort({ file }: Cluster): number | undefined {
  const [first] = file.birth.members;
  return first === undefined ? undefined : portsOfAddresses(first.addresses)[0];
}

function isPaused({ paths }: Cluster, node: string): boolean {
  const record = liveProcess(paths, node);
  return record !== null && recordedProcess(record).condition === 'paused';
}

export function nodesOf({ nodes, consensus }: ClusterConfig): number {
  return nodes ?? (consensus === 'pbft' ? 4 : defaults.nodes);
}

export function countPartitions({ partitions }: ClusterConfig, kind: ClusterKind): number {
  return partitions ?? (kind === 'raft' ? defaults.partitions : 1);
}

/** Plans a new cluster, whatever dsys.yaml says. */
export async function planCreate(
  name: string,
  wanted: ClusterConfig,
  options: UpOptions,
): Promise<UpPlan> {
  const { engine = defaults.engine, consensus = defaults.consensus } = wanted;
  const nodes = nodesOf(wanted);
  const store = consensus === 'raft' && engine === 'etcd' ? engine : consensus;
  const kind = options.servers === undefined ? store : 'servers';
  const hasOneLog = kind !== 'raft';
  const { zone, ...labels } = checkLabelLists(wanted.labels ?? {});
  if (zone !== undefined && wanted.zones !== undefined)
    throw argumentError('both zones and the label zone are given', 'leave one of them out');
  const zones = wanted.zones ?? zone?.split(',');
  if (hasOneLog) assertFitsOneLog(kind, { ...wanted, ...(zones && { zones }) }, options);
  const latencies =
    wanted.latency === undefined ? null : parseLatencies(wanted.latency, zones ?? []);
  if (consensus === 'pbft') assertPbftSize(nodes);
  assertEtcdEngine(engine === 'etcd', wanted);
  if (engine === 'etcd') await assertEtcdInstalled();
  const etcd = engine === 'etcd' ? await planEtcd(wanted.etcd) : undefined;
  const replicas = hasOneLog ? nodes : Math.min(defaults.replication, nodes);
  const replication = wanted.replication ?? replicas;
  if (replication > nodes) throw tooFewNodes(nodes, replication);
  const basePort = await freeBlock(nodes, wanted.basePort);
  const paths = clusterPaths(name, options.home);
  const gateways = await planGateways(
    { paths, wanted, block: { basePort, nodes }, words: options.words ?? [] },
    kind,
  );
  const create = {
    paths,
    nodes,
    basePort,
    replication,
    engine,
    consensus,
    partitions: countPartitions(wanted, kind),
    deadNodeTimeoutMs: wanted.deadNodeTimeout ?? defaults.deadNodeTimeout,
    leaders: wanted.leaders ?? defaults.leaders,
    zones: zones ?? [],
    ...(latencies && { latencies }),
    labels,
    conflicts: wanted.conflicts ?? {},
    seed: options.seed ?? String(freshSeed()),
    bug: options.bug,
    isTemporary: options.isTemporary,
    servers: options.servers,
  };
  return {
    name,
    create,
    start: memberNames(create),
    basePort,
    isMove: false,
    nodes,
    gateways,
    etcd,
  };
}

const ofPartitions = [
  'replication',
  'partitions',
  'leaders',
  'zones',
  'latency',
  'conflicts',
  'bug',
] as const;
const unfitSettings = {
  servers: {
    names: [...ofPartitions, 'engine', 'consensus', 'redis'],
    hint: 'leave it out',
  },
  etcd: {
    names: ofPartitions,
    hint: 'leave it out, or use the engine of dsys: --engine dsys',
  },
  pbft: {
    names: [...ofPartitions, 'deadNodeTimeout', 'engine', 'redis'],
    hint: 'leave it out, or use Raft: --consensus raft',
  },
} as const;

/**
 * Rejects settings that do not apply to etcd, PBFT or a user's servers, all of which have a single
 * partition.
 */
function assertFitsOneLog(
  kind: keyof typeof unfitSettings,
  wanted: ClusterConfig,
  { bug }: UpOptions,
): void {
  const given = { ...wanted, bug, engine: wanted.engine === 'etcd' ? 'etcd' : undefined };
  const { names, hint } = unfitSettings[kind];
  const unfit = names.find((name) => given[name] !== undefined);
  if (unfit !== undefined) throw unsupported(kind, `the setting ${unfit}`, hint);
}

function assertPbftSize(nodes: number): void {
  if (isPbftSize(nodes)) return;
  const fewer = 3 * liarsMax(nodes) + 1;
  const more = fewer + 3;
  const isTooMany = more > ranges.nodes.max;
  const use = fewer < 4 ? 'use more' : isTooMany ? `use ${fewer}` : `use ${fewer} or ${more}`;
  const why =
    fewer < 4
      ? `with ${nodes}, none of them may lie`
      : `${nodes} tolerate no more lies than ${fewer}`;
  throw argumentError(
    `PBFT needs 4, 7, 10, … nodes; ${why}`,
    advice`${use}: ${dsys`up --consensus pbft --nodes ${isTooMany ? fewer : more}`}`,
  );
}

async function freeBlock(nodes: number, wanted: number | undefined): Promise<number> {
  if (wanted === undefined) return chooseBlock(nodes, knownBlocks());
  await assertPortsFree(blockPorts(wanted, nodes), useOtherPorts);
  return wanted;
}

/** Options take precedence over dsys.yaml. */
function merge(config: ClusterConfig, options: UpOptions): ClusterConfig {
  const { nodes, basePort, replication, partitions, leaders, zones, latency, labels } = options;
  const { deadNodeTimeout, conflicts, redis, http, engine, consensus, etcd } = options;
  const entries = Object.entries({
    conflicts,
    nodes,
    basePort,
    replication,
    partitions,
    leaders,
    zones,
    latency,
    labels,
    deadNodeTimeout,
    redis,
    http,
    engine,
    consensus,
    etcd,
  });
  const defined = Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  return { ...config, ...defined, ...(etcd && { etcd: { ...config.etcd, ...etcd } }) };
}

function tooFewNodes(nodes: number, replication: number): DsysError {
  return argumentError(
    `a replication factor of ${replication} needs at least ${replication} nodes, not ${nodes}`,
    `use more nodes (--nodes ${replication}) or fewer replicas (--replication ${nodes})`,
  );
}

function cannotMove(cluster: Cluster, { isFlag }: { readonly isFlag: boolean }): DsysError {
  const { name, basePort: has } = cluster.file;
  return unsupported(
    kindOf(cluster),
    "a move to other ports, because its servers have stored each other's addresses",
    keepHint(name, { flag: 'basePort', has, isFlag }),
  );
}

function runsOnOtherPorts(name: string, has: number, asked: number): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `cluster ${name} is running on other ports (from ${has})`,
    hint: [
      advice`stop it first: ${dsys`down --name ${name}`}; `,
      advice`then move it: ${dsys`up --name ${name} --base-port ${asked}`}`,
    ],
    details: { cluster: name, basePort: has },
  });
}

/** Returns the path of the file in which the simulation plan of a failed seed is saved. */
export function planPath(directory: string, seed: string): string {
  return join(directory, `sim-${seed.replace(/[^A-Za-z0-9._-]/g, '_')}.json`);
}

export function writePlanFile(path: string, text: string): void {
  writeFileWhole(path, text);
}

/** Throws unless `path` is a writable directory. */
export function expectDirectory(path: string, flag: string): void {
  try {
    accessSync(path, constants.W_OK);
    if (statSync(path).isDirectory()) return;
  } catch (cause) {
    throw notUsable(path, flag, cause);
  }
  throw notUsable(path, flag, new Error('not a directory'));
}

function notUsable(path: string, flag: string, cause: unknown): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `${flag}: cannot write to ${path}: ${errorMessage(cause)}`,
    hint: 'use a writable directory',
    cause,
  });
}
