// The commands kill, stop, start, restart, pause and resume. Each selects its targets, acts on all
// of them in parallel, and returns when the operating system shows the effect; `resume` also waits
// until the other nodes trust the node again. The action is recorded in the event history.

import { can, expectCapability, unsupported } from '../../database/client/capabilities.ts';
import type { NodeState } from '../../database/status/reachability.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { withRunningNodes } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { withDiagnosis } from '../faults/cluster-facts.ts';
import { confirmFaults } from '../faults/faults.ts';
import { freshSeed, selectTargets, type TargetSelection, targetFacts } from '../faults/target.ts';
import { bringUp } from '../lifecycle/start.ts';
import {
  refuseRemoved,
  removedNodes,
  tryToRecoverWrites,
  type Warn,
} from '../membership/removed-nodes.ts';
import type { Loss, NodeManager } from '../nodes/node-manager.ts';
import { upstreamOf } from '../services/layout.ts';
import { surveyCluster } from '../status/probe.ts';
import { type WaitLimit, waitUntil } from '../wait-until.ts';
import { gatewaysOf, resumeGateway } from './gateways.ts';
import { effectOf, killNode, pauseNode, resumeNode, type SignalName } from './node-process.ts';
import { type ProcessCondition, readPidRecord, recordedProcess } from './processes.ts';
import { confirmAddresses, stopIdleProxy } from './proxy-process.ts';
import { stopInOrder } from './stop-order.ts';

export type NodeAction = 'kill' | 'stop' | 'start' | 'restart' | 'pause' | 'resume';

interface ActionRequest {
  readonly action: NodeAction;
  /** The TARGET arguments. */
  readonly words: readonly string[];
  readonly seed?: string | undefined;
  readonly signal: SignalName;
  /** For `kill`: also discard data that was not synced. */
  readonly losesUnsynced?: boolean;
  /** How long a process may take to exit, or a started node to respond. */
  readonly timeoutMs: number;
  /** Called with progress, and with problems that do not fail the command. */
  readonly warn: Warn;
}

/** After a power cut of a user's server, it also says what the node has lost. */
export interface NodeOutcome extends Partial<Loss> {
  readonly name: string;
  /** The process that was signaled or started; null if there was nothing to do. */
  readonly pid: number | null;
  /** False if the node was already in the requested state. */
  readonly changed: boolean;
}

export interface ActionResult {
  readonly action: NodeAction;
  readonly nodes: readonly NodeOutcome[];
  /** Set if targets were selected at random. */
  readonly seed: string | null;
  readonly leader: string | null;
  /** Nodes that were skipped because they are no longer members. */
  readonly removed: readonly string[];
}

/**
 * Process conditions to which each action applies. Random targets are selected among these nodes.
 */
const actsOn: Readonly<Record<NodeAction, readonly ProcessCondition[]>> = {
  kill: ['running', 'paused'],
  stop: ['running', 'paused'],
  start: ['gone'],
  restart: ['running', 'paused', 'gone'],
  pause: ['running'],
  resume: ['paused'],
};

export function actOnNodes(manager: NodeManager, request: ActionRequest): Promise<ActionResult> {
  return withDiagnosis(manager.cluster, () => selectAndAct(manager, request));
}

async function selectAndAct(manager: NodeManager, request: ActionRequest): Promise<ActionResult> {
  const { cluster } = manager;
  const { action, words, losesUnsynced } = request;
  expectCapability(kindOf(cluster), 'processes');
  const { servers } = cluster.file;
  if (losesUnsynced && !servers?.hasPowerCuts) expectCapability(kindOf(cluster), 'unsynced writes');
  const facts = await targetFacts(manager, words);
  const others = gatewaysOf(cluster.paths);
  const processes = [...cluster.nodes, ...others];
  const conditions = new Map(processes.map((node) => [node, conditionOf(cluster, node)]));
  const starts = action === 'start' || action === 'restart';
  const known = starts ? await removedNodes(cluster) : [];
  const isUpstream = (node: string): boolean => upstreamOf(cluster, node) !== null;
  const fits = (node: string): boolean =>
    actsOn[action].includes(conditions.get(node) ?? 'gone') &&
    !known.includes(node) &&
    !isUpstream(node);
  // A removed node keeps its labels while it is listed, but must not keep the others from starting.
  const sets = new Map(
    [...(facts.sets ?? [])].map(([word, nodes]) => {
      const members = nodes.filter((node) => !known.includes(node));
      return [word, members.length > 0 ? members : nodes];
    }),
  );
  const drawn = selectTargets(
    words,
    { ...facts, sets, others, candidates: cluster.nodes.filter(fits) },
    request.seed ?? String(freshSeed()),
  );
  if (drawn.nodes.some(isUpstream) || cluster.nodes.every(isUpstream)) throw notOurProcess(action);
  const unwanted = drawn.nodes.find((node) => known.includes(node));
  if (unwanted !== undefined) throw await refuseRemoved(cluster, unwanted);
  assertActable({ action, drawn, conditions });
  const fitting = drawn.nodes.filter(fits);
  const since = wallMs();
  const cuts = losesUnsynced ? await manager.cutPower(fitting) : null;
  const pids = cuts?.pids ?? (await perform(manager, fitting, request));
  await stopIdleProxy(cluster);
  if (action === 'kill' || action === 'stop') await confirmAddresses(cluster.paths, fitting);
  // Ask again for the removed nodes, because no node may have been running to answer the first time.
  const removed = starts && known.length === 0 ? await removedNodes(cluster) : known;
  await Promise.all(removed.map((node) => tryToRecoverWrites(cluster, node, request.warn)));
  const changed = fitting.filter((node) => !removed.includes(node));
  const kind = action === 'kill' ? effectOf(request.signal) : action;
  for (const node of kind === 'none' ? [] : changed) {
    const detail = {
      pid: pids.get(node) ?? null,
      since,
      losesUnsynced: request.losesUnsynced || undefined,
      ...cuts?.losses.get(node),
    };
    recordEvent(cluster.paths, { kind, node, detail });
  }
  const members = changed.filter((name) => cluster.nodes.includes(name));
  if (action === 'resume' && members.length > 0) {
    await confirmFaults(cluster, members);
    if (can(kindOf(cluster), 'store')) await waitUntilTrusted(cluster, members);
  }
  const nodes = drawn.nodes
    .filter((name) => !removed.includes(name))
    .map((name) => {
      const outcome = { name, pid: pids.get(name) ?? null, changed: changed.includes(name) };
      return { ...outcome, ...cuts?.losses.get(name) };
    });
  return { action, nodes, seed: drawn.seed, leader: facts.leader, removed };
}

async function perform(
  manager: NodeManager,
  nodes: readonly string[],
  { action, signal, timeoutMs, warn }: ActionRequest,
): Promise<ReadonlyMap<string, number>> {
  const { cluster } = manager;
  const limit = { timeoutMs, onProgress: warn };
  if (action === 'start') return startAll(manager, nodes, limit);
  if (action === 'stop') return stopInOrder(cluster, nodes, timeoutMs);
  if (action === 'restart') {
    await stopInOrder(cluster, nodes, timeoutMs);
    return startAll(manager, nodes, limit);
  }
  const act = {
    kill: (node: string) => killNode(cluster, node, signal),
    pause: (node: string) => pauseNode(cluster, node),
    resume: (node: string) => resumeNode(cluster, node),
  }[action];
  return new Map(await Promise.all(nodes.map(async (node) => [node, await act(node)] as const)));
}

/** Starts the nodes, and then what needs them: applications and gateways. */
async function startAll(
  manager: NodeManager,
  names: readonly string[],
  limit: WaitLimit,
): Promise<ReadonlyMap<string, number>> {
  const { cluster } = manager;
  const nodes = names.filter((name) => cluster.nodes.includes(name));
  const pids = new Map<string, number>();
  for await (const group of manager.groupsToStart(nodes, 'restart', limit))
    for (const [node, pid] of await bringUp(manager, group, limit)) pids.set(node, pid);
  for (const name of names.filter((each) => !nodes.includes(each))) {
    const gateway = await resumeGateway(cluster, name);
    if (gateway !== null) pids.set(name, gateway.pid);
  }
  return pids;
}

function conditionOf(cluster: Cluster, node: string): ProcessCondition {
  const record = readPidRecord(nodePaths(cluster.paths, node));
  return record === null ? 'gone' : recordedProcess(record).condition;
}

/** Rejects a named node to which the action does not apply, and a fault without any target. */
function assertActable(options: {
  readonly action: NodeAction;
  readonly drawn: TargetSelection;
  readonly conditions: ReadonlyMap<string, ProcessCondition>;
}): void {
  const { action, drawn, conditions } = options;
  const isFault = action === 'kill' || action === 'pause' || action === 'resume';
  if (isFault && drawn.nodes.length === 0) throw noTarget(action);
  if (!drawn.named) return;
  const gone = drawn.nodes.find((node) => conditions.get(node) === 'gone');
  if (isFault && gone !== undefined) throw notRunning(action, gone);
  const running = drawn.nodes.find((node) => conditions.get(node) !== 'gone');
  if (action !== 'start' || running === undefined) return;
  throw alreadyRunning(running, conditions.get(running) === 'paused');
}

/** The error for applying an action or fault, named by `what`, to a server that dsys did not start. */
export function notOurProcess(what: string): DsysError {
  const instead = advice`break its connections instead: ${dsys`clients refuse all`}`;
  return unsupported('servers', `${what} for an upstream, because others started it`, instead);
}

function noTarget(action: NodeAction): DsysError {
  return new DsysError({
    code: 'not-running',
    message: `no node to ${action}`,
    hint: advice`${dsys`status`} shows the state of each node`,
  });
}

function notRunning(action: NodeAction, node: string): DsysError {
  return new DsysError({
    code: 'not-running',
    message: `${node} is not running, so there is nothing to ${action}`,
    hint: advice`start it: ${dsys`start ${node}`}`,
    details: { node },
  });
}

function alreadyRunning(node: string, paused: boolean): DsysError {
  return new DsysError({
    code: 'still-running',
    message: paused ? `${node} is paused` : `${node} is already running`,
    hint: paused
      ? advice`resume it: ${dsys`resume ${node}`}`
      : advice`restart it: ${dsys`restart ${node}`}`,
    details: { node },
  });
}

/**
 * How long to wait after a pause until the other nodes stop suspecting the node, which takes one or two
 * probes.
 */
const refutedMsMax = 3000;
const pollMs = 10;
const doubtful: readonly NodeState[] = ['starting', 'suspect', 'unreachable'];

/** Waits until the other nodes no longer suspect these, so that `dsys status` shows them as up. */
async function waitUntilTrusted(cluster: Cluster, nodes: readonly string[]): Promise<void> {
  return withRunningNodes(cluster, async (db) => {
    const ask = async (): Promise<true | null> => {
      const report = await surveyCluster(cluster, db);
      const doubted = report.nodes.some(
        ({ name, state }) => nodes.includes(name) && doubtful.includes(state),
      );
      return doubted ? null : true;
    };
    await waitUntil({ ask, everyMs: pollMs, timeoutMs: refutedMsMax });
  });
}
