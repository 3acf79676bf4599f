// `dsys join` adds nodes, all in one change. The order of the steps makes an interrupted join repeatable:
//
// 1. write the identity and keys of each node to disk
// 2. commit the members in the control group
// 3. add them to cluster.json
// 4. start their processes
//
// A node is ready when it answers and votes in every group that it should hold.

import { assert } from '../../core/model/assert.ts';
import type { ControlRow, Member } from '../../core/model/control-row.ts';
import type { Db } from '../../database/client/api.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { sum } from '../../foundation/arrays.ts';
import { advice, type Command, DsysError, dsys } from '../../foundation/errors.ts';
import type { Labels } from '../../foundation/home/labels.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { type ClusterFile, withDetails, withMember } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, changeCluster, kindOf } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { bringUp } from '../lifecycle/start.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import { liveProcess } from '../processes/node-process.ts';
import { assertRepairable } from '../status/probe.ts';
import { type WaitLimit, type WaitProgress, waitUntil } from '../wait-until.ts';
import { findBlockers, otherMembers, predictPlacement } from './blockers.ts';
import {
  type ClusterState,
  type PendingWork,
  unavailableGroups,
  waitToBegin,
  waitToEnd,
} from './change-wait.ts';
import { type Draft, draftJoins, interruptedJoins } from './drafts.ts';
import { waitForLeaders } from './leader-wait.ts';
import { joiningLabels, markJoined, removeNode } from './member-files.ts';
import { describeNodes, groupsToJoin, type NodeMoves, nodeMoves } from './pending-moves.ts';

interface JoinOptions {
  /** If it is empty, dsys chooses the names. */
  readonly names: readonly string[];
  /** The number of nodes, if they have no names. Default: all whose join was interrupted, or else one. */
  readonly count?: number | undefined;
  readonly labels: Labels;
  readonly wait: 'ready' | 'none';
  readonly limit: WaitLimit;
}

interface JoinedNode {
  readonly node: string;
  readonly pid: number;
  readonly address: string;
  readonly zone: string;
  readonly storageId: string;
  /** Partition replicas that have moved to the node. */
  readonly moved: number;
  readonly total: number;
  /** Where an older directory with this name was moved, or null. */
  readonly kept: string | null;
}

/** The fields of a node describe the first one, except that `moved` and `total` count all. */
export interface JoinResult extends JoinedNode {
  readonly nodes: readonly JoinedNode[];
  /** Epoch of the placement; null if the command did not wait for it. */
  readonly epoch: number | null;
  readonly durationMs: number;
}

const startLimitMs = 30_000;
const removalSeenMs = 2_000;
/** Three probe periods of the failure detector. */
const refutedMs = 3_000;
const statusMs = 100;

export async function joinNodes(
  cluster: Cluster,
  options: JoinOptions,
  progress: WaitProgress,
): Promise<JoinResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  await assertRepairable(cluster, 'add a node');
  const { names, labels, count = Math.max(1, interruptedJoins(cluster.paths).length) } = options;
  const words = names.length > 0 ? names : Array.from({ length: count }, () => null);
  const drafts = await draftJoins(cluster.paths, words, labels);
  try {
    const again = dsys`join ${drafts.map(({ name }) => name)}`;
    const joined = await withConnection(cluster, (db) =>
      admit({ cluster, db, drafts, ...options, progress, again }),
    );
    return { ...joined, durationMs: Math.round(monotonicMs() - startedAt) };
  } finally {
    for (const { release } of drafts) release();
  }
}

interface Admission {
  readonly cluster: Cluster;
  readonly db: Db;
  /** Invariant: not empty. */
  readonly drafts: readonly Draft[];
  readonly wait: 'ready' | 'none';
  readonly limit: WaitLimit;
  readonly progress: WaitProgress;
  /** The command that continues after an error. */
  readonly again: Command;
}

type Change = (file: ClusterFile, member: Member) => ClusterFile;

/** Makes the drafted nodes members, starts them, and waits until they hold their replicas. */
export async function admit(
  admission: Admission,
  change: Change = withMember,
): Promise<Omit<JoinResult, 'durationMs'>> {
  const { drafts, progress } = admission;
  progress.begin(`adding ${namesOf(drafts)} to the cluster`);
  await requestJoin(admission);
  const cluster = await listMembers(admission, change);
  const pids = await startMembers({ ...admission, cluster });
  const state = admission.wait === 'none' ? null : await waitInPlace({ ...admission, cluster });
  const epoch = state?.row.epoch ?? null;
  const nodes = drafts.map(({ name: node, member: { zone, storageId, addresses }, kept }) => {
    const { moved = 0, total = 0 } = state ? nodeMoves(state.row, state.views, node) : {};
    const pid = pids.get(node) ?? 0;
    return { node, pid, address: addresses.client, zone, storageId, kept, moved, total };
  });
  // This comes last, because from now on a repeated `join --count` adds further nodes.
  for (const { node, moved } of nodes) {
    markJoined(cluster.paths, node);
    if (state) recordEvent(cluster.paths, { kind: 'joined', node, detail: { moved, epoch } });
  }
  const [first] = nodes;
  assert(first !== undefined, 'a join has a node');
  return { ...first, ...totalsOf(nodes), nodes, epoch };
}

const namesOf = (drafts: readonly Draft[]): string => describeNodes(drafts.map(({ name }) => name));

function totalsOf(nodes: readonly NodeMoves[]): Omit<NodeMoves, 'node'> {
  return {
    moved: sum(nodes.map(({ moved }) => moved)),
    total: sum(nodes.map(({ total }) => total)),
  };
}

/** Adds the members to cluster.json. */
async function listMembers(
  { cluster, drafts, progress }: Admission,
  change: Change,
): Promise<Cluster> {
  const { paths } = cluster;
  const joinedAt = new Date(wallMs()).toISOString();
  const add = (file: ClusterFile, { name, member }: Draft) =>
    isListed(file, member)
      ? file
      : withDetails(change(file, member), member, { labels: joiningLabels(paths, name), joinedAt });
  const changed = await changeCluster(paths, (file) => drafts.reduce(add, file));
  for (const { name, member } of drafts) {
    recordEvent(paths, { kind: 'join', node: name, detail: { storageId: member.storageId } });
    const zone = member.zone === '' ? '' : ` in zone ${member.zone}`;
    progress.done(`${name} is a member${zone} (${member.addresses.client})`);
  }
  return changed;
}

/** Starts the nodes that do not run yet, and returns the pids of all. */
async function startMembers({
  cluster,
  drafts,
  progress,
}: Admission): Promise<Map<string, number | undefined>> {
  const pids = new Map(drafts.map(({ name }) => [name, liveProcess(cluster.paths, name)?.pid]));
  const names = [...pids.keys()].filter((name) => pids.get(name) === undefined);
  if (names.length === 0) return pids;
  progress.begin(`starting ${describeNodes(names)}`);
  const started = await bringUp(storeManagerOf(cluster), names, { timeoutMs: startLimitMs });
  const word = names.length === 1 ? 'pid' : 'pids';
  progress.done(`${describeNodes(names)} started (${word} ${[...started.values()].join(' ')})`);
  return new Map([...pids, ...started]);
}

/**
 * The others suspect a new member if its process takes more than a second to start. This waits
 * briefly until it has refuted that, so that `dsys status` does not show a healthy new node as suspect.
 */
export async function waitForRefutation(
  db: Pick<Db, 'nodes'>,
  name: string,
  limit: WaitLimit,
): Promise<void> {
  const ask = async (): Promise<true | null> => {
    const answers = await db.nodes({ timeoutMs: statusMs });
    const peers = answers.flatMap((each) => (each.ok ? each.answer.peers : []));
    return !peers.some(({ node, belief }) => node === name && belief === 'suspect') || null;
  };
  const timeoutMs = Math.min(limit.timeoutMs, refutedMs);
  await waitUntil({ ...limit, timeoutMs, everyMs: statusMs, ask });
}

function isListed({ members }: ClusterFile, { node, storageId }: Member): boolean {
  return members.some((member) => member.node === node && member.storageId === storageId);
}

/**
 * Asks the control group to add the members. If the request certainly failed, the files of new nodes are
 * deleted. If this resumes an interrupted join and the control group has removed a member in the meantime,
 * it throws an error that says so.
 */
async function requestJoin(admission: Admission): Promise<void> {
  const { cluster, db, drafts, limit, wait } = admission;
  const unlisted = drafts.filter(({ name }) => !cluster.nodes.includes(name));
  const members = drafts.map(({ member }) => member);
  try {
    if (wait === 'ready' && unlisted.length > 0)
      await waitToBegin(admission, (state) => obstacleToJoin(state, drafts));
    await db.join(members, { timeoutMs: Math.min(limit.timeoutMs, startLimitMs) });
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    for (const { name, isNew } of unlisted)
      if (isNew && cause.outcome === 'failed') removeNode(cluster.paths, name);
    if (drafts.every(({ isNew }) => isNew) || cause.code !== 'already-exists') throw cause;
    // `already-exists` may mean that a member was added and then removed. Poll for that removal for a
    // moment, because the node that we ask may not have applied it yet.
    const ask = async () =>
      findRemoval(admission, (await db.control({ timeoutMs: removalSeenMs })).row, cause.code);
    throw (
      (await waitUntil({ ...limit, timeoutMs: removalSeenMs, everyMs: statusMs, ask })) ?? cause
    );
  }
}

function obstacleToJoin(state: ClusterState, drafts: readonly Draft[]): PendingWork | null {
  const { row, report, views, lastingEffects } = state;
  const names = drafts.map(({ name }) => name);
  const [node = ''] = names;
  if (report.data.unavailable + lastingEffects.length === 0) return unavailableGroups(state, node);
  const members = [...otherMembers(row, names), ...drafts.map(({ member }) => member)];
  const needs = predictPlacement(row, members).flatMap((nodes, group) => {
    const receivers = nodes.filter((each) => names.includes(each));
    // While other new replicas are missing, the old ones stay.
    const isLast = nodes.every(
      (each) => names.includes(each) || views[group]?.voters.includes(each),
    );
    return receivers.length > 0 ? { group, receivers, wanted: isLast ? nodes : [] } : [];
  });
  const isBlocked = findBlockers(state, needs).length > 0;
  const error = { code: 'unavailable', details: { joining: node } } as const;
  const text = `${namesOf(drafts)} could not get ${names.length === 1 ? 'its' : 'their'} replicas`;
  return (
    unavailableGroups(state, node, (id) => needs.some(({ group }) => group === id)) ??
    (isBlocked ? { text, needs, error } : null)
  );
}

async function waitInPlace(admission: Admission): Promise<ClusterState> {
  const { cluster, db, drafts, limit, progress } = admission;
  const names = namesOf(drafts);
  const reported = new Map<string, number>();
  const state = await waitToEnd(admission, ({ row, views }) => {
    const removal = findRemoval(admission, row);
    if (removal !== null) throw removal;
    const all = drafts.map(({ name }) => nodeMoves(row, views, name));
    for (const moves of all) {
      const quarter = Math.floor((4 * moves.moved) / Math.max(1, moves.total));
      if (quarter <= (reported.get(moves.node) ?? -1)) continue;
      recordEvent(cluster.paths, { kind: 'moves', node: moves.node, detail: moves });
      reported.set(moves.node, quarter);
    }
    const { moved, total } = totalsOf(all);
    progress.count(`replicas moved to ${names}`, moved, total);
    const needs = drafts.flatMap(({ name }) =>
      groupsToJoin(row, views, name).map((group) => ({ group, receivers: [name] })),
    );
    if (needs.length === 0) return null;
    const has = drafts.length === 1 ? `has ${moved} of its` : `have ${moved} of their`;
    return { text: `${names} ${has} ${total} replicas`, needs };
  });
  const { moved, total } = totalsOf(
    drafts.map(({ name }) => nodeMoves(state.row, state.views, name)),
  );
  progress.done(`${moved} of ${total} replicas moved to ${names}`);
  await Promise.all(drafts.map(({ name }) => waitForRefutation(db, name, limit)));
  await waitForLeaders(admission);
  return state;
}

/** Returns the error for a drafted node that the control group has removed, or null if there is none. */
function findRemoval(
  { cluster, drafts }: Admission,
  row: ControlRow,
  code?: DsysError['code'],
): DsysError | null {
  const removed = drafts.find(({ member }) => isGivenUp(row, member));
  return removed === undefined ? null : removedWhileJoining(cluster, removed.name, row, code);
}

function isGivenUp({ removed }: ControlRow, { storageId }: Member): boolean {
  return removed.some((member) => member.storageId === storageId);
}

/**
 * Creates the error for a node that was removed while joining. The join cannot continue with this storage,
 * so its joining.json is deleted.
 */
export function removedWhileJoining(
  { paths, nodes }: Cluster,
  node: string,
  { settings }: ControlRow,
  code: DsysError['code'] = 'member-removed',
): DsysError {
  markJoined(paths, node);
  const timeout = formatDuration(settings.deadNodeTimeoutMs);
  // Suggest `replace` if the node is listed in cluster.json, which that command requires, or else `join`.
  const again = nodes.includes(node) ? dsys`replace ${node}` : dsys`join ${node}`;
  return new DsysError({
    code,
    message: `${node} was removed while it was joining, after ${timeout} without a response`,
    hint: [
      advice`allow more time: ${dsys`configure --dead-node-timeout 10m`}; `,
      advice`then add it again: ${again}`,
    ],
    details: { node },
  });
}
