// The tombstones of a partition, which mark deleted keys. A tombstone is kept so that an older write with
// consistency `one` that is merged late cannot bring the key back. It can be purged once every node that may
// still hold such a write (see `Owners`) has announced that it has none from before the delete.

import {
  type ItemRow,
  type MachineRow,
  RowTable,
  type TombstonesRow,
} from '../model/applied-state.ts';
import type { WatermarkCommand } from '../model/command.ts';
import { compareIds, type LogIndex, logIndex, type NodeId, type Version } from '../model/ids.ts';
import { lowerBound, precedes } from '../model/key-intervals.ts';
import { limits } from '../model/limits.ts';

export class Tombstones {
  /** Those of range deletes. A row for each key would double the time of such a delete. */
  readonly shared = new RowTable<TombstonesRow>(({ version }) => `${version.index}`);
  /** Those that are item rows. */
  readonly #indexByKey = new Map<string, LogIndex>();

  get mayShare(): boolean {
    return this.shared.count < limits.tombstonesRowsMax;
  }

  /** The key's latest shared tombstone, as the item row that a single delete would have left. */
  findShared(key: string): ItemRow | null {
    if (this.shared.count === 0) return null;
    let latest: Version | null = null;
    for (const { keys, version } of this.shared.rows()) {
      const isCandidate = version.index > (latest?.index ?? 0) && !precedes(keys.at(-1) ?? '', key);
      if (isCandidate && keys[lowerBound(keys, key)] === key) latest = version;
    }
    return latest && { kind: 'item', key, value: null, version: latest, dot: null };
  }

  /** The log index of the oldest tombstone after the index `passed`, or null if there is none. */
  oldestAfter(passed: LogIndex): LogIndex | null {
    let oldest: LogIndex | null = null;
    const shared = Array.from(this.shared.rows(), ({ version }) => version.index);
    for (const indexes of [shared, this.#indexByKey.values()])
      for (const index of indexes)
        if (index > passed && (oldest === null || index < oldest)) oldest = index;
    return oldest;
  }

  /** Updates the list of tombstones after a key's row has changed from `before` to `after`. */
  note({ before, after }: { readonly before: ItemRow | null; readonly after: ItemRow }): void {
    if (after.value === null) this.#indexByKey.set(after.key, after.version.index);
    else if (before?.value === null) this.#indexByKey.delete(after.key);
  }

  /** Removes those whose log index is at most `passed`. The caller removes the item rows of `keys`. */
  takePassed(passed: LogIndex): Purged {
    const purged = { keys: [] as string[], count: 0, lastIndex: 0 };
    for (const [key, index] of this.#indexByKey) {
      if (index > passed) continue;
      this.#indexByKey.delete(key);
      purged.count = purged.keys.push(key);
      purged.lastIndex = Math.max(purged.lastIndex, index);
    }
    for (const { keys, version } of this.shared.rows()) {
      if (version.index > passed) continue;
      this.shared.delete(`${version.index}`);
      purged.count += keys.length;
      purged.lastIndex = Math.max(purged.lastIndex, version.index);
    }
    return purged;
  }

  /** Replaces those that are item rows by the tombstones among the items. */
  restore(items: readonly ItemRow[]): void {
    this.#indexByKey.clear();
    for (const after of items) this.note({ before: null, after });
  }
}

interface Purged {
  readonly keys: readonly string[];
  /** Includes the shared tombstones. */
  readonly count: number;
  readonly lastIndex: number;
}

type Watermark = MachineRow['watermarks'][number];
type OwnerMarks = Pick<MachineRow, 'watermarks' | 'departed'>;

/**
 * The nodes that may still have tentative writes of this partition: its replicas, and departed nodes
 * that were replicas. Each announces a watermark in the log, the index up to which its tentative writes
 * are merged. Tombstones can be purged once all have passed them.
 *
 *                joins the configuration            leaves it
 *      none ───────────────────────────► replica ────────────► departed ──► none
 *                                           ▲                     │   owner-released
 *                                           └─────────────────────┘
 *                                            joins again, and must announce a new watermark
 */
export class Owners {
  /** null until setReplicas was called. */
  #replicas: readonly NodeId[] | null = null;
  /** Invariant: contains no replica. */
  readonly #departed = new Set<NodeId>();
  /** Invariant: only of replicas and departed nodes, once the replicas are known. */
  readonly #watermarks = new Map<NodeId, Watermark>();

  /** Sorted. */
  get departed(): readonly NodeId[] {
    return [...this.#departed].sort(compareIds);
  }

  /** The lowest watermark; 0 while one is missing or the replicas are unknown. */
  get passedByAll(): LogIndex {
    const replicas = this.#replicas ?? [];
    if (replicas.length === 0) return logIndex(0);
    const indexes = [...replicas, ...this.#departed].map((node) => this.passedBy(node));
    return logIndex(Math.min(...indexes));
  }

  /** The watermark of the node; 0 when it has none. */
  passedBy(node: NodeId): LogIndex {
    return this.#watermarks.get(node)?.index ?? logIndex(0);
  }

  /**
   * Sets the current replicas. Previous ones that are not in `nodes` count as departed from now on; the
   * first call has no previous ones. Returns true if the stored state has changed.
   */
  setReplicas(nodes: readonly NodeId[]): boolean {
    const before = this.#replicas ?? nodes;
    this.#replicas = [...nodes];
    const left = before.filter((node) => !nodes.includes(node));
    for (const node of left) this.#departed.add(node);
    const back = nodes.filter((node) => this.#departed.delete(node));
    const forgotten = [...back, ...this.#strangers()].filter((node) =>
      this.#watermarks.delete(node),
    );
    return left.length + back.length + forgotten.length > 0;
  }

  /** Returns false when the node had not departed. */
  release(node: NodeId): boolean {
    if (!this.#departed.delete(node)) return false;
    this.#watermarks.delete(node);
    return true;
  }

  /**
   * Stores the watermark that a node has announced, and returns true if it has changed. After a restart, a
   * node may announce a lower watermark than before.
   */
  record({ node, incarnation, index }: WatermarkCommand): boolean {
    const known = this.#watermarks.get(node);
    if (!this.#isOwner(node) || (known && !isNews(known, { incarnation, index }))) return false;
    this.#watermarks.set(node, { node, incarnation, index });
    return true;
  }

  toRows(): OwnerMarks {
    const watermarks = [...this.#watermarks.values()];
    return {
      watermarks: watermarks.sort((a, b) => compareIds(a.node, b.node)),
      departed: this.departed,
    };
  }

  /** The rows do not contain the replicas: setReplicas must be called again. */
  restore({ watermarks, departed }: OwnerMarks): void {
    this.#replicas = null;
    this.#departed.clear();
    for (const node of departed) this.#departed.add(node);
    this.#watermarks.clear();
    for (const watermark of watermarks) this.#watermarks.set(watermark.node, watermark);
  }

  #isOwner(node: NodeId): boolean {
    return this.#departed.has(node) || (this.#replicas?.includes(node) ?? false);
  }

  /** Nodes with a watermark that are neither replicas nor departed. */
  #strangers(): readonly NodeId[] {
    return [...this.#watermarks.keys()].filter((node) => !this.#isOwner(node));
  }
}

function isNews(known: Watermark, said: Pick<Watermark, 'incarnation' | 'index'>): boolean {
  if (said.incarnation !== known.incarnation) return said.incarnation > known.incarnation;
  return said.index > known.index;
}
