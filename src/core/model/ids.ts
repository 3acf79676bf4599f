// Identifiers. Each is a branded type, so that a term cannot be passed where an index is expected.
// Plain values are converted by the functions below.

declare const brand: unique symbol;
type Brand<Plain, Name> = Plain & { readonly [brand]: Name };

/** The name of a node, such as `node1`. Unique within its cluster. */
export type NodeId = Brand<string, 'NodeId'>;
/** A Raft group: 0 is the control group, the others are the partitions. */
export type GroupId = Brand<number, 'GroupId'>;
/** A Raft term (Raft paper, section 5.1); 0 before the first election. */
export type Term = Brand<number, 'Term'>;
/** A position in a group's log, from 1; 0 is before the first entry. */
export type LogIndex = Brand<number, 'LogIndex'>;
/** A number of ticks of `limits.tickMs` each. */
export type Tick = Brand<number, 'Tick'>;
/** One client of the library, unique across processes and time. */
export type ClientId = Brand<string, 'ClientId'>;
/** The UUID of a cluster, contained in every frame. */
export type ClusterId = Brand<string, 'ClusterId'>;
/** The UUID of a data directory. */
export type StorageId = Brand<string, 'StorageId'>;
/** How often a node has started with its data directory. Stored before it is used. */
export type Incarnation = Brand<number, 'Incarnation'>;
/**
 * The incarnation number of SWIM (section 4.2). The upper part is the node's incarnation, so that a
 * restarted member outranks all rumours about its past; the lower 20 bits count refutations.
 */
export type MemberIncarnation = Brand<number, 'MemberIncarnation'>;
/**
 * Who has made a write: the replica that accepted it at `one`, or `log` if the log has ordered it. Stored
 * data also has the forms `node1#3` and `node4@0b7a2c91#1`.
 */
export type Origin = Brand<string, 'Origin'>;

/** A client connection. Only the host knows its meaning. */
export type ConnectionId = Brand<string, 'ConnectionId'>;
/** Large messages use a separate connection, so that heartbeats and votes do not wait for them. */
export type Lane = 'raft' | 'bulk';

export const nodeId = (name: string): NodeId => name as NodeId;
export const groupId = (number: number): GroupId => number as GroupId;
export const term = (number: number): Term => number as Term;
export const logIndex = (number: number): LogIndex => number as LogIndex;
export const tick = (number: number): Tick => number as Tick;
export const clientId = (text: string): ClientId => text as ClientId;
export const clusterId = (uuid: string): ClusterId => uuid as ClusterId;
export const storageId = (uuid: string): StorageId => uuid as StorageId;
export const connectionId = (text: string): ConnectionId => text as ConnectionId;
export const incarnation = (number: number): Incarnation => number as Incarnation;
export const memberIncarnation = (number: number): MemberIncarnation => number as MemberIncarnation;

export const controlGroup: GroupId = groupId(0);

/**
 * The origin of tentative writes that a node accepts for one group, for example
 * `node1@0b7a2c91.17#3`. It contains the group and the data directory, so that a context from
 * another partition or cluster cannot cover such a write by accident.
 */
export function originOf(writer: {
  readonly node: NodeId;
  readonly storageId: StorageId;
  readonly group: GroupId;
  readonly incarnation: Incarnation;
}): Origin {
  const { node, storageId, group, incarnation: start } = writer;
  return `${node}@${storageId.slice(0, originStorageChars)}.${group}#${start}` as Origin;
}

/** False when the origin belongs to a different group. */
export function mayWriteIn(group: GroupId, origin: Origin): boolean {
  const named = /@[^.#]*\.(\d+)#/.exec(origin);
  return named === null || Number(named[1]) === group;
}

/**
 * The number of characters of the storage id in an origin, enough to distinguish the data directories of
 * one node.
 */
const originStorageChars = 8;

/** The origin of writes that were ordered by the log. Their counter is the log index. */
export const logOrigin = 'log' as Origin;

/** Compares by code unit, so that the order does not depend on a locale. */
export function compareIds(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** A reading of a hybrid logical clock (Kulkarni et al. 2014). */
export interface Timestamp {
  readonly wallMs: number;
  readonly logical: number;
}

/** The highest counter that was seen of each origin; 0 when the origin is missing. */
export type VersionVector = Readonly<Record<Origin, number>>;

/** Identifies a write (dotted version vectors; Preguiça et al. 2012). */
export interface Dot {
  readonly origin: Origin;
  readonly counter: number;
}

/**
 * The version of a stored value: its position in the log, what the writer had seen, and a time. `index` is
 * 0 if the key does not exist. For a write that is not in the log yet, a client sees -1, and a node 0.
 */
export interface Version {
  readonly index: LogIndex;
  readonly term: Term;
  readonly vector: VersionVector;
  readonly hlc: Timestamp;
}

export function compareTimestamps(a: Timestamp, b: Timestamp): number {
  return a.wallMs - b.wallMs || a.logical - b.logical;
}

export const zeroTimestamp: Timestamp = { wallMs: 0, logical: 0 };

/** The smallest greater timestamp. The greatest possible one is its own successor. */
export function successor(timestamp: Timestamp): Timestamp {
  const { wallMs, logical } = timestamp;
  if (logical < Number.MAX_SAFE_INTEGER) return { wallMs, logical: logical + 1 };
  return wallMs < Number.MAX_SAFE_INTEGER ? { wallMs: wallMs + 1, logical: 0 } : timestamp;
}

/** Returns `a` when they are equal. */
export function laterOf(a: Timestamp, b: Timestamp): Timestamp {
  return compareTimestamps(a, b) >= 0 ? a : b;
}

/**
 * Sorts `node2` before `node10`. `Intl.Collator` would do it too, but loading it takes longer than
 * most commands.
 */
export function byNumber(a: string, b: string): number {
  const left = padded(a);
  const right = padded(b);
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

function padded(name: string): string {
  return name.replace(/\d+/g, (digits) => digits.padStart(20, '0'));
}

/** One process of a node. A node with a new data directory counts its incarnations from 1 again. */
export interface NodeProcess {
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
}

export function isSameProcess(a: NodeProcess, b: NodeProcess): boolean {
  return a.incarnation === b.incarnation && a.storageId === b.storageId;
}
