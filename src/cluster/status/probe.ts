// Queries all nodes of a cluster in parallel and checks their processes. Nothing is cached.

import type { ControlRow } from '../../core/model/control-row.ts';
import type { NodeStatus } from '../../core/model/status.ts';
import type { ControlState, Db, NodeAnswer } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import type { EtcdStatus } from '../../database/etcd/statuses.ts';
import { readDiskLoss, readRefusal, rescueAdvice } from '../../database/faults/lost-disks.ts';
import { groupViews } from '../../database/status/group-views.ts';
import { crowdedNodes, type GroupCheck } from '../../database/status/health.ts';
import { isDoubted, type NodeState } from '../../database/status/reachability.ts';
import { readTextIfAny } from '../../foundation/atomic-files.ts';
import {
  type Advice,
  advice,
  adviceText,
  DsysError,
  dsys,
  ignoreFailure,
  piecesOf,
} from '../../foundation/errors.ts';
import { describeEffect } from '../../foundation/faults/description.ts';
import type { ActiveFault } from '../../foundation/faults/file.ts';
import { followJumps } from '../../foundation/home/clock-file.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { linksBetween } from '../../foundation/home/latencies.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { hasTls, labelsOf } from '../../foundation/wire/cluster-file.ts';
import { allClusters, type Cluster, consensusOf, kindOf } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { networkMark } from '../faults/fault-effects.ts';
import { faultWarnings, warningMark } from '../faults/fault-warnings.ts';
import { activeFaults, faultReport, faultsIfReadable } from '../faults/faults.ts';
import { clientDelayMs } from '../faults/start-limits.ts';
import type { BlockerFacts } from '../membership/blockers.ts';
import { isHidden } from '../membership/blocking-faults.ts';
import { isOutdated } from '../membership/pending-moves.ts';
import { gatewayReports } from '../processes/gateways.ts';
import { bugOf } from '../processes/known-bugs.ts';
import { lastLines, loadedPercent } from '../processes/logs.ts';
import { liveProcess } from '../processes/node-process.ts';
import {
  isFromBeforeBoot,
  readExitRecord,
  readLastAction,
  readPidRecord,
  recordedProcess,
} from '../processes/processes.ts';
import { hasLostProxy, isServing, processOf } from '../processes/proxy-process.ts';
import { errorLines, exitOf, outputOf } from '../processes/server-exit.ts';
import { upstreamOf } from '../services/layout.ts';
import { exitReason, readableLines, reasonLines } from './failed-operations.ts';
import { findJoinTime, findSilentMs, isNewcomer } from './member-history.ts';
import { withDiskLoss } from './recovery.ts';
import {
  type ClusterReport,
  type ClusterSurvey,
  type CrashReport,
  clusterReport,
  type NodeReport,
  nodeState,
  type StateFacts,
  totalBytes,
} from './report.ts';

/** An idle node responds within a few milliseconds, but one on a busy machine may need much longer. */
const queryMs = 1500;
const crashLines = 5;
const refusals: readonly string[] = ['unauthorized', 'protocol-mismatch'];

/** Probes the cluster over a connection that is opened just for this. */
export function probeStore(cluster: Cluster): Promise<ClusterReport> {
  return withConnection(cluster, (db) => probeCluster(cluster, db));
}

/** Asks the nodes, and checks the health with real requests. */
export async function probeCluster(cluster: Cluster, db: Db): Promise<ClusterReport> {
  return reportFrom(cluster, await checkCluster(cluster, db));
}

/** For a timeline, which also needs the statuses. Without `checksHealth`, the report has no health. */
export async function probeWithStatuses(cluster: Cluster, db: Db, checksHealth: boolean) {
  const responses = await (checksHealth ? checkCluster : askCluster)(cluster, db);
  return { report: reportFrom(cluster, responses), answers: [...responses.answers.values()] };
}

/** Only asks the nodes, which is quick even if the cluster is unavailable. */
export async function surveyCluster(cluster: Cluster, db: Db): Promise<ClusterSurvey> {
  return reportFrom(cluster, await askCluster(cluster, db));
}

export interface Observation extends BlockerFacts {
  readonly report: ClusterSurvey;
  /** The index of the control group's log at which `row` was read. */
  readonly index: number;
}

/**
 * Returns the report, and what is needed to follow moves. With `checksGroups`, a group counts as available
 * only if it has served a request.
 */
export async function observeCluster(
  cluster: Cluster,
  db: Db,
  { timeoutMs, checksGroups }: { readonly timeoutMs: number; readonly checksGroups: boolean },
): Promise<Observation> {
  const ask = checksGroups ? checkCluster : askCluster;
  const responses = await ask(cluster, db, timeoutMs + clientDelayMs(cluster));
  const { answers, control } = responses;
  const report = reportFrom(cluster, responses);
  const groups = [report.consensus.control, ...report.consensus.partitions];
  const views = groupViews([...answers.values()], groups.length);
  return {
    report,
    index: control?.index ?? 0,
    row: currentRow(cluster, control),
    views: views.map((view, group) => ({ ...view, leader: groups[group]?.leader ?? null })),
    lastingEffects: faultsIfReadable(cluster).flatMap(({ effect, expires }) =>
      expires === null ? effect : [],
    ),
  };
}

interface Responses {
  /** By node name. */
  readonly answers: ReadonlyMap<string, NodeStatus>;
  readonly crowded?: readonly string[];
  readonly control: ControlState | null;
  readonly checks?: readonly GroupCheck[];
}

async function checkCluster(cluster: Cluster, db: Db, timeoutMs?: number): Promise<Responses> {
  const status = await db.status({ except: downNodes(cluster), ...(timeoutMs && { timeoutMs }) });
  return { ...collectAnswers(status), control: status.control, checks: status.checks };
}

/** Does not wait for the nodes that a fault hides from clients. */
async function askCluster(
  cluster: Cluster,
  db: Db,
  timeoutMs = queryMs + clientDelayMs(cluster),
): Promise<Responses> {
  const effects = faultsIfReadable(cluster).map(({ effect }) => effect);
  const hidden = cluster.nodes.filter((name) => isHidden(effects, name));
  const options = { timeoutMs, except: [...downNodes(cluster), ...hidden] };
  const [responses, control] = await Promise.all([
    db.nodes(options),
    db.control(options).catch(ignoreFailure),
  ]);
  return { ...collectAnswers(responses), control };
}

function downNodes(cluster: Cluster): string[] {
  return cluster.nodes.filter((name) => processState(cluster, name).condition !== 'running');
}

/**
 * Ignores the control group's state if it is older than cluster.json. That cannot be determined for etcd,
 * whose member ids differ from those in cluster.json.
 */
function currentRow({ file }: Cluster, control: ControlState | null): ControlRow | null {
  if (control === null) return null;
  return file.etcd === undefined && isOutdated(control.row, file) ? null : control.row;
}

/** Refuses a change of the members that could never finish. `change` completes "cannot". */
export async function assertRepairable(cluster: Cluster, change: string): Promise<void> {
  if (readDiskLoss(cluster.paths, cluster.file) === null) return;
  const { diskLoss } = await withConnection(cluster, (db) => surveyCluster(cluster, db));
  if (!diskLoss?.needsRescue) return;
  throw new DsysError({
    code: 'unavailable',
    message: `cannot ${change}: moving replicas needs a majority of each group`,
    hint: rescueAdvice(diskLoss),
    details: { lost: diskLoss.lost },
  });
}

/** Builds the report for nodes that have no status. `ready` are those that count as up. */
export function reportOfProcesses(cluster: Cluster, ready: readonly string[]): ClusterReport {
  return reportFrom(cluster, { answers: new Map(), control: null }, ready);
}

/** If every running node refuses this client, the refusal is thrown. */
function collectAnswers(answers: readonly NodeAnswer<NodeStatus>[]): Omit<Responses, 'control'> {
  if (!answers.some((answer) => answer.ok)) assertNotRefused(answers);
  // Use the name in the response, because an etcd address may lead to a different server, as behind a load
  // balancer.
  const statuses = answers.flatMap((each) => (each.ok ? each.answer : []));
  return {
    answers: new Map(statuses.map((each) => [each.node, each])),
    crowded: crowdedNodes(answers),
  };
}

export function assertNotRefused(answers: readonly NodeAnswer<NodeStatus>[]): void {
  for (const answer of answers) {
    if (!answer.ok && refusals.includes(answer.error.code)) throw answer.error;
  }
}

/**
 * Builds the report. The processes are inspected after the nodes have responded, so a node that died in
 * between is not shown as up.
 */
function reportFrom(
  cluster: Cluster,
  { answers: answered, crowded, control, checks }: Responses,
  ready: readonly string[] = [],
): ClusterReport {
  const running = [...answered].filter(
    ([name]) => processState(cluster, name).condition === 'running',
  );
  const answers = new Map(running);
  const { faults, problem } = knownFaults(cluster);
  const effects = faults.map(({ effect }) => effect);
  const warnings = faultWarnings(cluster);
  const nodes = cluster.nodes.map((name) => {
    const mark = networkMark(effects, name, cluster.nodes);
    const doubt = warningMark(warnings, name);
    return {
      ...nodeReport(cluster, name, answers, ready.includes(name)),
      disturbances: mark !== '' && doubt !== '' ? `${mark} (${doubt})` : mark || doubt,
    };
  });
  const isEtcd = cluster.file.etcd !== undefined;
  const diskLoss = readDiskLoss(cluster.paths, cluster.file);
  const report = clusterReport({
    cluster: describeCluster(cluster),
    algorithm: consensusOf(cluster),
    nodes,
    answers: [...answers.values()],
    control: currentRow(cluster, control),
    isNewcomer: (node) => isNewcomer(cluster, node),
    locks: control?.locks ?? [],
    leases: control?.leases,
    faults: faults.map(faultReport),
    faultsProblem: problem,
    warnings,
    aheadMs: followJumps(cluster.paths.root, wallMs)(),
    // For etcd, `control` comes from a read that needs a quorum, so having it proves that there is one.
    hasQuorum: isEtcd && control !== null,
    isEtcd,
    effects,
    lostDisks: diskLoss?.lost,
    crowded,
    checks,
    ...gatewayReports(cluster.paths),
  });
  return withDiskLoss(report, diskLoss, [...answers.values()]);
}

function describeCluster(cluster: Cluster): Omit<ClusterReport['cluster'], 'epoch'> {
  const { settings, birth, name, clusterId, members, etcd, servers } = cluster.file;
  const { replicationFactor, partitions } = settings;
  return {
    name,
    id: clusterId,
    nodes: cluster.nodes.length,
    replicationFactor,
    partitions,
    bug: bugOf(cluster.paths),
    ...(birth.latencies && {
      latencies: linksBetween(
        birth.latencies,
        members.map(({ zone }) => zone),
      ),
    }),
    ...(servers && {
      command: servers.services[0]?.command ?? [],
      partitions: 0,
      replicationFactor: 0,
    }),
    ...(etcd && {
      endpoints: members.map(
        ({ addresses }) => `${hasTls(etcd) ? 'https://' : ''}${endpointOf(addresses.client)}`,
      ),
    }),
  };
}

function endpointOf(address: string): string {
  return address.replace('tcp://', '');
}

function knownFaults(cluster: Cluster): {
  readonly faults: readonly ActiveFault[];
  readonly problem: string | null;
} {
  try {
    const lost = advice`the proxy has ended; start it: ${dsys`up --name ${cluster.paths.name}`}`;
    return {
      faults: activeFaults(cluster),
      problem: hasLostProxy(cluster) ? adviceText(lost) : null,
    };
  } catch (cause) {
    if (cause instanceof DsysError)
      return { faults: [], problem: `${cause.message}; ${cause.hint}` };
    throw cause;
  }
}

function processState(cluster: Cluster, name: string): Pick<StateFacts, 'condition' | 'record'> {
  if (!can(kindOf(cluster), 'processes')) return { record: null, condition: 'running' };
  if (upstreamOf(cluster, name) !== null)
    return { record: null, condition: isServing(cluster, name) ? 'running' : 'gone' };
  const record = readPidRecord(nodePaths(cluster.paths, name));
  return { record, condition: record === null ? 'gone' : recordedProcess(record).condition };
}

/** Finds the crashed nodes from their processes alone, without contacting any node. */
export function crashedNodes(cluster: Cluster): readonly Pick<NodeReport, 'name' | 'crash'>[] {
  const nodes = cluster.nodes.map((name) => nodeReport(cluster, name, new Map(), false));
  return nodes.filter(({ crash }) => crash !== null);
}

function nodeReport(
  cluster: Cluster,
  name: string,
  answers: ReadonlyMap<string, NodeStatus>,
  isReady: boolean,
): Omit<NodeReport, 'disturbances'> {
  const facts = { ...stateFacts(cluster, name, answers), ...(isReady && { answered: true }) };
  const state = nodeState(facts);
  const answer = answers.get(name);
  const silentMs = facts.answered ? 0 : findSilentMs(name, [...answers.values()]);
  const gone = facts.condition === 'gone';
  const metrics = metricsAddress(cluster, name);
  const member = cluster.file.members.find((one) => one.node === name);
  return {
    name,
    state,
    pid: gone ? null : (facts.record?.pid ?? null),
    address: member?.addresses.client ?? '',
    metrics: gone || metrics === null ? null : `http://${metrics}`,
    zone: member?.zone ?? '',
    labels: member ? labelsOf(cluster.file, member) : {},
    joinedAt: member ? findJoinTime(cluster.file, member) : null,
    lastSeen: silentMs === null ? null : new Date(wallMs() - silentMs).toISOString(),
    uptimeMs: gone || facts.record === null ? null : facts.ageMs,
    keys: (answer as EtcdStatus | undefined)?.hidesKeys ? null : (answer?.keys ?? null),
    bytes: answer ? totalBytes(answer.groups.filter(({ group }) => group > 0)) : null,
    leads: answer?.leads ?? null,
    incarnation: answer?.incarnation ?? null,
    silentPeers: silentPeersOf(cluster, answer),
    crash: crashOf(cluster, { name, state, facts }),
  };
}

/** Running peers to which the node has no connection. */
function silentPeersOf(cluster: Cluster, answer: NodeStatus | undefined): string[] {
  return (answer?.peers ?? [])
    .filter((peer) => !peer.connected && processState(cluster, peer.node).condition !== 'gone')
    .map((peer) => peer.node);
}

function stateFacts(
  cluster: Cluster,
  name: string,
  answers: ReadonlyMap<string, NodeStatus>,
): StateFacts {
  const paths = nodePaths(cluster.paths, name);
  const { record, condition } = processState(cluster, name);
  const observers = [...answers].filter(([observer]) => observer !== name);
  const suspecting = observers.filter(([, status]) =>
    status.peers.some((peer) => peer.node === name && isDoubted(peer)),
  );
  return {
    condition,
    record,
    lastAction: readLastAction(paths),
    exit: readExitRecord(paths),
    answered: answers.has(name),
    isLoading: !answers.has(name) && record !== null && loadedPercent(paths, record) !== null,
    // The age of a server that dsys did not start is unknown.
    ageMs: record === null ? Number.POSITIVE_INFINITY : Math.max(0, wallMs() - record.startedAt),
    beforeBoot: record !== null && isFromBeforeBoot(record),
    observers: observers.length,
    suspectedBy: suspecting.length,
  };
}

function crashOf(
  cluster: Cluster,
  node: { readonly name: string; readonly state: NodeState; readonly facts: StateFacts },
): CrashReport | null {
  if (node.state !== 'crashed') return null;
  const { exit, record } = node.facts;
  if (cluster.file.servers) return serverCrash(cluster, node.name, record?.pid);
  const { log, root } = nodePaths(cluster.paths, node.name);
  const ending = lastLines(log, reasonLines);
  const reason = exit !== null && exit.pid === record?.pid ? exit : exitReason(ending, root);
  return {
    exitCode: reason?.exitCode ?? null,
    code: reason?.code ?? null,
    message: reason?.message ?? `process ${record?.pid} exited without a message; possibly killed`,
    hint: adviceText(crashHint(cluster, node.name, reason)),
    log,
    lastLines: readableLines(ending, crashLines),
  };
}

/**
 * Returns the hint for a crash, usually the one that the node itself gave. If a fault filled its disk, the
 * hint is rebuilt, because the node knew neither the fault's id nor whether the fault is still active.
 */
function crashHint(
  cluster: Cluster,
  node: string,
  reason: { readonly code: string | null; readonly message: string; readonly hint: Advice } | null,
): Advice {
  if (readRefusal(nodePaths(cluster.paths, node)) === 'outdated')
    return advice`its files have changed since; start it again: ${dsys`start ${node}`}`;
  const restart = advice`restart it: ${dsys`start ${node}`}`;
  const isInjected = piecesOf(reason?.hint ?? '').some(
    (piece) => typeof piece !== 'string' && piece.dsys[0] === 'heal',
  );
  if (reason?.code !== 'disk-full' || !isInjected) return reason?.hint || restart;
  const fault = faultsIfReadable(cluster).find(
    ({ effect }) => effect.kind === 'disk-full' && effect.node === node,
  );
  if (fault === undefined) return restart;
  const name = `${fault.id} (${describeEffect(fault.effect)})`;
  return advice`end the fault ${name}: ${dsys`heal ${fault.id}`}; then ${restart}`;
}

function serverCrash({ paths }: Cluster, node: string, pid: number | undefined): CrashReport {
  const files = nodePaths(paths, node);
  const { exitCode, signal, text } = exitOf(files);
  const output = outputOf(files);
  const reason = exitReason(output.slice(-reasonLines), files.root);
  return {
    exitCode,
    signal,
    code: reason?.code ?? null,
    message: `process ${pid} ${text}${reason === null ? '' : `: ${reason.message}`}`,
    // Name the cluster in the hint, because unlike `dsys up`, `dsys run` does not select its cluster.
    hint: adviceText(advice`restart it: ${dsys`start ${node} --name ${paths.name}`}`),
    log: files.log,
    lastLines: errorLines(output),
  };
}

/** Such as `127.0.0.1:7430`; null if the node has never served metrics. */
export function metricsAddress({ paths }: Cluster, node: string): string | null {
  const port = readTextIfAny(nodePaths(paths, node).metricsPort)?.trim();
  return port ? `127.0.0.1:${port}` : null;
}

// Lists clusters without contacting their nodes, for `dsys ls` and `dsys doctor`.

export interface ListedCluster {
  readonly name: string;
  readonly id: string;
  readonly nodes: number;
  /** The number of nodes with a live process, or null if dsys does not manage the processes. */
  readonly running: number | null;
  readonly basePort: number;
  readonly createdAt: string;
  readonly directory: string;
  /** True for the cluster that commands use here. */
  readonly used: boolean;
}

/** Lists all clusters. `selected` names the one that commands currently use, if any. */
export function clusterList(selected: string | null): ListedCluster[] {
  return allClusters().map(({ paths, file, nodes }) => ({
    name: paths.name,
    id: file.clusterId,
    nodes: nodes.length,
    running: can(kindOf({ file }), 'processes')
      ? nodes.filter((node) => liveProcess(paths, processOf({ file }, node)) !== null).length
      : null,
    basePort: file.basePort,
    createdAt: file.createdAt,
    directory: paths.root,
    used: paths.name === selected,
  }));
}

export async function findLeader(cluster: Cluster): Promise<string | null> {
  const report = await withConnection(cluster, (db) => surveyCluster(cluster, db));
  return report.consensus.control.leader;
}
