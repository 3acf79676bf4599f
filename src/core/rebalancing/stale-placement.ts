// A node whose disk has stalled, or that gets no appends, can stay the leader of an idle partition. Its copy
// of the control group falls behind, so it would never learn that the partition must move. The control
// group's leader therefore tells such a node how far the group is, and the node hands its leaderships over.

import type { Outbox } from '../replicas/durability.ts';
import type { KnownMembers } from '../replicas/known-members.ts';
import type { Replicas } from '../replicas/replica.ts';

/** Longer than a healthy node needs for an entry that the leader has applied, even with slow disks. */
const checkTicks = 150;

interface StalePlacementOptions {
  readonly replicas: Replicas;
  readonly outbox: Outbox;
  readonly addressBook: Pick<KnownMembers, 'news'>;
  readonly onStale: () => void;
}

export class StalePlacement {
  readonly #options: StalePlacementOptions;
  #sinceCheck = 0;
  /** The applied index at the last check, if this node was behind then. */
  #behindAt: number | null = null;

  constructor(options: StalePlacementOptions) {
    this.#options = options;
  }

  tick(ticks: number): void {
    const { replicas, outbox, addressBook, onStale } = this.#options;
    this.#sinceCheck += ticks;
    if (this.#sinceCheck < checkTicks || !replicas.control) return;
    this.#sinceCheck = 0;
    const { raft, appliedIndex } = replicas.control;
    const { news } = addressBook;
    if (appliedIndex === this.#behindAt) onStale();
    this.#behindAt = appliedIndex < news.index ? appliedIndex : null;
    if (!raft.isLeader || this.#behindAt !== null) return;
    for (const { node, active, matchIndex } of raft.progressOf())
      if (active && matchIndex < news.index) outbox.send(node, news);
  }
}
