// The commands in log entries, which the state machines execute. Plain data in memory, on the wire
// and on disk.

import type { Joining, Leaving, NewSettings } from './cluster-change.ts';
import type { GroupId, Incarnation, LogIndex, NodeId, StorageId, Timestamp } from './ids.ts';
import type { RangeDelete } from './key-range.ts';
import type { SessionRef, TentativeWrite, WriteOperation } from './operation.ts';
import {
  type AbortCause,
  type Fence,
  type Part,
  partBytes,
  type TransactionOutcome,
} from './transaction.ts';

/**
 * A client's write with consistency `quorum` or `all`. `hlc` is the leader's time of the proposal.
 */
export interface WriteCommand {
  readonly kind: 'write';
  readonly operation: WriteOperation | RangeDelete;
  readonly session: SessionRef;
  readonly hlc: Timestamp;
  /** Only for writes that have a fence or expire. */
  readonly options?: WriteOptions;
  /**
   * Set for an increment or a write with a context to a key with the policy `siblings`, from the feature
   * level `mergedExpiry` on. The write is refused if it would replace a value that it has not seen.
   */
  readonly keepsUnseen?: boolean;
}

export interface WriteOptions {
  readonly fence: Fence | null;
  /** The physical time of the proposal, from which the TTL is counted. */
  readonly wallMs: number;
}

/** Merges a tentative write (consistency `one`) into the log. */
export interface MergeCommand {
  readonly kind: 'merge';
  readonly write: TentativeWrite;
  /**
   * Set from the feature level `mergedExpiry` on. Without it, the merge removes the key's TTL, as it did on
   * the replicas that have applied this entry with an earlier version.
   */
  readonly keepsTtl?: boolean;
}

/**
 * A replica announces that it has applied the log up to `index`, and that all tentative writes that it
 * accepted before are merged. A tombstone can be purged once all replicas have announced its index or a
 * later one.
 */
export interface WatermarkCommand {
  readonly kind: 'watermark';
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly index: LogIndex;
}

/**
 * Tells a partition to stop keeping tombstones for a former replica. Logged once that node has no unmerged
 * writes left, or its disk is lost.
 */
export interface OwnerReleasedCommand {
  readonly kind: 'owner-released';
  readonly node: NodeId;
}

/**
 * Asks a partition to vote on a transaction. If it votes yes, it locks the keys until `resolve`. `anchor`
 * is the partition that decides the outcome, and `wallMs` the time from which TTLs are counted.
 */
export interface PrepareCommand {
  readonly kind: 'prepare';
  readonly txn: SessionRef;
  readonly anchor: GroupId;
  readonly part: Part;
  readonly wallMs: number;
  readonly hlc: Timestamp;
}

/** Applies a transaction's outcome in a partition that has voted: writes its prepared part, or drops it. */
export interface ResolveCommand {
  readonly kind: 'resolve';
  readonly txn: SessionRef;
  readonly anchor: GroupId;
  readonly outcome: TransactionOutcome;
  readonly hlc: Timestamp;
  /** The timestamp of the commit, which the writes get in place of `hlc`. */
  readonly committedAt?: Timestamp;
}

/**
 * Logged by the partition that decides a transaction, once all others have voted yes. Commits the
 * transaction if this partition's own part is still valid.
 */
export interface CommitCommand {
  readonly kind: 'commit';
  readonly txn: SessionRef;
  readonly part: Part;
  readonly others: readonly GroupId[];
  readonly wallMs: number;
  readonly hlc: Timestamp;
  /** Set from the feature level `keyspace` on: the other partitions get the timestamp of this entry. */
  readonly sharesTime?: boolean;
}

/** Logged by the partition that decides a transaction. Aborts it, unless it has already committed. */
interface AbortCommand {
  readonly kind: 'abort';
  readonly txn: SessionRef;
  readonly why: AbortCause;
  readonly hlc: Timestamp;
}

/** Makes the deciding partition forget these transactions, once all others have carried them out. */
interface ForgetCommand {
  readonly kind: 'forget';
  readonly txns: readonly SessionRef[];
}

/** Records a fencing token, so that the partition refuses earlier holders of the lock from now on. */
interface RaiseCommand {
  readonly kind: 'raise';
  readonly fence: Fence;
}

/** Deletes a value whose TTL has passed or whose lease has ended, unless the key has been written since. */
export interface ExpireCommand {
  readonly kind: 'expire';
  readonly key: string;
  readonly version: LogIndex;
  readonly hlc: Timestamp;
}

/** Control group: a lease, whose id is the index of this entry. */
export interface LeaseBeginCommand {
  readonly kind: 'lease-begin';
  readonly ttlMs: number;
  readonly client: string;
}

/** Control group: asks for a lock. May be repeated. `wallMs`: the physical time. */
export interface LockAskCommand {
  readonly kind: 'lock-ask';
  readonly name: string;
  readonly lease: LogIndex;
  readonly value: string;
  readonly waits: boolean;
  readonly wallMs: number;
}

/** Control group: the client has released its lock or stopped waiting, or was silent for too long. */
export interface LeaseEndCommand {
  readonly kind: 'lease-end';
  readonly lease: LogIndex;
  readonly why: 'released' | 'expired';
  readonly wallMs: number;
}

/** Control group: the lock of an expired lease may be granted again. */
export interface LockOpenCommand {
  readonly kind: 'lock-open';
  readonly name: string;
  /** The token of the expired holder. */
  readonly token: LogIndex;
  readonly wallMs: number;
}

/** Control group: a member has started. Its storage id must be the known one. */
export interface MemberStartedCommand {
  readonly kind: 'member-started';
  readonly node: NodeId;
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
  /** The highest level that the member's version supports (control-row.ts). */
  readonly featureLevel: number;
}

/** Control group: new members, whose nodes may now be started. */
export interface MemberJoinedCommand extends Joining {
  readonly kind: 'member-joined';
}

/** Control group: starts to remove members, which every group then replaces. */
export interface MemberDepartingCommand extends Leaving {
  readonly kind: 'member-departing';
}

/** Control group: the departing member is out of the committed configurations of these groups. */
export interface GroupsReleasedCommand {
  readonly kind: 'groups-released';
  readonly node: NodeId;
  readonly groups: readonly GroupId[];
}

/** Control group: all groups have released the member. */
export interface MemberRemovedCommand {
  readonly kind: 'member-removed';
  readonly node: NodeId;
}

/** Control group: changes the settings. */
export interface SettingsChangedCommand extends NewSettings {
  readonly kind: 'settings-changed';
}

/** Control group: every member supports this level. It never decreases. */
export interface FeatureLevelRaisedCommand {
  readonly kind: 'feature-level-raised';
  readonly level: number;
}

export type TransactionCommand =
  PrepareCommand | ResolveCommand | CommitCommand | AbortCommand | ForgetCommand | RaiseCommand;
export type DataCommand =
  | WriteCommand
  | MergeCommand
  | WatermarkCommand
  | OwnerReleasedCommand
  | TransactionCommand
  | ExpireCommand;
export type LockCommand = LeaseBeginCommand | LockAskCommand | LeaseEndCommand | LockOpenCommand;
export type MembershipCommand =
  | MemberStartedCommand
  | MemberJoinedCommand
  | MemberDepartingCommand
  | GroupsReleasedCommand
  | MemberRemovedCommand
  | SettingsChangedCommand
  | FeatureLevelRaisedCommand;
export type ControlCommand = MembershipCommand | LockCommand;
export type Command = DataCommand | ControlCommand;

/** The estimated size of the numbers, names and framing of any command. */
const overheadBytes = 96;

/** The approximate size of a command on the wire, in bytes. */
export function commandSize(command: Command): number {
  switch (command.kind) {
    case 'write': {
      const { operation } = command;
      if (operation.kind === 'delete-range')
        return overheadBytes + operation.prefix.length + operation.from.length;
      const valueBytes = operation.kind === 'put' ? operation.value.length : 0;
      return overheadBytes + operation.key.length + valueBytes;
    }
    case 'merge':
      return overheadBytes + command.write.key.length + (command.write.value?.length ?? 0);
    case 'prepare':
    case 'commit':
      return overheadBytes + partBytes(command.part);
    case 'forget':
      return overheadBytes * (1 + command.txns.length);
    case 'lock-ask':
      return overheadBytes + command.name.length + command.value.length;
    default:
      return overheadBytes;
  }
}
