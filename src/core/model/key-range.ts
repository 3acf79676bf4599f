// A range of keys, and the request and the result of deleting it.

import type { GroupId, LogIndex, Version } from './ids.ts';

/** The keys with the prefix, from `from` on, and below `before` unless that is null. */
export interface KeyRange {
  readonly prefix: string;
  readonly from: string;
  readonly before: string | null;
}

/** Deletes the first keys of a range in one partition. The result says where to continue. */
export interface RangeDelete extends KeyRange {
  readonly kind: 'delete-range';
  readonly group: GroupId;
  /** The maximum number of keys. */
  readonly limit: number;
  /** Deletes only the keys that belong to this lease. */
  readonly lease?: LogIndex;
}

export interface DeletedRange {
  readonly kind: 'deleted';
  readonly version: Version;
  /** The number of keys that had a value. */
  readonly count: number;
  /** Pass as `from` to delete the next keys; null at the end. */
  readonly next: string | null;
}
