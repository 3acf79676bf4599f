// Runs a workload on a live cluster: clients, faults, and a recovery phase at the end in which all
// replicas must become equal. The history is stored with the cluster, for `dsys check`.

import { type Cluster, kindOf } from '../../../cluster/cluster.ts';
import { readEvents } from '../../../cluster/events.ts';
import { expectFault } from '../../../cluster/faults/faults.ts';
import { notOurProcess } from '../../../cluster/processes/node-actions.ts';
import { liveProcess } from '../../../cluster/processes/node-process.ts';
import { readExitRecord, readLastAction } from '../../../cluster/processes/processes.ts';
import { serverNodes, upstreamOf } from '../../../cluster/services/layout.ts';
import { crashedNodes } from '../../../cluster/status/probe.ts';
import { pause, type WaitProgress, waitUntil } from '../../../cluster/wait-until.ts';
import type { ReplicaHash } from '../../../core/model/status.ts';
import type { Db, NodeAnswer } from '../../../database/client/api.ts';
import {
  type ClusterKind,
  can,
  capabilityFor,
  expectCapability,
  unsupported,
} from '../../../database/client/capabilities.ts';
import type { EtcdHash } from '../../../database/etcd/statuses.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { faultName, faultTable } from '../../../foundation/faults/kinds.ts';
import { nodePaths } from '../../../foundation/home/home.ts';
import { monotonicMs, wallMs } from '../../../foundation/real-time.ts';
import { formatDuration } from '../../../foundation/units.ts';
import type { ServerFacts } from '../../../foundation/wire/server-facts.ts';
import {
  describeUntestedFaults,
  type RunContext,
} from '../../../verification/checkers/evidence.ts';
import {
  formatHistory,
  historyEvents,
} from '../../../verification/checkers/history/write-history.ts';
import {
  type RandomFaultKind,
  randomFaultKinds,
} from '../../../verification/faults/random-faults.ts';
import { longestOutageMs } from '../../../verification/workloads/acknowledgments.ts';
import { type Recorded, Recorder } from '../../../verification/workloads/recorder.ts';
import {
  connectClients,
  runLoad,
  settleMsDefault,
  singleKeyWorkloads,
  type WorkloadName,
  type WorkloadPlan,
  workloadNamed,
} from '../../../verification/workloads/workloads.ts';
import { withAdapter } from '../../servers/adapters/adapter-thread.ts';
import { hasAdapter } from '../../servers/adapters/roles.ts';
import { serversOf } from '../../servers/endpoints.ts';
import { withLiveStore } from '../live-system.ts';
import { recordLogs } from '../stored/record-logs.ts';
import { recordTimeline } from '../stored/record-timeline.ts';
import { faultsOf } from '../stored/recording.ts';
import { createRun, type Run, type RunKeeper, saveHistory, saveSummary } from '../stored/runs.ts';
import type { ServerPlan, ServerWork } from './server-work.ts';
import {
  expectWorkload,
  requestedFaults,
  runOnServers,
  type ServerRun,
} from './server-workload.ts';
import { describeCrash } from './workload-system.ts';

const watchMs = 100;
/** The shortest time without a successful write that can cause a warning. Less is an ordinary failover. */
const outageMsMin = 5000;

export interface NamedPlan extends WorkloadPlan, ServerPlan {
  readonly workload: WorkloadName;
  /** The isolation level that `dsys check` should test. Default: that of `dsys check`. */
  readonly isolation?: string | undefined;
}

export interface WorkloadResult extends Partial<Pick<ServerRun, 'errors' | 'failovers'>> {
  readonly run: Run;
  /** The prefix of all keys of the run. */
  readonly prefix: string;
  readonly model: string;
  /** The number of operations with each outcome. */
  readonly operations: Readonly<Record<Recorded['outcome'], number>>;
  /** How often each kind of fault has happened. */
  readonly faults: Readonly<Record<string, number>>;
  /** The result of comparing the replicas, or null if dsys cannot compare those of these servers. */
  readonly settled: Settled | null;
}

interface WorkloadOptions {
  /** Stops the clients early. The faults are healed in any case. */
  readonly signal: AbortSignal;
  readonly progress: WaitProgress;
  /** Where the run is stored. Default: with the cluster. */
  readonly keeper?: RunKeeper;
  /** The prefix of all keys of the run. Default: it is made from the name of the run. */
  readonly prefix?: string;
}

type Played = Omit<ServerRun, 'errors'> & Pick<WorkloadResult, 'settled' | 'errors'>;

export async function runWorkload(
  cluster: Cluster,
  plan: NamedPlan,
  { keeper = cluster, prefix: given, ...options }: WorkloadOptions,
): Promise<WorkloadResult> {
  await assertSupported(cluster, plan);
  const run = createRun(keeper, plan.workload);
  const prefix = given ?? keyPrefix(cluster, run);
  const workload = workloadNamed(plan.workload, prefix);
  const startedAt = wallMs();
  const began = monotonicMs();
  const recorder = new Recorder(() => Math.round((monotonicMs() - began) * 1000));
  const over = new AbortController();
  const recording = Promise.all([
    recordTimeline(cluster, run, over.signal),
    cluster.file.servers && recordLogs(cluster, run, over.signal),
  ]);
  try {
    const work = { cluster, workload, runName: run.name, plan, recorder, ...options };
    options.progress.begin(`${plan.workload}: ${plan.clients} clients`);
    const played: Played = hasAdapter(cluster)
      ? {
          settled: null,
          ...(await withAdapter(serversOf(cluster), (adapter) =>
            runOnServers({ ...work, adapter }),
          )),
        }
      : await runOnStore(work, startedAt);
    const { faults, settled, errors, failovers, distrust } = played;
    const { model } = workload;
    const context = contextOf(work, played, startedAt);
    const doubt = played.doubt ?? describeUntestedFaults(context.faults ?? null);
    const findings = {
      difference: settled?.difference ?? null,
      doubt,
      ...(distrust && { distrust }),
    };
    saveSummary(run, {
      model,
      ...(plan.isolation && { isolation: plan.isolation }),
      ...findings,
      ...context,
    });
    const facts = { faults: faults.injected, failovers, settled, ...(errors && { errors }) };
    return { run, prefix, model, operations: tally(recorder.operations), ...facts };
  } finally {
    over.abort();
    await recording;
    const events = historyEvents(readEvents(cluster.paths), startedAt);
    saveHistory(run, formatHistory(workload.format, recorder.operations, events));
  }
}

function contextOf(
  { cluster, plan, recorder }: Omit<ServerWork, 'adapter'>,
  { faults, warnings, period, convergedMs }: Played,
  startedAt: number,
): RunContext {
  const requested = requestedFaults(plan);
  const outageMs = longestOutageMs(recorder.operations, period);
  const timeMs = (period.until - period.from) / 1000;
  const share = `${formatDuration(outageMs)} of the ${formatDuration(timeMs)}`;
  const outage = `no write succeeded in ${share} of the run`;
  return {
    // If no random faults were requested, report those in the cluster's event history. The user may have
    // injected them from another terminal.
    faults:
      requested.length > 0
        ? { requested, effective: faults.effective }
        : faultsOf(cluster, { at: startedAt, faults: [] }, readEvents(cluster.paths)),
    warnings: [...warnings, ...(outageMs > Math.max(timeMs / 2, outageMsMin) ? [outage] : [])],
    recovery: { convergedMs, longestOutageMs: outageMs },
  };
}

/**
 * Returns the prefix for the run's keys. If a server was started outside dsys, the prefix includes the
 * cluster id, because that server may still hold the keys of a run with the same name in an earlier cluster.
 */
function keyPrefix({ file: { servers, clusterId } }: Cluster, run: Run): string {
  const hasUpstream = servers?.services.some(({ upstreams }) => upstreams !== undefined);
  return hasUpstream ? `${run.name}-${clusterId.slice(0, 8)}/` : `${run.name}/`;
}

function runOnStore(
  work: Omit<ServerWork, 'adapter'> & { readonly plan: NamedPlan },
  startedAt: number,
): Promise<Played> {
  const { cluster, workload, plan, recorder, signal, progress } = work;
  return withLiveStore(cluster, async (system) => {
    const clients = await connectClients(system, plan, recorder);
    const [first] = clients;
    if (first !== undefined) await workload.setUp?.(first);
    // A bank keeps its total if it loses a transfer. Only its first and its final balances show that.
    const isBank = workload.model === 'bank';
    if (first !== undefined && isBank) await workload.readAll(first, 0);
    const from = recorder.now();
    const { faults, steps, timeMs } = await whileNodesRun(cluster, signal, (any) =>
      runLoad({ system, workload, clients, plan, signal: any }),
    );
    const period = { from, until: Math.min(recorder.now(), from + 1000 * Math.round(timeMs)) };
    progress.begin('waiting until all replicas are equal');
    const settled = await settle(cluster, system.db, startedAt, plan.settleMs);
    // Without a final read, the last fault could lose any write unnoticed.
    const readAll = async () => {
      if (first !== undefined) await workload.readAll(first, steps);
      return recorder.operations.at(-1)?.outcome === 'ok' || null;
    };
    const timeoutMs = signal.aborted || settled?.verdict === 'unsettled' ? 0 : plan.settleMs;
    const hasRead = await waitUntil({ ask: readAll, everyMs: pollMs, timeoutMs });
    const last = recorder.operations.at(-1);
    // The incarnation tells the checker that dsys has made this final read.
    if (last !== undefined && isBank) Object.assign(last, { isFinal: true, incarnation: 1 });
    const warnings = [...(system.warnings?.() ?? []), ...downWarnings(cluster)];
    if (settled === null) warnings.push('the replicas were not compared: that needs the role root');
    const convergedMs = settled?.verdict === 'equal' ? settled.afterMs : null;
    const doubt =
      doubtIfIdle(recorder.operations) ??
      settled?.silence ??
      describeEndedNode(cluster) ??
      (hasRead ? null : 'the final read failed, so a lost write would not have been noticed');
    return { faults, period, convergedMs, settled, doubt, warnings };
  });
}

/** Throws `unsupported` if the cluster cannot run the plan. */
export async function assertSupported(cluster: Cluster, plan: NamedPlan): Promise<void> {
  const { workload, consistency, faults } = plan;
  const kind = kindOf(cluster);
  if (consistency === 'one') expectCapability(kind, 'reads at one');
  if (consistency === 'all') expectCapability(kind, 'all');
  if (cluster.file.servers !== undefined) return assertSupportedOn(cluster.file.servers, plan);
  if (plan.lose !== undefined)
    throw unsupported(kind, '--lose, which is for servers of your own', 'use --faults clients');
  if (!singleKeyWorkloads.includes(workload) && !can(kind, 'transactions'))
    throw unsupported(
      kind,
      `the workload ${workload}, which needs transactions or locks`,
      `use one of these: ${singleKeyWorkloads.join(', ')}`,
    );
  assertPossibleFaults(kind, faults);
  for (const fault of faults) expectFault(cluster, fault);
}

/** Throws `unsupported` if these servers cannot run the plan. It needs no running cluster. */
export async function assertSupportedOn(servers: ServerFacts, plan: NamedPlan): Promise<void> {
  if (servers.adapter === undefined) expectCapability('servers', 'workloads');
  assertFaultsOn(servers, plan);
  await withAdapter(servers, (adapter) => expectWorkload(adapter, plan.workload));
}

/** Throws `unsupported` if these servers cannot get the faults. */
export function assertFaultsOn(
  servers: ServerFacts,
  { faults, targets }: Pick<NamedPlan, 'faults' | 'targets'>,
): void {
  if (faults.includes('power-cut') && !servers.hasPowerCuts)
    expectCapability('servers', 'unsynced writes');
  assertPossibleFaults(
    'servers',
    faults.filter((fault) => fault !== 'power-cut'),
  );
  const ofProcess = faults.find((fault) => faultTable[fault].target === 'process');
  const isUpstream = (node: string) => upstreamOf({ file: { servers } }, node) !== null;
  if (ofProcess !== undefined && (targets ?? serverNodes(servers)).some(isUpstream))
    throw notOurProcess(ofProcess).with({ hint: 'use --faults clients' });
}

export function possibleFaults(kind: ClusterKind): readonly RandomFaultKind[] {
  return randomFaultKinds.filter((fault) => can(kind, capabilityFor(fault)));
}

function assertPossibleFaults(kind: ClusterKind, faults: readonly RandomFaultKind[]): void {
  const possible = possibleFaults(kind);
  const inner = faults.find((fault) => !possible.includes(fault));
  if (inner === undefined || possible.length === 0) return;
  const instead = `use only these: --faults ${possible.map(faultName).join(',')}`;
  throw unsupported(kind, `the fault ${faultName(inner)}, which happens inside of a node`, instead);
}

/** Ends the work, and throws, if someone else stops all nodes in the meantime. */
async function whileNodesRun<Result>(
  cluster: Cluster,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const wasStopped = (node: string): boolean =>
    liveProcess(cluster.paths, node) === null &&
    readLastAction(nodePaths(cluster.paths, node))?.action === 'stop';
  const stopped = new AbortController();
  let isOver = false;
  const watch = async (): Promise<void> => {
    for (; !isOver && !stopped.signal.aborted; await pause(watchMs))
      if (cluster.nodes.every(wasStopped)) stopped.abort();
  };
  const watching = watch();
  try {
    const result = await work(AbortSignal.any([signal, stopped.signal]));
    if (!stopped.signal.aborted) return result;
  } finally {
    isOver = true;
    await watching;
  }
  throw new DsysError({
    code: 'not-running',
    message: 'all nodes were stopped during the workload',
    hint: advice`start them with ${dsys`up`}; the history until then can be checked with ${dsys`check`}`,
  });
}

/** Returns a doubt if no write succeeded, because reads of an empty store cannot be wrong. */
function doubtIfIdle(operations: readonly Recorded[]): string | null {
  const done = operations.filter(({ outcome }) => outcome === 'ok');
  if (done.length === 0) return 'no operation succeeded, so there is nothing to check';
  const hasWritten = done.some(({ f }) => f !== 'read');
  return hasWritten ? null : 'no write succeeded, so there is nothing to check';
}

/** A node that has ended by itself may be hiding a state that differs from the others. */
function describeEndedNode(cluster: Cluster): string | null {
  const [{ name = '', crash = null } = {}] = crashedNodes(cluster);
  return crash && `${name} crashed, so its data was not compared: ${describeCrash(crash)}`;
}

/** Warns about nodes that are down at the end. The workload restarts only those that it stopped itself. */
function downWarnings(cluster: Cluster): readonly string[] {
  const down = cluster.nodes.filter((node) => hasEnded(cluster, node));
  return down.length === 0 ? [] : [`not running at the end, so not compared: ${down.join(', ')}`];
}

function tally(operations: readonly Recorded[]): WorkloadResult['operations'] {
  const count = (wanted: string) => operations.filter(({ outcome }) => outcome === wanted).length;
  return { ok: count('ok'), fail: count('fail'), unknown: count('unknown') };
}

// Compares the replicas of all partitions after a workload: at the same applied index they must have the
// same state.

interface Settled {
  readonly verdict: 'equal' | 'different' | 'unsettled';
  /** How long after the end of the workload the comparison finished. */
  readonly afterMs: number;
  /** What is wrong; null: nothing. */
  readonly difference: string | null;
  /** Says which nodes did not respond, if the verdict is `unsettled`. Otherwise null. */
  readonly silence: string | null;
}

type ReplicaState = ReplicaHash & Partial<EtcdHash> & { readonly node: string };

const pollMs = 100;
/** A lagging replica that applies nothing for this long will never catch up. */
const stuckMs = 10_000;

/**
 * Waits until all replicas of every group have applied the same entries. A node that has crashed since
 * `since` (milliseconds since the epoch) is an error, too. Returns null if the user may not read the hashes.
 */
export async function settle(
  cluster: Cluster,
  db: Db | undefined,
  since: number,
  timeoutMs = settleMsDefault,
): Promise<Settled | null> {
  const startedAt = monotonicMs();
  let difference: string | null = null;
  let late: string | null = null;
  let silent: readonly string[] = [];
  let isDenied = false;
  let progress = { indexes: '', at: startedAt };
  const ask = async (): Promise<true | null> => {
    const answers = (await db?.hashes({ timeoutMs: 2000 })) ?? [];
    isDenied = answers.some(
      (each) => !each.ok && each.error.details.reason === 'permission denied',
    );
    if (isDenied) return true;
    const states = answers.flatMap(statesOf);
    difference = findCrash(cluster, since) ?? findDifference(states);
    const unanswered = answers.filter(({ ok }) => !ok).map(({ node }) => node);
    const running = unanswered.filter((node) => liveProcess(cluster.paths, node) !== null);
    silent = unanswered.length === answers.length ? cluster.nodes : running;
    const isComplete = silent.length === 0;
    late = isComplete ? findLate(states) : null;
    const indexes = states.map(({ appliedIndex }) => appliedIndex).join();
    if (indexes !== progress.indexes) progress = { indexes, at: monotonicMs() };
    const isStuck = late !== null && monotonicMs() - progress.at > stuckMs;
    const isDown = cluster.nodes.every((node) => hasEnded(cluster, node)) && !isComplete;
    return difference !== null || isStuck || isDown || (isComplete && late === null) || null;
  };
  await waitUntil({ ask, everyMs: pollMs, timeoutMs });
  if (isDenied) return null;
  const afterMs = Math.round(monotonicMs() - startedAt);
  difference ??= late;
  if (difference !== null) return { verdict: 'different', afterMs, difference, silence: null };
  if (silent.length === 0) return { verdict: 'equal', afterMs, difference, silence: null };
  const silence = `${silent.join(', ')} did not respond after the workload and its faults had ended`;
  return { verdict: 'unsettled', afterMs, difference, silence };
}

/**
 * Has the node been stopped by a command? Always false for an attached cluster, whose processes dsys does
 * not know.
 */
function hasEnded({ paths }: Cluster, node: string): boolean {
  return liveProcess(paths, node) === null && readLastAction(nodePaths(paths, node)) !== null;
}

/** A node that has ended because of a bug. */
function findCrash({ paths, nodes }: Cluster, since: number): string | null {
  for (const node of nodes) {
    const exit = readExitRecord(nodePaths(paths, node));
    if (exit?.code === 'internal' && exit.at >= since)
      return `${node} crashed: ${exit.message.split('\n')[0]}`;
  }
  return null;
}

function statesOf(answer: NodeAnswer<readonly ReplicaHash[]>): readonly ReplicaState[] {
  if (!answer.ok) return [];
  return answer.answer.map((replica) => ({ node: answer.node, ...replica }));
}

/** Two replicas of a group that have different states at the same applied index. */
function findDifference(states: readonly ReplicaState[]): string | null {
  const known = new Map<string, ReplicaState>();
  for (const state of states) {
    const place = `partition ${state.group} at index ${state.appliedIndex}`;
    const basis = `${place} ${state.compactedTo ?? ''}`;
    const other = known.get(basis);
    if (other !== undefined && other.hash !== state.hash)
      return `${place}: ${other.node} has state ${other.hash}, ${state.node} has ${state.hash}`;
    known.set(basis, state);
  }
  return null;
}

/** Two replicas of a group that have not applied the same entries. */
function findLate(states: readonly ReplicaState[]): string | null {
  const known = new Map<number, ReplicaState>();
  for (const state of states) {
    const { group, appliedIndex } = state;
    const other = known.get(group) ?? state;
    known.set(group, other);
    if (other.appliedIndex === appliedIndex) continue;
    const places = [other, state].map((each) => `${each.appliedIndex} on ${each.node}`);
    return `partition ${group} stays at index ${places.join(', and at ')}`;
  }
  return null;
}
