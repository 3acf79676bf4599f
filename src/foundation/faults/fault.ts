// The types of faults. Faults are plain data, so they can be stored in files. kinds.ts has the table that
// says where each kind can be injected.

import type { MembershipMessage } from '../../core/membership/contract.ts';
import type { PeerMessage } from '../../core/messages.ts';
import type { Leaders } from '../../core/model/control-row.ts';
import type { NodeId, Tick } from '../../core/model/ids.ts';
import type { PbftMessage } from '../../core/pbft/contract.ts';
import type { RaftMessage } from '../../core/raft/contract.ts';
import type { TransactionMessage } from '../../core/transactions/coordinator.ts';

interface Instant {
  readonly at: Tick;
}

interface Lasting extends Instant {
  /** The duration in ticks, at least 1. The fault ends by itself. */
  readonly for: number;
}

interface AtNode {
  readonly node: NodeId;
}

/** One direction of a link. */
interface OnLink {
  readonly from: NodeId;
  readonly to: NodeId;
}

/** The links between the nodes `from` and the nodes `to`. */
export interface OnLinks {
  readonly from: readonly NodeId[];
  /** Empty: all other nodes. */
  readonly to: readonly NodeId[];
  /** If true, the fault affects only what `from` sends to `to`. */
  readonly oneWay: boolean;
}

export const streamDirections = ['requests', 'responses', 'both'] as const;

/** Which connections a fault affects. Connections that are open when it begins count too. */
export type ConnectionChoice =
  | { readonly kind: 'first'; readonly count: number }
  | { readonly kind: 'share'; readonly share: number }
  /** Only the connections that are open when the fault begins. */
  | { readonly kind: 'open' };

/**
 * Options of faults that act on TCP byte streams (see proxy/). Amounts apply to each connection and
 * direction separately.
 */
export interface StreamOptions {
  readonly bytesPerSecond?: number;
  /** Delivers the data in pieces of at most this size. */
  readonly sliceBytes?: number;
  /** The number of bytes that pass before the connection is reset or the rest is discarded. */
  readonly afterBytes?: number;
  /** Only for `flaky`: closes one side of each connection without notifying the other side. */
  readonly isHalfOpen?: true;
  /** Only for `clients`. Default: the responses for `lose`, otherwise the requests. */
  readonly direction?: (typeof streamDirections)[number];
  /** Default: all. */
  readonly connections?: ConnectionChoice;
}

interface OnStreams {
  readonly stream?: StreamOptions;
}

/** Kills the process (SIGKILL), and starts it again when the fault ends. */
interface Kill extends Lasting, AtNode {
  readonly kind: 'kill';
}

/** Stops the machine, which loses unsynced writes, and starts it again when the fault ends. */
interface PowerCut extends Lasting, AtNode {
  readonly kind: 'power-cut';
  /** How many bytes of the current log write reach the disk. */
  readonly tornBytes: number;
  /** How many of the unsynced state batches survive, oldest first. */
  readonly stateBatches: number;
}

/** Shuts the process down cleanly, and starts it again when the fault ends. */
interface Restart extends Lasting, AtNode {
  readonly kind: 'restart';
}

/** Suspends the process (SIGSTOP). Its connections stay open, and frames to it wait. */
interface Pause extends Lasting, AtNode {
  readonly kind: 'pause';
}

interface Cut {
  /** True: the connections break. False: they stay open, but frames get lost. */
  readonly breaks: boolean;
}

/**
 * Separates groups of nodes. Nodes that are not listed form one more group. A node that is in several
 * groups can reach all of them.
 */
interface Split extends Lasting, Cut {
  readonly kind: 'partition';
  readonly groups: readonly (readonly NodeId[])[];
  /** True: only frames from the first group to the others get lost. */
  readonly oneWay: boolean;
}

/** Separates a node from all other nodes, but not from clients. */
export interface Isolate extends Lasting, AtNode, Cut {
  readonly kind: 'isolate';
}

/** Delays each frame by `delayMs`, and up to `jitterMs` more. */
interface Slow extends Lasting, OnLinks, OnStreams {
  readonly kind: 'slow';
  readonly delayMs: number;
  readonly jitterMs: number;
}

/** Loses some of the frames. */
interface Flaky extends Lasting, OnLinks, OnStreams {
  readonly kind: 'flaky';
  /** The fraction of frames that are lost, from 0 to 1. */
  readonly share: number;
}

/** Delivers some of the frames twice. */
interface Dup extends Lasting, OnLinks {
  readonly kind: 'dup';
  readonly share: number;
}

/** Delivers some of the frames up to `windowMs` late, after newer ones. */
interface Reorder extends Lasting, OnLinks {
  readonly kind: 'reorder';
  readonly share: number;
  readonly windowMs: number;
}

/** Loses all messages of one kind. */
interface Drop extends Lasting, OnLinks {
  readonly kind: 'drop';
  readonly message: MessageKind;
}

export const clientWays = [
  'refuse',
  'reset',
  'ignore',
  'slow',
  'lose',
  'half-open',
  'readonly',
] as const;

/** A fault on the connections between a node and its clients. */
export interface ClientFault extends Lasting, AtNode, OnStreams {
  readonly kind: 'clients';
  /**
   * `refuse`: they cannot connect. `reset`: their connections break when they send something. `ignore`: the
   * node never sees their requests. `slow`: it sees them late. `lose`: it executes them, but its responses
   * get lost. `half-open`: one side of their connections is closed, without notifying the other.
   * `readonly`: the open connections of the Redis gateway refuse writes.
   */
  readonly how: (typeof clientWays)[number];
  /** Only for `slow`, otherwise 0. */
  readonly delayMs: number;
  /** How many of the next frames that the node receives are affected; null: all. */
  readonly first: number | null;
  /** If set, the Redis gateway executes a command before it resets the connection. Only for `reset`. */
  readonly after?: true;
}

export const lossesMax = 100_000;
export const containingCharsMax = 4096;

/** Loses the responses to some operations (losses.ts). Only live clusters support this fault. */
export interface LossRule {
  readonly kind: 'lose';
  /** Empty: all nodes and the gateway. */
  readonly nodes: readonly NodeId[];
  /** A glob pattern for the keys that the rule applies to. */
  readonly key: string;
  /** null: any write. */
  readonly operation: string | null;
  readonly times: number;
  /** If true, the request is lost instead of the response. */
  readonly before: boolean;
  /** The name of the file that counts the operations that the rule has matched. */
  readonly tally: string;
  /**
   * If set, the rule matches requests that contain this text (see proxy/), and ignores `key` and
   * `operation`.
   */
  readonly containing?: string;
  /** Only with `containing`: matches requests between nodes on these links, instead of client requests. */
  readonly links?: OnLinks;
}

/**
 * `wrong-value`: it answers clients with wrong values. `equivocate`: it sends conflicting messages to
 * different nodes. `silent`: it sends nothing. `replay`: it repeats old messages. `bad-signature`: other
 * nodes cannot verify its messages.
 */
export const corruptions = [
  'wrong-value',
  'equivocate',
  'silent',
  'replay',
  'bad-signature',
] as const;
export type Corruption = (typeof corruptions)[number];

/** The node lies (a Byzantine fault). Raft does not survive that, so the simulator never generates it. */
export interface Corrupt extends Lasting, AtNode {
  readonly kind: 'corrupt';
  readonly how: Corruption;
}

/** Shifts the wall clock of the node by `ms` until the fault ends. */
interface Skew extends Lasting, AtNode {
  readonly kind: 'skew';
  readonly ms: number;
}

/** Shifts the wall clock of the node by `ms` permanently. */
interface ClockJump extends Instant, AtNode {
  readonly kind: 'clock-jump';
  readonly ms: number;
}

/** Delays every write. */
interface DiskSlow extends Lasting, AtNode {
  readonly kind: 'disk-slow';
  readonly delayMs: number;
}

/** Makes writes fail with `disk-full`, which stops the node. The node restarts when the fault ends. */
interface DiskFull extends Lasting, AtNode {
  readonly kind: 'disk-full';
}

/** Makes writes fail with `disk-failed`, which stops the node. The node restarts when the fault ends. */
interface DiskFailing extends Lasting, AtNode {
  readonly kind: 'disk-failing';
}

/** Stops the node and flips a bit of its synced data. The node must refuse to start again. */
interface BitFlip extends Lasting, AtNode {
  readonly kind: 'bit-flip';
  readonly where: 'log' | 'state';
  /** Which block or row is damaged, and which bit in it. Both are taken modulo the number that exist. */
  readonly block: number;
  readonly bit: number;
}

/** Stops the node and empties its data directory. The node must refuse to start again. */
interface Wipe extends Lasting, AtNode {
  readonly kind: 'wipe';
}

/**
 * Stops the node and puts back a copy of its data directory from before its last start. The node must
 * refuse to start again.
 */
interface Restore extends Lasting, AtNode {
  readonly kind: 'restore';
}

/** Delivers a valid frame that names `from` as its sender, but comes from elsewhere. */
export interface ForeignFrame extends Instant, OnLink {
  readonly kind: 'foreign-frame';
  /** The frame is from another cluster, or from an unknown data directory. */
  readonly stranger: 'cluster' | 'storage';
}

/** Delivers random bytes, or a frame with some flipped bits. */
export interface GarbageFrame extends Instant, OnLink {
  readonly kind: 'garbage-frame';
  readonly content: 'noise' | 'flipped';
}

/** Adds a new node. Has no effect if there is a member with that name. */
export interface Join extends Instant, AtNode {
  readonly kind: 'join';
  readonly zone: string;
  /** Nodes that join in the same change. They get the zones of the cluster in turn. */
  readonly others?: readonly NodeId[];
}

/** Removes a node after moving its data. */
export interface Leave extends Instant, AtNode {
  readonly kind: 'leave';
  /** Removes the node even if fewer nodes remain than the replication factor. */
  readonly force: boolean;
  /** Nodes that leave in the same change. */
  readonly others?: readonly NodeId[];
}

/**
 * Removes a node as lost, and adds a node with the same name and an empty disk. If the node runs, its
 * machine and its disk are destroyed first.
 */
interface Replace extends Instant, AtNode {
  readonly kind: 'replace';
}

/** Changes the settings of the cluster. null keeps a setting. */
export interface Configure extends Instant {
  readonly kind: 'configure';
  readonly replicationFactor: number | null;
  readonly deadNodeTimeoutMs: number | null;
  readonly leaders?: Leaders;
}

/** Starts a removed node again, with its old disk. */
interface Revive extends Instant, AtNode {
  readonly kind: 'revive';
}

export type Fault =
  | Kill
  | PowerCut
  | Restart
  | Pause
  | Split
  | Isolate
  | Slow
  | Flaky
  | Dup
  | Reorder
  | Drop
  | ClientFault
  | Corrupt
  | Skew
  | ClockJump
  | DiskSlow
  | DiskFull
  | DiskFailing
  | BitFlip
  | Wipe
  | Restore
  | ForeignFrame
  | GarbageFrame
  | MembershipFault;

/** Operations of an administrator. All other faults are failures of machines or networks. */
export type MembershipFault = Join | Leave | Replace | Configure | Revive;

export type FaultKind = Fault['kind'];

/** A fault without its start time and duration. */
type EffectOf<Some extends Fault> = Some extends Fault ? Omit<Some, 'at' | 'for'> : never;
export type Effect = EffectOf<Fault> | LossRule;

export function effectOf(fault: Fault): Effect {
  const { at, for: duration, ...effect } = { for: 0, ...fault };
  return effect as Effect;
}

/** True for faults that act on a TCP byte stream, which only a proxy can inject. */
export function isStreamEffect(effect: Effect): boolean {
  return 'stream' in effect || 'containing' in effect;
}

/** In ticks; 0 for faults without a duration. */
export function durationOf(fault: Fault): number {
  return 'for' in fault ? fault.for : 0;
}

/** Messages that wrap another message. Faults match the kind of the inner message. */
type Envelope = Extract<PeerMessage, { message: unknown }>;
type Inner = RaftMessage | MembershipMessage | TransactionMessage | PbftMessage;
/** The kinds of messages between nodes, by the names that `dsys drop --kind` uses. */
export type MessageKind = Exclude<PeerMessage, Envelope>['kind'] | Inner['kind'];

/** A record instead of a list, so that the compiler reports a missing kind. */
const known: Readonly<Record<MessageKind, true>> = {
  append: true,
  appended: true,
  heartbeat: true,
  'heartbeat-ack': true,
  'request-vote': true,
  vote: true,
  'timeout-now': true,
  'install-snapshot': true,
  'snapshot-ack': true,
  alive: true,
  ping: true,
  'ping-request': true,
  ack: true,
  nack: true,
  sync: true,
  forward: true,
  forwarded: true,
  'propose-merge': true,
  'propose-watermark': true,
  'announce-start': true,
  'address-book': true,
  'ask-standing': true,
  'not-a-member': true,
  'ask-release': true,
  released: true,
  'report-released': true,
  confirm: true,
  confirmed: true,
  prepare: true,
  voted: true,
  resolve: true,
  resolved: true,
  ask: true,
  'pre-prepare': true,
  commit: true,
  checkpoint: true,
  'view-change': true,
  'new-view': true,
  progress: true,
  'ask-batch': true,
  batch: true,
  relay: true,
  'ask-state': true,
  state: true,
};

export const messageKinds = Object.keys(known) as readonly MessageKind[];
