// The request for one page of a scan.

import type { GroupId, LogIndex } from './ids.ts';

/** The keys with the prefix that lie between `after` and `before`. */
export interface ScanBounds {
  readonly prefix: string;
  readonly after: string | null;
  readonly before?: string;
}

export interface ScanRange extends ScanBounds {
  /** At least 1. */
  readonly limit: number;
  /** The page begins with the highest key. */
  readonly reverse?: boolean;
  /** Asks only for the number of keys, whatever the limit is. */
  readonly counts?: boolean;
  /** Reads the keys as they were at this index, if the replica still has the later changes. */
  readonly asOf?: LogIndex;
  /** The client can read `packed`. */
  readonly packs?: boolean;
}

export interface ScanOperation extends ScanRange {
  readonly kind: 'scan';
  readonly group: GroupId;
  /** Reads the keys as they were when they were pinned. */
  readonly pin?: PinRef;
  /** Asks for the same page of these partitions too, if the node leads them (`Others`). */
  readonly others?: readonly GroupId[];
}

export interface PinRef {
  readonly name: string;
  readonly index: LogIndex;
}
