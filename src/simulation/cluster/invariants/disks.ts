// Tracks what each disk must contain, based on the writes that were reported to its node as durable. This
// model is independent of the simulated files.

import type { Input, Ready } from '../../../core/contract.ts';
import type { HardState, LogStart } from '../../../core/model/configuration.ts';
import {
  type GroupId,
  logIndex,
  type NodeId,
  type StorageId,
  term,
} from '../../../core/model/ids.ts';
import type { TentativeWrite } from '../../../core/model/operation.ts';
import type {
  GroupDrop,
  LogRecord,
  PersistBatch,
  Recovered,
  RecoveredGroup,
} from '../../../core/model/records.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { dotName } from './commits.ts';
import type { Invariant } from './observations.ts';

/** The durable part of one replica's log, hard state and journal. */
export class DurableReplica {
  /** How often the replica was dropped. */
  life = 0;
  hardState: HardState = { term: term(0), votedFor: null };
  start: LogStart = { index: logIndex(0), term: term(0) };
  /** Terms of the entries after `start`. */
  terms: number[] = [];
  /** Writes at `one` that may not be merged yet, by the name of their dot. */
  readonly tentative = new Map<string, TentativeWrite>();

  get last(): number {
    return this.start.index + this.terms.length;
  }

  termAt(index: number): number | undefined {
    return index === this.start.index ? this.start.term : this.terms[index - this.start.index - 1];
  }

  apply(record: LogRecord): void {
    switch (record.kind) {
      case 'hard-state':
        this.hardState = record.hardState;
        return;
      case 'log-start':
        this.start = record.start;
        this.terms = [];
        return;
      case 'entries': {
        const first = record.entries[0]?.index ?? this.last + 1;
        this.terms.length = Math.max(0, Math.min(this.terms.length, first - this.start.index - 1));
        for (const entry of record.entries) this.terms.push(entry.term);
        return;
      }
      case 'tentative':
        this.tentative.set(dotName(record.write.dot), record.write);
        return;
      case 'tentative-done':
        this.tentative.delete(dotName(record.dot));
        return;
      case 'group-dropped':
        this.drop(record);
        return;
      default:
    }
  }

  /** Drops the replica, keeping only its term and vote. */
  drop({ life, hardState }: GroupDrop): void {
    this.life = life;
    this.hardState = hardState;
    this.start = { index: logIndex(0), term: term(0) };
    this.terms = [];
    this.tentative.clear();
  }

  copy(): DurableReplica {
    const copy = new DurableReplica();
    copy.life = this.life;
    copy.hardState = this.hardState;
    copy.start = this.start;
    copy.terms = [...this.terms];
    for (const [name, write] of this.tentative) copy.tentative.set(name, write);
    return copy;
  }
}

interface Disk {
  readonly replicas: DefaultMap<GroupId, DurableReplica>;
  /** Batches that are being written, oldest first. */
  pending: PersistBatch[];
}

/** Called when a record has become durable on the node's disk. */
type OnDurable = (node: NodeId, record: LogRecord) => void;
/** Called when a node starts on a different disk than before. */
type OnOtherDisk = (node: NodeId) => void;

export class Disks implements Invariant {
  readonly #disks = new DefaultMap<StorageId, Disk>(() => {
    return { replicas: new DefaultMap(() => new DurableReplica()), pending: [] };
  });
  /** The disk of the machine that was last started under each name. */
  readonly #inUse = new Map<NodeId, StorageId>();
  readonly #listeners: OnDurable[] = [];
  readonly #otherDiskListeners: OnOtherDisk[] = [];

  disk(storageId: StorageId): Disk {
    return this.#disks.get(storageId);
  }

  /** The replica on the disk that the node runs on. */
  replica(node: NodeId, group: GroupId): DurableReplica {
    const storageId = this.#inUse.get(node);
    if (storageId === undefined) return new DurableReplica();
    return this.disk(storageId).replicas.get(group);
  }

  /** The disk that the node runs on. */
  storageOf(node: NodeId): StorageId | undefined {
    return this.#inUse.get(node);
  }

  onOtherDisk(listener: OnOtherDisk): void {
    this.#otherDiskListeners.push(listener);
  }

  onDurable(listener: OnDurable): void {
    this.#listeners.push(listener);
  }

  /**
   * Replaces the tracked contents of the disk with what the node found on it at startup. RecoveryAfterCrash
   * must run before this, because it compares the tracked contents with the recovered ones.
   */
  onStart({ name, storageId }: MachineView, { groups }: Recovered): void {
    const disk = this.disk(storageId);
    this.#use(name, storageId);
    disk.pending = [];
    disk.replicas.clear();
    for (const found of groups) {
      disk.replicas.set(found.group, recoveredReplica(found));
      this.#notify(name, { kind: 'entries', group: found.group, entries: found.entries });
    }
  }

  onInput({ name, storageId }: MachineView, input: Input): void {
    if (input.kind !== 'persisted') return;
    const disk = this.disk(storageId);
    for (;;) {
      const [batch] = disk.pending;
      if (batch === undefined || batch.number > input.number) return;
      disk.pending.shift();
      for (const record of batch.records) {
        disk.replicas.get(record.group).apply(record);
        this.#notify(name, record);
      }
    }
  }

  onReady({ name, storageId }: MachineView, { persist }: Ready): void {
    if (persist === null) return;
    this.#use(name, storageId);
    this.disk(storageId).pending.push(persist);
  }

  #use(node: NodeId, storageId: StorageId): void {
    const before = this.#inUse.get(node);
    if (before === storageId) return;
    this.#inUse.set(node, storageId);
    if (before === undefined) return;
    for (const listener of this.#otherDiskListeners) listener(node);
  }

  #notify(name: NodeId, record: LogRecord): void {
    for (const listener of this.#listeners) listener(name, record);
  }
}

export function recoveredReplica(found: RecoveredGroup): DurableReplica {
  const replica = new DurableReplica();
  replica.life = found.life;
  replica.hardState = found.hardState;
  replica.start = found.start;
  replica.terms = found.entries.map((entry) => entry.term);
  for (const write of found.tentative) replica.tentative.set(dotName(write.dot), write);
  return replica;
}
