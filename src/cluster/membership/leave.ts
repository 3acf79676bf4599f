// `dsys leave` removes a node after moving its data. The control group removes the member once
// every Raft group has replaced it; then its process is stopped and its directory deleted. A
// removal that could lose data is refused. `--force` accepts the risk and keeps the directory.
// Writes at consistency `one` that only this disk has are recovered first.

import type { ControlRow, Departure, Member } from '../../core/model/control-row.ts';
import { nodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { healAdvice } from '../../database/faults/diagnosis.ts';
import { readDiskLoss } from '../../database/faults/lost-disks.ts';
import {
  advice,
  type Command,
  DsysError,
  dsys,
  errorMessage,
  ifFlag,
  ignoreFailure,
} from '../../foundation/errors.ts';
import { count } from '../../foundation/phrases.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import { withMember, withoutMember } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, changeCluster, kindOf, readCluster } from '../cluster.ts';
import { withConnection, withRunningNodes } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { endFaultsOf } from '../faults/faults.ts';
import { type SelectedMember, selectMember } from '../faults/target.ts';
import { portsOf } from '../lifecycle/start.ts';
import { lockMember } from '../lock-files.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import { assertPortsFree } from '../ports/port-blocks.ts';
import {
  isRunning,
  liveProcess,
  signalProcess,
  waitForCondition,
} from '../processes/node-process.ts';
import { recordedProcess } from '../processes/processes.ts';
import { assertRepairable } from '../status/probe.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import { findBlockers, otherMembers, predictPlacement } from './blockers.ts';
import { canReplicate, diskProblem } from './blocking-faults.ts';
import {
  type ChangeContext,
  type ClusterState,
  type PendingWork,
  unavailableGroups,
  waitToBegin,
  waitToEnd,
} from './change-wait.ts';
import {
  admit,
  draftReplacement,
  hasData,
  type JoinResult,
  joiningMember,
  markJoined,
  removeNode,
  setAside,
} from './join.ts';
import { departureNeeds } from './pending-moves.ts';
import { readWrites, sendRecovered } from './removed-node-writes.ts';

interface LeaveOptions {
  /** A TARGET that selects one node. */
  readonly node: string;
  readonly seed?: string | undefined;
  readonly force: boolean;
  readonly limit: WaitLimit;
}

interface LeaveResult extends SelectedMember {
  readonly how: 'leaving' | 'lost';
  /** The number of groups that replaced the node. */
  readonly moved: number;
  readonly epoch: number;
  /** Where the node's directory is kept; null if it was deleted. */
  readonly kept: string | null;
  readonly durationMs: number;
}

/** How long to wait for a removed node to exit, which it does by itself once it learns of its removal. */
const endsByItselfMs = 5000;
const killLimitMs = 5000;

export async function leaveCluster(
  cluster: Cluster,
  options: LeaveOptions,
  progress: WaitProgress,
): Promise<LeaveResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  const { node: word, seed, force } = options;
  const candidates = cluster.nodes.filter((each) => force || isRunning(cluster.paths, each));
  const selected = await selectMember(storeManagerOf(cluster), {
    command: 'leave',
    word,
    candidates,
    seed,
  });
  const { node } = selected;
  const release = lockMember(cluster.paths, node);
  try {
    await assertRepairable(cluster, `remove ${node}`);
    const left = await withConnection(cluster, async (db) => {
      const again = force ? dsys`leave ${node} --force` : dsys`leave ${node}`;
      const request = { ...options, cluster, db, node, progress, again };
      const { row } = await waitToBegin(request, (state) => obstacleToLeave(request, state));
      const how = howToLeave(request, row);
      const done = await depart(request, how, row);
      await ensureStopped(cluster, node);
      const recover = force ? tryToRecoverWrites : rescueWrites;
      const isSaved = await recover(cluster, node, progress.warn);
      const kept = await forget(cluster, node, how === 'lost' || force || !isSaved);
      await endFaultsOf(readCluster(cluster.paths), node).catch((cause: Error) =>
        progress.warn(cause.message),
      );
      return { ...done, how, kept };
    });
    recordEvent(cluster.paths, { kind: 'left', node, detail: left });
    await forgetOldRemovals(cluster, progress.warn);
    return { ...selected, ...left, durationMs: Math.round(monotonicMs() - startedAt) };
  } finally {
    release();
  }
}

interface DepartRequest extends ChangeContext {
  readonly node: string;
  readonly force: boolean;
  readonly progress: WaitProgress;
  /** The command that continues after an error. */
  readonly again: Command;
}

/** Removes the node from the cluster; resolves immediately if it is not a member in `before`. */
async function depart(
  request: DepartRequest,
  how: LeaveResult['how'],
  before: ControlRow,
): Promise<{ readonly moved: number; readonly epoch: number }> {
  const { cluster, db, node, force, limit, progress } = request;
  const storage = storageOf(cluster, node);
  if (!isMember(before, node, storage)) return { moved: 0, epoch: before.epoch };
  progress.begin(`removing ${node} from the cluster`);
  const expected = storage === null ? {} : { storageId: storage };
  const timeoutMs = Math.min(limit.timeoutMs, 30_000);
  await db.leave(node, { how, force, ...expected, timeoutMs }).catch(async (cause: unknown) => {
    if (!(cause instanceof DsysError) || cause.outcome !== 'unknown') throw cause;
    // If a response was lost, the removal may end before the retry arrives, which is then refused.
    const state = await db.control({ timeoutMs: askMs }).catch(() => null);
    if (!state?.row.removed.some(({ storageId }) => storageId === storage)) throw cause;
  });
  recordEvent(cluster.paths, { kind: 'leave', node, detail: { how, force } });
  const total = (departureOf(before, node)?.groups ?? before.placement).length;
  const { row } = await waitToEnd(request, ({ row, views }) => {
    if (!isMember(row, node, storage)) return null;
    const departure = departureOf(row, node);
    const moved = total - (departure?.groups.length ?? total);
    progress.count(`groups moved away from ${node}`, moved, total);
    const needs = departure === undefined ? [] : departureNeeds(row.placement, views, departure);
    const pending = { text: `${moved} of ${total} groups have moved away from ${node}`, needs };
    if (departure?.how !== 'leaving' || isRunning(cluster.paths, node)) return pending;
    return {
      ...pending,
      error: { code: 'not-running', details: { node } },
      alternative: advice`or give up the data that only ${node} has: ${dsys`leave ${node} --force`}`,
    };
  });
  progress.done(`${node} is no longer a member; ${total} groups moved`);
  return { moved: total, epoch: row.epoch };
}

function departureOf({ departures }: ControlRow, node: string): Departure | undefined {
  return departures.find((departure) => departure.node === node);
}

/** A node with the same name but another storage is a different member. */
function isMember(row: ControlRow, node: string, storage: string | null): boolean {
  return row.members.some(
    (member) => member.node === node && (storage === null || member.storageId === storage),
  );
}

function storageOf({ file }: Cluster, node: string): string | null {
  return file.members.find((member) => member.node === node)?.storageId ?? null;
}

function howToLeave({ cluster, node, force }: DepartRequest, row: ControlRow): LeaveResult['how'] {
  const begun = departureOf(row, node);
  if (begun !== undefined && !force) return begun.how;
  return isRunning(cluster.paths, node) ? 'leaving' : 'lost';
}

/**
 * A removal cannot be undone, so it begins only if it can end. Returns what must change first, and throws
 * if waiting cannot help.
 */
function obstacleToLeave(request: DepartRequest, state: ClusterState): PendingWork | null {
  const { cluster, node, force } = request;
  const { row } = state;
  // The node has been removed, or is being removed: this command continues an earlier one.
  if (!isMember(row, node, storageOf(cluster, node))) return null;
  if (departureOf(row, node) !== undefined && !force)
    return unavailableGroups(state, node, () => false);
  const staying = otherMembers(row, node).length;
  if (staying === 0) throw lastMember(cluster, node);
  if (!force && !isRunning(cluster.paths, node)) throw notRunning(cluster, node, state);
  const unavailable = unavailableGroups(state, node);
  if (unavailable !== null) return unavailable;
  const blocked = isRunning(cluster.paths, node) ? blockedHandover(state, node) : null;
  if (force) return blocked;
  const lacking = missingCopies(state, node);
  const { replicationFactor } = row.settings;
  if (staying < replicationFactor && findBlockers(state, lacking?.needs ?? []).length === 0)
    throw tooFew({ node, staying, replicationFactor });
  if (lacking === null || blocked !== null) return lacking ?? blocked;
  return { ...lacking, alternative: advice`or accept the risk: ${dsys`leave ${node} --force`}` };
}

function blockedHandover(state: ClusterState, node: string): PendingWork | null {
  const { row, views } = state;
  const placement = predictPlacement(row, otherMembers(row, node));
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

function missingCopies({ row, report }: ClusterState, node: string): PendingWork | null {
  const needs = report.consensus.partitions.flatMap(({ id: group, replicas, copies, unseen }) => {
    const wanted = row.placement[group] ?? [];
    // A node that does not respond to clients still gets every write from its leaders.
    return copies + unseen >= wanted.length ? [] : { group, receivers: [...replicas, ...wanted] };
  });
  if (needs.length === 0) return null;
  const details = { node, reason: 'under-replicated', underReplicated: needs.length };
  const subject = count(needs.length, 'partition is', 'partitions are');
  const whose = needs.length === 1 ? 'its' : 'their';
  return {
    text: `${subject} under-replicated, and ${node} may have one of ${whose} last copies`,
    needs,
    error: { code: 'member-needed', details },
  };
}

async function ensureStopped({ paths }: Cluster, node: string): Promise<void> {
  const record = liveProcess(paths, node);
  if (record === null) return;
  const isPaused = recordedProcess(record).condition === 'paused';
  if (!isPaused && (await waitForCondition(record, 'gone', endsByItselfMs))) return;
  signalProcess(record, 'SIGKILL');
  await waitForCondition(record, 'gone', killLimitMs);
}

/** Removes the node from cluster.json, and deletes or keeps its directory. */
async function forget(cluster: Cluster, node: string, keep: boolean): Promise<string | null> {
  const { paths } = cluster;
  await changeCluster(paths, (file) =>
    withoutMember(file, { node: nodeId(node), at: new Date(wallMs()).toISOString() }),
  );
  const kept = keep ? setAside(paths, node, 'left') : null;
  removeNode(paths, node);
  return kept;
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

function lastMember(cluster: Cluster, node: string): DsysError {
  return new DsysError({
    code: 'member-needed',
    message: `${node} is the last member: removing it would delete all data`,
    hint: [
      advice`stop it: ${dsys`down`}; then, `,
      advice`to delete the cluster with its data: ${dsys`rm ${cluster.paths.name}`}`,
    ],
    details: { node, reason: 'last-member' },
  });
}

function tooFew(facts: {
  readonly node: string;
  readonly staying: number;
  readonly replicationFactor: number;
}): DsysError {
  const { node, staying, replicationFactor } = facts;
  const rest = count(staying, 'node');
  return new DsysError({
    code: 'member-needed',
    message: `without ${node}, ${rest} would remain for ${replicationFactor} copies of each partition`,
    hint: [
      advice`add another node first (${dsys`join`}), reduce the number of copies `,
      advice`(${dsys`configure --replication ${staying}`})`,
      ifFlag('force', ', or use --force'),
    ],
    details: { ...facts, reason: 'too-few' },
  });
}

// `dsys replace` gives a node a new disk when the old one is lost, damaged or outdated. The old
// storage is removed from every group first; then the same name joins again with new storage and
// keys on the same ports. Writes that only the old disk has are recovered, and its directory is
// kept.

type ReplaceOptions = Omit<LeaveOptions, 'force'>;

interface ReplaceResult extends JoinResult, SelectedMember {
  readonly replaced: string;
}

export async function replaceNode(
  cluster: Cluster,
  { node: word, seed, limit }: ReplaceOptions,
  progress: WaitProgress,
): Promise<ReplaceResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  const candidates = cluster.nodes.filter((each) => liveProcess(cluster.paths, each) === null);
  const selected = await selectMember(storeManagerOf(cluster), {
    command: 'replace',
    word,
    candidates,
    seed,
  });
  const { node } = selected;
  const release = lockMember(cluster.paths, node);
  try {
    await assertRepairable(cluster, `replace ${node}`);
    const old = memberOf(cluster, node);
    // An interrupted command had already added the new member to cluster.json.
    const isListed = () => joiningMember(cluster.paths, node)?.storageId === old.storageId;
    // If that member has lost its disk or was removed meanwhile, its join cannot continue.
    const hasLostDisk = readDiskLoss(cluster.paths, cluster.file)?.lost.includes(node) === true;
    if (isListed() && (hasLostDisk || (await removedNodes(cluster)).includes(node)))
      markJoined(cluster.paths, node);
    const isBegun = isListed();
    if (!isBegun) await assertReplaceable(cluster, node);
    const joined = await withConnection(cluster, async (db) => {
      const request = {
        cluster,
        db,
        node,
        force: true,
        limit,
        progress,
        again: dsys`replace ${node}`,
      };
      if (!isBegun) {
        const { row } = await waitToBegin(request, (state) => {
          assertCanRejoin(state, node);
          return unavailableGroups(state, node);
        });
        await depart(request, 'lost', row);
        await rescueWrites(cluster, node, progress.warn);
      }
      const draft = await draftReplacement(cluster, old, release);
      // The callback below swaps the members in cluster.json. `admit` calls it only after the control group
      // has committed the new member.
      const admission = { ...request, draft, wait: 'ready' } as const;
      const removed = { node: nodeId(node), at: new Date(wallMs()).toISOString() };
      return admit(admission, (file, member) => withMember(withoutMember(file, removed), member));
    });
    recordEvent(cluster.paths, { kind: 'replaced', node, detail: { kept: joined.kept } });
    await forgetOldRemovals(cluster, progress.warn);
    const durationMs = Math.round(monotonicMs() - startedAt);
    return { ...selected, ...joined, replaced: old.storageId, durationMs };
  } finally {
    release();
  }
}

/** Faults belong to the name of a node, so they would also affect its replacement. */
function assertCanRejoin({ row, report, lastingEffects }: ClusterState, node: string): void {
  const disk = diskProblem(lastingEffects, node);
  const others = otherMembers(row, node);
  const isCutOff =
    others.length > 0 && !others.some((other) => canReplicate(lastingEffects, other.node, node));
  if (disk === null && !isCutOff) return;
  const reason = disk === null ? 'cuts it off from the other nodes' : `makes its disk ${disk}`;
  const faults = report.faults.map(({ id }) => id);
  throw new DsysError({
    code: 'unavailable',
    message: `a new ${node} could not get its replicas, because a fault ${reason}`,
    hint: healAdvice(faults, {}),
    details: { node, faults },
  });
}

async function assertReplaceable(cluster: Cluster, node: string): Promise<void> {
  const record = liveProcess(cluster.paths, node);
  if (record === null) return assertPortsFree(portsOf(cluster, node));
  throw new DsysError({
    code: 'still-running',
    message: `${node} is running (pid ${record.pid}); only a stopped node can be replaced`,
    hint: advice`stop it first: ${dsys`kill ${node}`}; or remove it: ${dsys`leave ${node}`}`,
    details: { node, pid: record.pid },
  });
}

function memberOf({ file }: Cluster, node: string): Member {
  const member = file.members.find((one) => one.node === node);
  if (member !== undefined) return member;
  throw new DsysError({ code: 'node-not-found', message: `${node} is not in cluster.json` });
}

// Nodes that the control group removed while they were down, either because they were considered
// lost or because a `leave` was interrupted. They stay in cluster.json until the user replaces or
// removes them, or the removal is old. Writes that only their disks have are recovered.

const askMs = 500;

export type Warn = (text: string) => void;

/** Returns the names of removed nodes, except for the latest removals. Empty if no running node responds. */
export async function removedNodes(cluster: Cluster, latestSkipped = 0): Promise<string[]> {
  if (cluster.nodes.every((node) => liveProcess(cluster.paths, node) === null)) return [];
  const ask = () => withRunningNodes(cluster, (db) => db.control({ timeoutMs: askMs }));
  const state = await ask().catch(ignoreFailure);
  const removals = [...(state?.row.removed ?? [])].reverse().slice(latestSkipped);
  const removed = new Set(removals.map(({ storageId }) => storageId));
  const { members } = cluster.file;
  return members.filter(({ storageId }) => removed.has(storageId)).map(({ node }) => node);
}

/**
 * Drops removed nodes from cluster.json well before the control group forgets their removal. After that, a
 * starting node would take them for new members. If this fails, the next change of the members tries again.
 */
export async function forgetOldRemovals({ paths }: Cluster, warn: Warn): Promise<void> {
  const cluster = readCluster(paths);
  for (const node of await removedNodes(cluster, limits.removedMembersMax / 2)) {
    let release: (() => void) | undefined;
    try {
      release = lockMember(paths, node);
      if (storageOf(readCluster(paths), node) !== storageOf(cluster, node)) continue;
      await rescueWrites(cluster, node, warn);
      const kept = await forget(cluster, node, true);
      const where = kept === null ? '' : `; its directory was moved to ${kept}`;
      warn(`${node} was removed long ago, and is no longer listed${where}`);
      await endFaultsOf(readCluster(paths), node);
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      warn(`cannot clean up after the removal of ${node}: ${cause.message}`);
    } finally {
      release?.();
    }
  }
}

/**
 * Recovers writes at consistency `one` that only this node accepted, by reading its disk after the
 * process has exited. Returns their number; safe to repeat.
 */
async function recoverWrites(cluster: Cluster, node: string): Promise<number> {
  if (!hasData(cluster.paths, node)) return 0;
  const record = liveProcess(cluster.paths, node);
  if (record !== null && !(await waitForCondition(record, 'gone', endsByItselfMs)))
    throw stillRunning(node, record.pid);
  const writes = await readWrites(cluster, node);
  if (writes.length > 0) await withRunningNodes(cluster, (db) => sendRecovered(db, writes));
  return writes.length;
}

/** Reports a failure as a warning and returns false. */
export async function tryToRecoverWrites(
  cluster: Cluster,
  node: string,
  warn: Warn,
): Promise<boolean> {
  try {
    await recoverWrites(cluster, node);
    return true;
  } catch (cause) {
    warn(notRecovered(node, cause));
    return false;
  }
}

/**
 * Recovers the node's writes before its disk is given up. An unreadable disk is only a warning. If the
 * cluster cannot accept the writes now, the command fails and can be repeated.
 */
async function rescueWrites(cluster: Cluster, node: string, warn: Warn): Promise<boolean> {
  try {
    await recoverWrites(cluster, node);
    return true;
  } catch (cause) {
    if (!(cause instanceof DsysError) || cause.code !== 'storage-corrupt') throw cause;
    warn(notRecovered(node, cause));
    return false;
  }
}

function notRecovered(node: string, cause: unknown): string {
  const reason = errorMessage(cause);
  const advice = cause instanceof DsysError && cause.hint !== '' ? `; ${cause.hint}` : '';
  return `writes with consistency one that only ${node} has could not be recovered: ${reason}${advice}`;
}

function stillRunning(node: string, pid: number): DsysError {
  return new DsysError({
    code: 'still-running',
    message: `${node} is still running (pid ${pid})`,
    hint: advice`force it to stop: ${dsys`kill ${node}`}; then recover them: ${dsys`start ${node}`}`,
    details: { node, pid },
  });
}

/** The error for starting a removed node. Also recovers the writes that only it had. */
export async function refuseRemoved(cluster: Cluster, node: string): Promise<DsysError> {
  const outcome = await recoverWrites(cluster, node).then(recoveredText, (cause: unknown) =>
    notRecovered(node, cause),
  );
  const also = outcome === '' ? '' : `; ${outcome}`;
  return new DsysError({
    code: 'member-removed',
    message: `${node} was removed from the cluster, and its data is no longer used${also}`,
    hint: [
      advice`add it again with a new disk: ${dsys`replace ${node}`}; `,
      advice`or remove it for good: ${dsys`leave ${node}`}`,
    ],
    details: { node },
  });
}

function recoveredText(count: number): string {
  if (count === 0) return '';
  return count === 1
    ? 'one write that only it had was recovered'
    : `${count} writes that only it had were recovered`;
}
