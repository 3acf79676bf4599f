// Stage 4, commit: a majority is enough. Two rules make sure that every later leader has the
// committed entries.

import { Replication } from './stage3.mjs';

export class Commit extends Replication {
  voteRequest() {
    const { lastIndex } = this;
    return { ...super.voteRequest(), lastIndex, lastTerm: this.log[lastIndex].term };
  }

  /** Rule 1: no vote for a candidate whose log is behind. */
  mayVoteFor(candidate, { lastIndex, lastTerm }) {
    const ownTerm = this.log[this.lastIndex].term;
    const isBehind = lastTerm < ownTerm || (lastTerm === ownTerm && lastIndex < this.lastIndex);
    return !isBehind && super.mayVoteFor(candidate);
  }

  /** Rule 2: a majority only commits an entry of the current term, and with it all before it. */
  committableIndex() {
    const index = this.majorityIndex();
    return this.log[index].term === this.term ? index : this.commitIndex;
  }

  /** The last entry that a majority has. */
  majorityIndex() {
    const descending = [this.lastIndex, ...this.matchIndex.values()].sort((a, b) => b - a);
    return descending[Math.floor(descending.length / 2)];
  }
}
