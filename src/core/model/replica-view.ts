// What one replica holds of one key: its value, its unmerged writes, and the end of its log. Nodes report
// values as bytes; `dsys get --replicas` and the page show them as text.

/** `Value`: the fields that hold a value, which are merged into each part that has one. */
export type ReplicaView<Value> = Value & {
  /** The partition of the key. */
  readonly group: number;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner';
  readonly term: number;
  /** The log index of the last applied write of the key; null: there is none. */
  readonly version: number | null;
  readonly commitIndex: number;
};
