// `dsys leave` removes nodes after moving their data, all in one change. The control group removes a member
// once every Raft group has replaced it; then its process is stopped and its directory deleted. A removal
// that could lose data is refused. `--force` accepts the risk and keeps the directory. Writes at consistency
// `one` that only this disk has are recovered first.

import { assert } from '../../core/model/assert.ts';
import type { ControlRow, Departure } from '../../core/model/control-row.ts';
import { vacancies } from '../../core/model/control-row.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { advice, type Command, DsysError, dsys, ifFlag } from '../../foundation/errors.ts';
import { count } from '../../foundation/phrases.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { type Cluster, kindOf, readCluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { endFaultsOf } from '../faults/faults.ts';
import { selectMembers, type TargetSelection } from '../faults/target.ts';
import { lockMember } from '../lock-files.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import { isRunning, liveProcess } from '../processes/node-process.ts';
import { assertRepairable } from '../status/probe.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import { findBlockers, otherMembers, predictPlacement } from './blockers.ts';
import {
  type ChangeContext,
  type ClusterState,
  type PendingWork,
  unavailableGroups,
  waitToBegin,
  waitToEnd,
} from './change-wait.ts';
import { waitForLeaders } from './leader-wait.ts';
import { departureNeeds, describeNodes } from './pending-moves.ts';
import {
  askMs,
  discardDirectory,
  ensureStopped,
  forgetOldRemovals,
  rescueWrites,
  storageOf,
  tryToRecoverWrites,
  unlist,
} from './removed-nodes.ts';
import { assertNotRepeated } from './unfinished-changes.ts';

interface LeaveOptions {
  /** TARGET arguments. */
  readonly words: readonly string[];
  readonly seed?: string | undefined;
  readonly force: boolean;
  readonly limit: WaitLimit;
}

interface Leaver {
  readonly node: string;
  readonly how: Departure['how'];
}

interface LeftNode extends Leaver {
  /** Where the node's directory is kept; null if it was deleted. */
  readonly kept: string | null;
}

interface Departed {
  /** The number of groups that replaced the nodes. */
  readonly moved: number;
  readonly epoch: number;
}

/** The fields of a node describe the first one. */
export interface LeaveResult extends LeftNode, Departed, Omit<TargetSelection, 'nodes'> {
  readonly nodes: readonly LeftNode[];
  readonly durationMs: number;
}

export async function leaveCluster(
  cluster: Cluster,
  options: LeaveOptions,
  progress: WaitProgress,
): Promise<LeaveResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  const { words, seed, force } = options;
  const candidates = cluster.nodes.filter((each) => force || isRunning(cluster.paths, each));
  const selected = await selectMembers(storeManagerOf(cluster), {
    words,
    candidates,
    state: 'running',
    seed,
  });
  const { nodes } = selected;
  using locks = new DisposableStack();
  for (const node of nodes) locks.defer(lockMember(cluster.paths, node));
  await assertRepairable(cluster, `remove ${nodes.join(', ')}`);
  const left = await withConnection(cluster, async (db) => {
    const again = force ? dsys`leave ${nodes.join()} --force` : dsys`leave ${nodes.join()}`;
    const request = { ...options, cluster, db, nodes, progress, again };
    const { row } = await waitToBegin(request, (state) => {
      assertNotRepeated(cluster, state.row, { command: 'leave', words, nodes });
      return obstacleToLeave(request, state);
    });
    const leavers = nodes.map((node) => ({ node, how: howToLeave(request, row, node) }));
    const done = await depart(request, leavers, row);
    await waitForLeaders(request);
    return { ...done, nodes: await cleanUp(request, leavers) };
  });
  const { moved, epoch } = left;
  for (const { node, how, kept } of left.nodes)
    recordEvent(cluster.paths, { kind: 'left', node, detail: { moved, epoch, how, kept } });
  await forgetOldRemovals(cluster, progress.warn);
  const [first] = left.nodes;
  assert(first !== undefined, 'a selection has a node');
  return { ...selected, ...first, ...left, durationMs: Math.round(monotonicMs() - startedAt) };
}

interface DepartRequest extends ChangeContext {
  readonly nodes: readonly string[];
  readonly force: boolean;
  readonly keepsPlace?: boolean;
  readonly progress: WaitProgress;
  /** The command that continues after an error. */
  readonly again: Command;
}

/** Stops the removed nodes, recovers the writes that only they have, and removes their files and faults. */
async function cleanUp(request: DepartRequest, leavers: readonly Leaver[]): Promise<LeftNode[]> {
  const { cluster, nodes, force, progress } = request;
  await Promise.all(nodes.map((node) => ensureStopped(cluster, node)));
  const recover = force ? tryToRecoverWrites : rescueWrites;
  const unsaved: string[] = [];
  for (const node of nodes) if (!(await recover(cluster, node, progress.warn))) unsaved.push(node);
  await unlist(cluster, nodes);
  const left = leavers.map(({ node, how }) => {
    const keep = how === 'lost' || force || unsaved.includes(node);
    return { node, how, kept: discardDirectory(cluster, node, keep) };
  });
  for (const node of nodes)
    await endFaultsOf(readCluster(cluster.paths), node).catch((cause: Error) =>
      progress.warn(cause.message),
    );
  return left;
}

/** Removes the nodes from the cluster. It skips those that `before` shows as removed. */
export async function depart(
  request: DepartRequest,
  all: readonly Leaver[],
  before: ControlRow,
): Promise<Departed> {
  const { cluster, force, keepsPlace, progress } = request;
  // After an interrupted `replace`, the cluster still keeps the place of a node that it has removed.
  const vacant: readonly string[] = keepsPlace ? [] : vacancies(before);
  const leavers = all.filter(
    ({ node }) => isMember(before, cluster, node) || vacant.includes(node),
  );
  if (leavers.length === 0) return { moved: 0, epoch: before.epoch };
  const nodes = leavers.map(({ node }) => node);
  const names = describeNodes(nodes);
  progress.begin(`removing ${names} from the cluster`);
  await requestLeave(request, leavers);
  for (const { node, how } of leavers)
    recordEvent(cluster.paths, { kind: 'leave', node, detail: { how, force } });
  const total = Math.max(
    ...nodes.map((node) => (departureOf(before, node)?.groups ?? before.placement).length),
  );
  const { row } = await waitToEnd(request, ({ row, views }) => {
    if (!nodes.some((node) => isMember(row, cluster, node))) return null;
    const departures = nodes.flatMap((node) => departureOf(row, node) ?? []);
    const open = new Set(departures.flatMap(({ groups }) => groups));
    const moved = departures.length === 0 ? 0 : Math.max(0, total - open.size);
    progress.count(`groups moved away from ${names}`, moved, total);
    const needs = departures.flatMap((each) => departureNeeds(row.placement, views, each));
    const pending = { text: `${moved} of ${total} groups have moved away from ${names}`, needs };
    const { node } =
      departures.find((each) => each.how === 'leaving' && !isRunning(cluster.paths, each.node)) ??
      {};
    if (node === undefined) return pending;
    return {
      ...pending,
      error: { code: 'not-running', details: { node } },
      alternative: advice`or give up the data that only ${node} has: ${dsys`leave ${nodes.join()} --force`}`,
    };
  });
  const subject = nodes.length === 1 ? 'is no longer a member' : 'are no longer members';
  progress.done(`${names} ${subject}; ${total} groups moved`);
  return { moved: total, epoch: row.epoch };
}

async function requestLeave(request: DepartRequest, leavers: readonly Leaver[]): Promise<void> {
  const { cluster, db, force, keepsPlace = false, limit } = request;
  const named = leavers.map((leaver) => {
    const storageId = storageOf(cluster, leaver.node);
    return { ...leaver, ...(storageId !== null && { storageId }) };
  });
  const [first, ...others] = named;
  if (first === undefined) return;
  const timeoutMs = Math.min(limit.timeoutMs, 30_000);
  try {
    await db.leave(first.node, { ...first, others, force, keepsPlace, timeoutMs });
  } catch (cause) {
    if (!(cause instanceof DsysError) || cause.outcome !== 'unknown') throw cause;
    // If a response was lost, a removal may end before the retry arrives, which is then refused.
    const state = await db.control({ timeoutMs: askMs }).catch(() => null);
    const removed = state?.row.removed.map(({ storageId }): string => storageId) ?? [];
    if (!named.some(({ storageId = '' }) => removed.includes(storageId))) throw cause;
  }
}

function departureOf({ departures }: ControlRow, node: string): Departure | undefined {
  return departures.find((departure) => departure.node === node);
}

/** A node with the same name but another storage is a different member. */
function isMember(row: ControlRow, cluster: Cluster, node: string): boolean {
  const storage = storageOf(cluster, node);
  return row.members.some(
    (member) => member.node === node && (storage === null || member.storageId === storage),
  );
}

function howToLeave(
  { cluster, force }: DepartRequest,
  row: ControlRow,
  node: string,
): Leaver['how'] {
  const begun = departureOf(row, node);
  if (begun !== undefined && !force) return begun.how;
  return isRunning(cluster.paths, node) ? 'leaving' : 'lost';
}

/**
 * A removal cannot be undone, so it begins only if it can end. Returns what must change first, and throws
 * if waiting cannot help.
 */
function obstacleToLeave(request: DepartRequest, state: ClusterState): PendingWork | null {
  const { cluster, force } = request;
  const { row } = state;
  // For nodes that have been removed, or are being removed, this command continues an earlier one.
  const members = request.nodes.filter((node) => isMember(row, cluster, node));
  const nodes = members.filter((node) => force || departureOf(row, node) === undefined);
  const [first] = nodes;
  if (first === undefined)
    return members[0] === undefined ? null : unavailableGroups(state, members[0], () => false);
  const staying = otherMembers(row, nodes).length;
  if (staying === 0) throw lastMembers(cluster, nodes);
  const stopped = nodes.find((node) => !isRunning(cluster.paths, node));
  if (!force && stopped !== undefined) throw notRunning(cluster, stopped, state);
  const unavailable = unavailableGroups(state, first);
  if (unavailable !== null) return unavailable;
  const placement = predictPlacement(row, otherMembers(row, nodes));
  const running = nodes.filter((node) => isRunning(cluster.paths, node));
  const [blocked = null] = running.flatMap((node) => blockedHandover(state, node, placement) ?? []);
  if (force) return blocked;
  const lacking = missingCopies(state, nodes);
  const { replicationFactor } = row.settings;
  if (staying < replicationFactor && findBlockers(state, lacking?.needs ?? []).length === 0)
    throw tooFew(nodes, { staying, replicationFactor });
  if (lacking === null || blocked !== null) return lacking ?? blocked;
  return {
    ...lacking,
    alternative: advice`or accept the risk: ${dsys`leave ${request.nodes.join()} --force`}`,
  };
}

function blockedHandover(
  state: ClusterState,
  node: string,
  placement: ControlRow['placement'],
): PendingWork | null {
  const { views } = state;
  const needs = views.flatMap(({ voters }, group) =>
    voters.includes(node)
      ? departureNeeds(placement, views, { node, how: 'leaving', groups: [group] })
      : [],
  );
  const blockers = findBlockers(state, needs);
  if (blockers.length === 0) return null;
  const pending = { text: `${node} cannot hand its replicas over`, needs };
  if (blockers.some((blocker) => blocker.node !== node) || isIndispensable(state, node))
    return pending;
  const giveUp = advice`${dsys`kill ${node}`}, then ${dsys`leave ${node} --force`}`;
  return { ...pending, alternative: advice`to remove it anyway: ${giveUp}` };
}

/** A group of one or two voters has no majority without the node, and so cannot replace it. */
function isIndispensable({ row, views }: ClusterState, node: string): boolean {
  // Nobody reports the voters of a group whose replicas are all down.
  return views
    .map(({ voters }, group) => (voters.length > 0 ? voters : (row.placement[group] ?? [])))
    .some((voters) => voters.length <= 2 && voters.some((voter) => voter === node));
}

function missingCopies(
  { row, report }: ClusterState,
  nodes: readonly string[],
): PendingWork | null {
  const needs = report.consensus.partitions.flatMap(({ id: group, replicas, copies, unseen }) => {
    const wanted = row.placement[group] ?? [];
    // A node that does not respond to clients still gets every write from its leaders.
    return copies + unseen >= wanted.length ? [] : { group, receivers: [...replicas, ...wanted] };
  });
  if (needs.length === 0) return null;
  const details = { node: nodes[0], reason: 'under-replicated', underReplicated: needs.length };
  const subject = count(needs.length, 'partition is', 'partitions are');
  const whose = needs.length === 1 ? 'its' : 'their';
  const who = nodes.join(' or ');
  return {
    text: `${subject} under-replicated, and ${who} may have one of ${whose} last copies`,
    needs,
    error: { code: 'member-needed', details },
  };
}

function notRunning({ paths }: Cluster, node: string, state: ClusterState): DsysError {
  const isPaused = liveProcess(paths, node) !== null;
  const others = [
    isPaused ? '' : advice`; if its disk is lost: ${dsys`replace ${node}`}`,
    advice`; or give up its data: ${dsys`leave ${node} --force`}`,
  ];
  return new DsysError({
    code: 'not-running',
    message: `${node} is ${isPaused ? 'paused' : 'not running'}, so its data cannot be moved and may be lost`,
    hint: [
      isPaused
        ? advice`resume it: ${dsys`resume ${node}`}`
        : advice`start it: ${dsys`start ${node}`}`,
      isIndispensable(state, node) ? '' : others,
    ],
    details: { node, reason: 'not-running' },
  });
}

function lastMembers(cluster: Cluster, nodes: readonly string[]): DsysError {
  const subject =
    nodes.length === 1 ? 'is the last member: removing it' : 'are the last members: removing them';
  return new DsysError({
    code: 'member-needed',
    message: `${nodes.join(', ')} ${subject} would delete all data`,
    hint: [
      advice`stop it: ${dsys`down`}; then, `,
      advice`to delete the cluster with its data: ${dsys`rm ${cluster.paths.name}`}`,
    ],
    details: { node: nodes[0], reason: 'last-member' },
  });
}

function tooFew(
  nodes: readonly string[],
  facts: {
    readonly staying: number;
    readonly replicationFactor: number;
  },
): DsysError {
  const { staying, replicationFactor } = facts;
  const rest = count(staying, 'node');
  const names = nodes.join(', ');
  return new DsysError({
    code: 'member-needed',
    message: `without ${names}, ${rest} would remain for ${replicationFactor} copies of each partition`,
    hint: [
      advice`add another node first (${dsys`join`}), reduce the number of copies `,
      advice`(${dsys`configure --replication ${staying}`})`,
      ifFlag('force', ', or use --force'),
    ],
    details: { node: nodes[0], ...facts, reason: 'too-few' },
  });
}
