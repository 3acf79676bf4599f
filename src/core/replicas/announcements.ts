// The announcements that a node repeats until it sees them in the log.

import type { NodeOptions } from '../contract.ts';
import type { AnnounceStart, ProposeWatermark } from '../messages.ts';
import { featureLevelOfThisBuild } from '../model/control-row.ts';
import type { NodeId } from '../model/ids.ts';
import type { Outbox, StateSaver } from './durability.ts';
import type { Replica, Replicas } from './replica.ts';

/** How often an announcement is repeated. */
const announceTicks = 50;
const watermarkTicks = 100;

interface AnnouncementsOptions {
  readonly node: NodeOptions;
  readonly replicas: Replicas;
  readonly outbox: Outbox;
  readonly saver: StateSaver;
}

/**
 * Two things that a node announces until it sees them in the log: its start, to the leader of the control
 * group, and for each partition the index up to which it needs no tombstones, to the partition's leader.
 */
export class Announcements {
  readonly #node: NodeOptions;
  readonly #replicas: Replicas;
  readonly #outbox: Outbox;
  readonly #saver: StateSaver;
  #registered = false;
  #announceIn = announceTicks;
  #watermarkIn = watermarkTicks;

  constructor(options: AnnouncementsOptions) {
    this.#node = options.node;
    this.#replicas = options.replicas;
    this.#outbox = options.outbox;
    this.#saver = options.saver;
  }

  tick(ticks: number): void {
    this.#announceIn -= ticks;
    if (!this.#registered && this.#announceIn <= 0) {
      this.#announceIn = announceTicks;
      const { control } = this.#replicas;
      if (control) this.#announceStart(control);
    }
    this.#watermarkIn -= ticks;
    if (this.#watermarkIn <= 0) {
      this.#watermarkIn = watermarkTicks;
      for (const replica of this.#replicas.all) this.#announceWatermark(replica);
    }
  }

  /** An announcement of a peer, which this node proposes if it leads the group. */
  onMessage(from: NodeId, message: ProposeWatermark | AnnounceStart): void {
    const { control } = this.#replicas;
    if (message.kind === 'announce-start') {
      if (control) proposeStart(control, from, message);
    } else {
      const { incarnation, index } = message;
      const command = { kind: 'watermark', node: from, incarnation, index } as const;
      this.#replicas.get(message.group)?.propose(command);
    }
  }

  #announceStart(control: Replica): void {
    const { self, incarnation, storageId, featureLevel = featureLevelOfThisBuild } = this.#node;
    if (control.machine.kind !== 'control') return;
    this.#registered = control.machine.control.incarnationOf(self) >= incarnation;
    const { leader } = control.raft;
    if (this.#registered || leader === null) return;
    const start = { kind: 'announce-start', incarnation, storageId, featureLevel } as const;
    if (leader === self) proposeStart(control, self, start);
    else this.#outbox.send(leader, start);
  }

  #announceWatermark(replica: Replica): void {
    const { machine, group } = replica;
    if (machine.kind !== 'data') return;
    const { self, incarnation } = this.#node;
    const { partition, journal } = machine;
    const { leader } = replica.raft;
    const oldest = partition.oldestTombstoneNotPassedBy(self);
    if (leader === null || oldest === null) return;
    // Use the synced index instead of the applied one. After a crash the replica may fall back to the synced
    // index, and the announcement must still be true then.
    const index = journal.watermark(replica.syncedIndex);
    if (index < oldest) {
      if (replica.syncedIndex < oldest) this.#saver.requestSync();
      return;
    }
    if (leader === self) replica.propose({ kind: 'watermark', node: self, incarnation, index });
    else this.#outbox.send(leader, { kind: 'propose-watermark', group, incarnation, index });
  }
}

/**
 * Proposes a member's start. The control group then checks that the data directory is the one that it
 * knows.
 */
function proposeStart(control: Replica, node: NodeId, start: AnnounceStart): void {
  const { storageId, incarnation, featureLevel } = start;
  control.proposeOnce({ kind: 'member-started', node, storageId, incarnation, featureLevel });
}
