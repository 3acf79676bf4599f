// `dsys join` adds a node. The order of the steps makes an interrupted join repeatable:
//
// 1. write the node's identity and keys to disk
// 2. commit the member in the control group
// 3. add it to cluster.json
// 4. start its process
//
// The node is ready when it answers and votes in every group that it should hold.

import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ControlRow, Member } from '../../core/model/control-row.ts';
import { type ClusterId, incarnation, nodeId, storageId } from '../../core/model/ids.ts';
import type { Db } from '../../database/client/api.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { newKeyPair } from '../../database/client/platform/real-platform.ts';
import {
  readJsonObjectIfAny,
  readTextIfAny,
  syncAll,
  writeFileDurably,
  writeFileWhole,
} from '../../foundation/atomic-files.ts';
import { advice, argumentError, type Command, DsysError, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, nodePaths } from '../../foundation/home/home.ts';
import type { Labels } from '../../foundation/home/labels.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { type ClusterFile, withDetails, withMember } from '../../foundation/wire/cluster-file.ts';
import {
  formatIdentityFile,
  formatKeyFile,
  parseIdentityFile,
  parseKeyFile,
} from '../../foundation/wire/json-file.ts';
import { signingKeyOf } from '../../foundation/wire/seals.ts';
import {
  type Cluster,
  changeCluster,
  kindOf,
  knownBlocks,
  portsOfMembers,
  readCluster,
} from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { isTargetWord } from '../faults/target.ts';
import { bringUp } from '../lifecycle/start.ts';
import { isMemberLocked, lockMember, withMembersLock } from '../lock-files.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import {
  addressesAt,
  blocksOf,
  chooseBlock,
  freePlace,
  portsOfAddresses,
} from '../ports/port-blocks.ts';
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
import { groupsToJoin, type NodeMoves, nodeMoves } from './pending-moves.ts';

interface JoinOptions {
  readonly name: string | null;
  readonly labels: Labels;
  readonly wait: 'ready' | 'none';
  readonly limit: WaitLimit;
}

export interface JoinResult {
  readonly node: string;
  readonly pid: number;
  readonly address: string;
  readonly zone: string;
  readonly storageId: string;
  /** Partition replicas that have moved to the node. */
  readonly moved: number;
  readonly total: number;
  /** Epoch of the placement; null if the command did not wait for it. */
  readonly epoch: number | null;
  /** Where an older directory with this name was moved, or null. */
  readonly kept: string | null;
  readonly durationMs: number;
}

const startLimitMs = 30_000;
const removalSeenMs = 2_000;
/** Three probe periods of the failure detector. */
const refutedMs = 3_000;
const statusMs = 100;
/** The directories that `setAside` keeps have a dot in their names, and so do not match. */
const nodeName = /^[a-z][a-z0-9_-]{0,31}$/i;

export async function joinNode(
  cluster: Cluster,
  options: JoinOptions,
  progress: WaitProgress,
): Promise<JoinResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  await assertRepairable(cluster, 'add a node');
  const { zone = '', ...labels } = options.labels;
  const draft = await draftJoin(cluster.paths, options.name, zone, labels);
  try {
    const joined = await withConnection(cluster, (db) =>
      admit({ cluster, db, draft, ...options, progress, again: dsys`join ${draft.name}` }),
    );
    return { ...joined, durationMs: Math.round(monotonicMs() - startedAt) };
  } finally {
    draft.release();
  }
}

interface Admission {
  readonly cluster: Cluster;
  readonly db: Db;
  readonly draft: Draft;
  readonly wait: 'ready' | 'none';
  readonly limit: WaitLimit;
  readonly progress: WaitProgress;
  /** The command that continues after an error. */
  readonly again: Command;
}

type Change = (file: ClusterFile, member: Member) => ClusterFile;

/** Makes the drafted node a member, starts it, and waits until it holds its replicas. */
export async function admit(
  admission: Admission,
  change: Change = withMember,
): Promise<Omit<JoinResult, 'durationMs'>> {
  const { draft, db, progress } = admission;
  const { name, member, kept } = draft;
  progress.begin(`adding ${name} to the cluster`);
  await requestJoin(admission);
  const joining = readJsonObjectIfAny(joiningPath(admission.cluster.paths, name));
  const details = {
    labels: (joining?.labels ?? {}) as Labels,
    joinedAt: new Date(wallMs()).toISOString(),
  };
  const cluster = await changeCluster(admission.cluster.paths, (file) =>
    isListed(file, member) ? file : withDetails(change(file, member), member, details),
  );
  recordEvent(cluster.paths, { kind: 'join', node: name, detail: { storageId: member.storageId } });
  progress.done(`${name} is a member (${member.addresses.client})`);
  progress.begin(`starting ${name}`);
  const running = liveProcess(cluster.paths, name)?.pid;
  const pid =
    running ??
    (await bringUp(storeManagerOf(cluster), [name], { timeoutMs: startLimitMs })).get(name) ??
    0;
  if (running === undefined) progress.done(`${name} started (pid ${pid})`);
  const { zone, storageId, addresses } = member;
  const facts = { node: name, pid, address: addresses.client, zone, storageId, kept };
  if (admission.wait === 'none') {
    markJoined(cluster.paths, name);
    return { ...facts, moved: 0, total: 0, epoch: null };
  }
  const { moves, epoch } = await waitInPlace({ ...admission, cluster });
  markJoined(cluster.paths, name);
  await waitForRefutation(db, name, admission.limit);
  const { moved, total } = moves;
  recordEvent(cluster.paths, { kind: 'joined', node: name, detail: { moved, epoch } });
  progress.done(`${moved} of ${total} replicas moved to ${name}`);
  return { ...facts, moved, total, epoch };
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
 * Asks the control group to add the member. If the request certainly failed, the new node's files are
 * deleted. If this resumes an interrupted join and the control group has removed the member in the meantime,
 * it throws an error that says so.
 */
async function requestJoin(admission: Admission): Promise<void> {
  const { cluster, db, draft, limit, wait } = admission;
  const isMember = cluster.nodes.includes(draft.name);
  try {
    if (wait === 'ready' && !isMember)
      await waitToBegin(admission, (state) => obstacleToJoin(state, draft.member));
    await db.join(draft.member, { timeoutMs: Math.min(limit.timeoutMs, startLimitMs) });
  } catch (cause) {
    const failed = cause instanceof DsysError && cause.outcome === 'failed';
    if (failed && draft.isNew && !isMember) removeNode(cluster.paths, draft.name);
    if (draft.isNew || !(cause instanceof DsysError) || cause.code !== 'already-exists')
      throw cause;
    // `already-exists` may mean that the member was added and then removed. Poll for that removal for a
    // moment, because the node that we ask may not have applied it yet.
    const ask = async (): Promise<ControlRow | null> => {
      const { row } = await db.control({ timeoutMs: removalSeenMs });
      return isGivenUp(row, draft.member) ? row : null;
    };
    const row = await waitUntil({ ...limit, timeoutMs: removalSeenMs, everyMs: statusMs, ask });
    throw row === null ? cause : removedWhileJoining(cluster, draft.name, row, cause.code);
  }
}

function obstacleToJoin(state: ClusterState, member: Member): PendingWork | null {
  const { row, report, views, lastingEffects } = state;
  const { node } = member;
  if (report.data.unavailable + lastingEffects.length === 0) return unavailableGroups(state, node);
  const placement = predictPlacement(row, [...otherMembers(row, node), member]);
  const needs = placement.flatMap((nodes, group) => {
    // While other new replicas are missing, the old ones stay.
    const isLast = nodes.every((each) => each === node || views[group]?.voters.includes(each));
    return nodes.includes(node) ? { group, receivers: [node], wanted: isLast ? nodes : [] } : [];
  });
  const isBlocked = findBlockers(state, needs).length > 0;
  const error = { code: 'unavailable', details: { joining: node } } as const;
  return (
    unavailableGroups(state, node, (id) => needs.some(({ group }) => group === id)) ??
    (isBlocked ? { text: `${node} could not get its replicas`, needs, error } : null)
  );
}

async function waitInPlace(admission: Admission): Promise<{ moves: NodeMoves; epoch: number }> {
  const { cluster, draft, progress } = admission;
  const { name } = draft;
  let reported = -1;
  const { row, views } = await waitToEnd(admission, ({ row, views }) => {
    if (isGivenUp(row, draft.member)) throw removedWhileJoining(cluster, name, row);
    const moves = nodeMoves(row, views, name);
    const { moved, total } = moves;
    progress.count(`replicas moved to ${name}`, moved, total);
    const quarter = Math.floor((4 * moved) / Math.max(1, total));
    if (quarter > reported)
      recordEvent(cluster.paths, { kind: 'moves', node: name, detail: moves });
    reported = Math.max(reported, quarter);
    const needs = groupsToJoin(row, views, name).map((group) => ({ group, receivers: [name] }));
    if (needs.length === 0) return null;
    return { text: `${name} has ${moved} of its ${total} replicas`, needs };
  });
  return { moves: nodeMoves(row, views, name), epoch: row.epoch };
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

// Files of a node that is not a member yet: identity and keys. joining.json is written last and
// deleted when the node is ready, so an interrupted join can continue with the same keys and
// storage.

interface NodePlacement {
  readonly name: string;
  /** First of three consecutive ports. */
  readonly port: number;
  readonly zone: string;
  /** The other labels. joining.json keeps them until the node is in cluster.json. */
  readonly labels?: Labels;
}

/** Creates directory, identity and keys of a node. */
export async function makeMember(
  paths: ClusterPaths,
  id: ClusterId,
  place: NodePlacement,
): Promise<Member> {
  const { name } = place;
  const node = nodePaths(paths, name);
  makeDirectory(node.root);
  const storage = storageId(randomUUID());
  const identity = { schema: 1, clusterId: id, node: nodeId(name) } as const;
  const start = { incarnation: incarnation(0), stops: 0 };
  const text = formatIdentityFile({ ...identity, storageId: storage, ...start });
  writeFileWhole(node.identity, text);
  return memberAt(place, { storage, publicKey: await writeKeys(paths, name) });
}

/**
 * Marks the node as joining. From here on an interrupted join can continue, even after a power
 * failure.
 */
async function markJoining(
  paths: ClusterPaths,
  { name, port, zone, labels }: NodePlacement,
): Promise<void> {
  await syncAll([nodePaths(paths, name).identity, keyPath(paths, name), paths.keys, paths.root]);
  const text = `${JSON.stringify({ schema: 1, port, zone, labels })}\n`;
  await writeFileDurably(joiningPath(paths, name), text);
}

export function markJoined(paths: ClusterPaths, name: string): void {
  rmSync(joiningPath(paths, name), { force: true });
}

export function isJoining(paths: ClusterPaths, name: string): boolean {
  return existsSync(joiningPath(paths, name));
}

/** Sorted names of nodes that are joining or whose join was interrupted. */
function joiningNodes(paths: ClusterPaths): string[] {
  return readdirSync(paths.root, { withFileTypes: true })
    .filter(
      (entry) => entry.isDirectory() && nodeName.test(entry.name) && isJoining(paths, entry.name),
    )
    .map((entry) => entry.name)
    .sort();
}

/** The member of an interrupted join; null if its files are missing. */
export function joiningMember(paths: ClusterPaths, name: string): Member | null {
  const found = readJsonObjectIfAny(joiningPath(paths, name));
  if (typeof found?.port !== 'number' || typeof found.zone !== 'string') return null;
  const { port, zone } = found;
  const identity = nodePaths(paths, name).identity;
  const keys = keyPath(paths, name);
  const identityText = readTextIfAny(identity);
  const keyText = readTextIfAny(keys);
  if (identityText === null || keyText === null) return null;
  const { storageId: storage } = parseIdentityFile(identityText, identity);
  const { publicKey } = parseKeyFile(keyText, keys);
  return memberAt({ name, port, zone }, { storage, publicKey });
}

/** Deletes all files of a node. */
export function removeNode(paths: ClusterPaths, name: string): void {
  const { root, identity } = nodePaths(paths, name);
  // Delete joining.json first: a partly deleted directory must not look like an interrupted join.
  markJoined(paths, name);
  const storage = readJsonObjectIfAny(identity)?.storageId;
  if (typeof storage === 'string')
    rmSync(join(paths.root, 'starts', `${storage}.json`), { force: true });
  rmSync(root, { recursive: true, force: true, maxRetries: 3 });
  rmSync(keyPath(paths, name), { force: true });
}

/**
 * Renames the node's directory to keep its data. Returns the new path, or null if there was no
 * data.
 */
export function setAside(paths: ClusterPaths, name: string, why: string): string | null {
  const { root } = nodePaths(paths, name);
  if (!hasData(paths, name)) {
    removeNode(paths, name);
    return null;
  }
  const time = new Date(wallMs()).toISOString().slice(0, 19).replace(/:/g, '-');
  const kept = `${root}.${why}-${time}`;
  renameSync(root, kept);
  return kept;
}

export function hasData(paths: ClusterPaths, name: string): boolean {
  const { wal, state } = nodePaths(paths, name);
  return existsSync(wal) || existsSync(state);
}

/** Creates a key pair and returns the public key. */
export async function writeKeys(paths: ClusterPaths, owner: string): Promise<string> {
  const pair = await newKeyPair();
  writeFileWhole(keyPath(paths, owner), formatKeyFile(pair));
  return pair.publicKey;
}

/** The public key with which the node signs in a PBFT cluster, in hexadecimal digits. */
export function signingKeyIn(paths: ClusterPaths, name: string): string {
  const path = keyPath(paths, name);
  const { secretKey } = parseKeyFile(readFileSync(path, 'utf8'), path);
  return Buffer.from(signingKeyOf(secretKey).publicKey).toString('hex');
}

/**
 * Creates a directory and its parents, one at a time. mkdir with `recursive` would hang for a path below a
 * directory like /proc.
 */
export function makeDirectory(path: string): void {
  if (existsSync(path)) return;
  makeDirectory(dirname(path));
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (cause) {
    if (!existsSync(path)) throw cause;
  }
}

function memberAt(
  { name, port, zone }: NodePlacement,
  { storage, publicKey }: { storage: Member['storageId']; publicKey: string },
): Member {
  return { node: nodeId(name), storageId: storage, addresses: addressesAt(port), publicKey, zone };
}

const keyPath = (paths: ClusterPaths, name: string): string => join(paths.keys, `${name}.json`);

const joiningPath = (paths: ClusterPaths, name: string): string =>
  join(nodePaths(paths, name).root, 'joining.json');

// Chooses name and ports of a joining node, or continues an interrupted join. The name stays locked
// until `release` is called.

interface Draft {
  readonly name: string;
  readonly member: Member;
  /** False if this continues an interrupted join. */
  readonly isNew: boolean;
  /** Where an old directory with this name was moved; null if there was none with data. */
  readonly kept: string | null;
  readonly release: () => void;
}

/** Prepares a join. Without a name, it continues an interrupted join or takes the next free name. */
export async function draftJoin(
  paths: ClusterPaths,
  word: string | null,
  zone: string,
  labels: Labels = {},
): Promise<Draft> {
  return withMembersLock(paths, async () => {
    const cluster = readCluster(paths);
    const name = word === null ? nextName(cluster) : expectFree(cluster, word);
    const release = lockMember(paths, name);
    try {
      const begun = joiningMember(paths, name);
      if (begun !== null) return { name, member: begun, isNew: false, kept: null, release };
      const port = await findPlace(cluster);
      return await fresh(cluster, { name, port, zone, labels }, { why: 'old', release });
    } catch (cause) {
      release();
      throw cause;
    }
  });
}

/**
 * Prepares a replacement with the same name, ports and labels, but new storage. The old directory is renamed
 * and kept.
 */
export async function draftReplacement(
  cluster: Cluster,
  old: Member,
  release: () => void,
): Promise<Draft> {
  const { paths } = cluster;
  return withMembersLock(paths, async () => {
    const name: string = old.node;
    const begun = joiningMember(paths, name);
    if (begun !== null) return { name, member: begun, isNew: false, kept: null, release };
    const [port = 0] = portsOfAddresses(old.addresses);
    const labels = cluster.file.details?.[old.storageId]?.labels ?? {};
    return fresh(cluster, { name, port, zone: old.zone, labels }, { why: 'replaced', release });
  });
}

async function fresh(
  { paths, file }: Cluster,
  place: NodePlacement,
  { why, release }: { readonly why: string; readonly release: () => void },
): Promise<Draft> {
  const { name } = place;
  const kept = setAside(paths, name, why);
  try {
    const member = await makeMember(paths, file.clusterId, place);
    await markJoining(paths, place);
    return { name, member, isNew: true, kept, release };
  } catch (cause) {
    removeNode(paths, name);
    throw cause;
  }
}

function nextName(cluster: Cluster): string {
  const begun = joiningNodes(cluster.paths).find((name) => !isMemberLocked(cluster.paths, name));
  if (begun !== undefined) return begun;
  for (let number = 1; ; number++) {
    const name = `node${number}`;
    if (!cluster.nodes.includes(name) && !isMemberLocked(cluster.paths, name)) return name;
  }
}

const anotherName = advice`choose another name, or let dsys choose one: ${dsys`join`}`;

/** Names that a node cannot have, because the cluster's own files and directories use them. */
const reserved: readonly string[] = ['client', 'keys', 'starts'];

/** Expands `4` to `node4`; throws if the name is invalid or taken. */
function expectFree({ nodes, paths }: Cluster, word: string): string {
  const name = /^\d+$/.test(word) ? `node${Number(word)}` : word;
  if (!nodeName.test(name)) throw invalidName(word);
  // Compare names in lower case, because some file systems ignore case.
  const lowerCase = name.toLowerCase();
  if (isTargetWord(lowerCase) || reserved.includes(lowerCase)) throw reservedName(word);
  const taken = nodes.find((node) => node.toLowerCase() === lowerCase);
  if (taken !== undefined && !(taken === name && isJoining(paths, name)))
    throw memberExists(taken, liveProcess(paths, taken) !== null);
  return name;
}

/** First of three free ports, in a port block of this cluster or in a new one. */
async function findPlace({ paths, file }: Cluster): Promise<number> {
  const begun = joiningNodes(paths).flatMap((name) => joiningMember(paths, name) ?? []);
  const taken = portsOfMembers([...file.members, ...begun]);
  for (const { basePort } of blocksOf(file.basePort, taken)) {
    const place = await freePlace(basePort, taken);
    if (place !== null) return place;
  }
  return chooseBlock(1, knownBlocks());
}

function invalidName(word: string): DsysError {
  return argumentError(
    `${JSON.stringify(word)} is not a valid node name: use 1 to 32 letters, digits, "-" or "_", ` +
      'starting with a letter',
    anotherName,
  );
}

function reservedName(word: string): DsysError {
  return argumentError(
    `a node cannot be named ${JSON.stringify(word)}: the word is reserved`,
    anotherName,
  );
}

function memberExists(name: string, runs: boolean): DsysError {
  return new DsysError({
    code: 'already-exists',
    message: `${name} is already a member of this cluster${runs ? '' : ', but it is down'}`,
    hint: runs
      ? anotherName
      : advice`start it: ${dsys`start ${name}`}; or, if its data is lost: ${dsys`replace ${name}`}`,
    details: { node: name },
  });
}
