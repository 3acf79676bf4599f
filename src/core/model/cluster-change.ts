// The changes of a cluster. A client asks for one (operation.ts), and the control group logs it (command.ts).

import type { DepartureKind, Leaders, Member } from './control-row.ts';
import type { NodeId, StorageId } from './ids.ts';

export interface Joining {
  readonly member: Member;
  /** Members that join in the same change. Either all of them are added, or none. */
  readonly others?: readonly Member[];
}

export interface Leaver {
  readonly node: NodeId;
  /** `leaving` if the member is running and hands its data over, `lost` if its disk is considered lost. */
  readonly how: DepartureKind;
  /**
   * The data directory of the member, so that a late duplicate does not affect a newer member of
   * the same name.
   */
  readonly storageId?: StorageId;
}

export interface Leaving extends Leaver {
  /** Even if fewer than `replicationFactor` members remain. */
  readonly force: boolean;
  /** Members that depart in the same change. Either all of them do, or none. */
  readonly others?: readonly Leaver[];
  /** If true, no other member takes over the replicas, because a node of the same name will join. */
  readonly keepsPlace?: boolean;
}

/** A setting that is null or absent stays as it is. */
export interface NewSettings {
  readonly replicationFactor: number | null;
  readonly deadNodeTimeoutMs: number | null;
  readonly leaders?: Leaders;
}
