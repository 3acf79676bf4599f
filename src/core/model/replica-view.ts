// What one replica holds of one key: its value, its unmerged writes, and the end of its log. Nodes report
// values as bytes; the library, `dsys get --replicas` and the page have them as text.

/** A value, or its beginning. */
export interface Excerpt {
  /** null: there is no value. */
  readonly value: Uint8Array | null;
  /** The size of the whole value. */
  readonly bytes: number;
}

export interface TextValue {
  /** null: there is no value. */
  readonly value: string | null;
  /** The size of the whole value. */
  readonly bytes: number;
  /** Set if the value is not UTF-8. */
  readonly encoding?: 'base64';
  /** Set if `value` is only the beginning. */
  readonly truncated?: true;
}

/** What one replica holds of a key. */
export type ReplicaState = ReplicaView<TextValue>;

/** `Value`: the fields that describe a value, which are those of Excerpt or TextValue. */
export type ReplicaView<Value> = Value & {
  /** The partition of the key. */
  readonly partition: number;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner';
  readonly term: number;
  /**
   * The version of the value that a read at `one` returns. Index 0 means an unmerged write. null if the
   * replica has neither a value nor a tombstone.
   */
  readonly version: { readonly index: number; readonly term: number } | null;
  /** Other values, which were written concurrently. */
  readonly siblings: readonly Value[];
  /** The latest writes at consistency `one` that this node has accepted and the log has not merged. */
  readonly unmerged: readonly Write<Value>[];
  readonly unmergedCount: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /** The last entries of the partition's log, for any key. null: PBFT and etcd do not show a log. */
  readonly log: readonly LoggedEntry<Value>[] | null;
  /** The voters of the partition, including those that are down. Absent if the node does not report them. */
  readonly voters?: readonly string[];
};

export type Write<Value> = Value & {
  /** `put`, `delete` or `increment`; in a log also `refused`, `merge`, `noop`, `configuration` and others. */
  readonly what: string;
  /** What an increment adds. */
  readonly delta: number | null;
};

export type LoggedEntry<Value> = Write<Value> & {
  readonly index: number;
  readonly term: number;
  /**
   * The key that the entry writes. For a transaction, it is the requested key if present, or else the first
   * one.
   */
  readonly key: string | null;
};

/** A write whose entry is committed, but changed nothing, for example because its condition failed. */
export const refusedWrite = 'refused';

/** Values in a view are truncated to this size, except the current value, whose limit the caller chooses. */
export const excerptBytes = 64;
/** The maximum number of log entries, unmerged writes and siblings that a view lists. */
export const listedMax = 8;
