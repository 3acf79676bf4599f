// Stage 3, replication: the leader appends each request to a log and copies the log to the
// followers. An entry is committed when every node has it.

import { node, publish, reply } from './node.mjs';
import { Election } from './stage2.mjs';

const batchSize = 100;

export class Replication extends Election {
  /** Entry 0 is a placeholder, so that every real entry has one before it. */
  log = [{ term: 0 }];
  commitIndex = 0;
  /** On a leader, for each peer: the next entry to send, and the last one it is known to have. */
  nextIndex = new Map();
  matchIndex = new Map();
  /** Requests without a response yet, by the index and the term of their entry. */
  waiting = new Map();

  get lastIndex() {
    return this.log.length - 1;
  }

  state() {
    const terms = this.log.slice(Math.max(1, this.log.length - 8)).map((entry) => entry.term);
    const log = (this.lastIndex > terms.length ? '… ' : '') + terms.join(' ');
    const data = Object.fromEntries(this.values);
    return { ...super.state(), commit: this.commitIndex, last: this.lastIndex, log, data };
  }

  /** Replaces the log from this index on. */
  writeLog(index, entries) {
    this.log.splice(index, Infinity, ...entries);
    publish(this.state());
  }

  // The leader.

  becomeLeader() {
    this.nextIndex = new Map(node.peers.map((peer) => [peer, this.lastIndex + 1]));
    this.matchIndex = new Map(node.peers.map((peer) => [peer, 0]));
    super.becomeLeader();
  }

  onRequest(request) {
    if (this.role !== 'leader') return this.refuse(request);
    this.waiting.set(`${this.lastIndex + 1}/${this.term}`, request);
    this.propose(request.body);
  }

  propose(command) {
    this.writeLog(this.lastIndex + 1, [{ term: this.term, command }]);
    this.broadcast();
    this.commitUpTo(this.committableIndex());
  }

  /** Resolves with true if the peer has accepted this node as the leader. */
  async sendAppendEntries(peer) {
    const prevIndex = this.nextIndex.get(peer) - 1;
    const entries = this.log.slice(prevIndex + 1, prevIndex + 1 + batchSize);
    const response = await this.call(peer, {
      type: 'append_entries',
      prevIndex,
      prevTerm: this.log[prevIndex].term,
      entries,
      commitIndex: this.commitIndex,
    });
    if (response === null) return false;
    if (response.ok) {
      // Responses can arrive out of order, so matchIndex never goes back.
      this.matchIndex.set(peer, Math.max(this.matchIndex.get(peer), prevIndex + entries.length));
      this.nextIndex.set(peer, this.matchIndex.get(peer) + 1);
      this.commitUpTo(this.committableIndex());
    } else this.nextIndex.set(peer, Math.min(prevIndex, response.commitIndex + 1));
    return true;
  }

  committableIndex() {
    return Math.min(this.lastIndex, ...this.matchIndex.values());
  }

  // Followers.

  onAppendEntries(body, leader) {
    super.onAppendEntries(body, leader);
    const { prevIndex, prevTerm, entries, commitIndex } = body;
    if (!this.hasEntry(prevIndex, prevTerm)) return { ok: false, commitIndex: this.commitIndex };
    // A late message may repeat entries. It must not remove the ones that came after them.
    const firstNew = entries.findIndex(({ term }, i) => !this.hasEntry(prevIndex + 1 + i, term));
    if (firstNew !== -1) this.writeLog(prevIndex + 1 + firstNew, entries.slice(firstNew));
    this.commitUpTo(Math.min(commitIndex, prevIndex + entries.length));
    return { ok: true };
  }

  hasEntry(index, term) {
    return index <= this.lastIndex && this.log[index].term === term;
  }

  // All nodes.

  commitUpTo(index) {
    while (this.commitIndex < index) {
      this.commitIndex += 1;
      const { term, command } = this.log[this.commitIndex];
      const response = command && this.execute(command);
      const key = `${this.commitIndex}/${term}`;
      if (this.waiting.has(key)) reply(this.waiting.get(key), response);
      this.waiting.delete(key);
    }
    publish(this.state());
  }
}
