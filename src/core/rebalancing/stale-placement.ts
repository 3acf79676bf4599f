// A node whose disk has stalled, or that gets no appends, can stay the leader of an idle partition. Its copy
// of the control group falls behind, so it would never learn that the partition must move. The control
// group's voters therefore tell such a node how far the group is, and the node hands its leaderships over.

import type { Outbox } from '../replicas/durability.ts';
import type { KnownMembers } from '../replicas/known-members.ts';
import type { Replicas } from '../replicas/replica.ts';

/** Longer than a healthy node needs for an entry that the leader has applied, even with slow disks. */
const checkTicks = 150;

interface StalePlacementOptions {
  readonly replicas: Replicas;
  readonly outbox: Outbox;
  readonly addressBook: Pick<KnownMembers, 'news' | 'peers'>;
  readonly onStale: () => void;
}

export class StalePlacement {
  readonly #options: StalePlacementOptions;
  #sinceCheck = 0;
  /** The applied index at the last check, if this node was behind then. */
  #behindAt: number | null = null;
  /** The index of the newest known control row, and for how many checks this node has been stuck. */
  #newestIndex = 0;
  #stuckChecks = 0;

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
    const isNew = news.index > this.#newestIndex;
    this.#newestIndex = news.index;
    if (isNew) this.#stuckChecks = 0;
    // The successor may be stuck too and hand the leadership back, so the intervals double.
    if (appliedIndex === this.#behindAt && isPowerOfTwo(++this.#stuckChecks)) onStale();
    this.#behindAt = appliedIndex < news.index ? appliedIndex : null;
    if (this.#behindAt !== null) return;
    // The followers cannot tell who is behind, but they may reach a node that the leader does not.
    if (isNew && raft.role === 'follower')
      for (const node of addressBook.peers) outbox.send(node, news);
    for (const { node, active, matchIndex } of raft.isLeader ? raft.progressOf() : [])
      if (active && matchIndex < news.index) outbox.send(node, news);
  }
}

function isPowerOfTwo(number: number): boolean {
  return (number & (number - 1)) === 0;
}
