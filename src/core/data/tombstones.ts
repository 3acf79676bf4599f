// The tombstones of a partition, which mark deleted keys. A tombstone is kept so that an older write with
// consistency `one` that is merged late cannot bring the key back. It can be purged once every node that may
// still hold such a write (see `Owners`) has announced that it has none from before the delete.

import type { ItemRow, MachineRow } from '../model/applied-state.ts';
import type { WatermarkCommand } from '../model/command.ts';
import { compareIds, type LogIndex, logIndex, type NodeId } from '../model/ids.ts';

export class Tombstones {
  /** All tombstones. Invariant: in log order. */
  readonly #indexByKey = new Map<string, LogIndex>();

  /** The log index of the oldest tombstone after the index `passed`, or null if there is none. */
  oldestAfter(passed: LogIndex): LogIndex | null {
    for (const index of this.#indexByKey.values()) if (index > passed) return index;
    return null;
  }

  /** Updates the list of tombstones after a key's row has changed from `before` to `after`. */
  note({ before, after }: { readonly before: ItemRow | null; readonly after: ItemRow }): void {
    const index = tombstoneIndex(after);
    const known = before === null ? null : tombstoneIndex(before);
    if (index === known) return;
    if (known !== null) this.#indexByKey.delete(after.key);
    if (index !== null) this.#indexByKey.set(after.key, index);
  }

  /** Removes and returns the tombstones whose log index is at most `passed`, in log order. */
  takePassed(passed: LogIndex): { readonly key: string; readonly index: LogIndex }[] {
    const taken: { key: string; index: LogIndex }[] = [];
    for (const [key, index] of this.#indexByKey) {
      if (index > passed) break;
      taken.push({ key, index });
    }
    for (const { key } of taken) this.#indexByKey.delete(key);
    return taken;
  }

  /** Replaces everything by the tombstones among the items. */
  restore(items: readonly ItemRow[]): void {
    this.#indexByKey.clear();
    for (const item of inLogOrder(items.filter(isTombstone))) {
      this.#indexByKey.set(item.key, item.version.index);
    }
  }
}

function isTombstone(item: ItemRow): boolean {
  return item.value === null;
}

function tombstoneIndex(item: ItemRow): LogIndex | null {
  return isTombstone(item) ? item.version.index : null;
}

function inLogOrder(items: ItemRow[]): ItemRow[] {
  return items.sort((a, b) => a.version.index - b.version.index);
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
