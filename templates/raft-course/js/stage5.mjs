// Stage 5, reads: every node serves reads from its own state, without a log entry. It first asks
// the leader how far the log is committed, and waits until it has got that far itself.

import { on, reply, rpc } from './node.mjs';
import { Commit } from './stage4.mjs';

export class Reads extends Commit {
  /** Reads that wait for the commit index to reach their index. */
  reads = [];

  start() {
    super.start();
    on('read', (request) => this.onRead(request));
    on('read_index', async (request) => {
      reply(request, { type: 'read_index_ok', index: await this.readIndex() });
    });
  }

  /** A new leader only knows what is committed once it has committed an entry itself. */
  becomeLeader() {
    super.becomeLeader();
    this.propose(null);
  }

  async onRead(request) {
    const index = this.role === 'leader' ? await this.readIndex() : await this.askForReadIndex();
    if (index === null) return this.refuse(request);
    this.reads.push({ index, request });
    this.serveReads();
  }

  async askForReadIndex() {
    const response = this.leader && (await rpc(this.leader, { type: 'read_index' }));
    return response ? response.index : null;
  }

  /** An index that includes every write that has been acknowledged, or null if it is not known. */
  async readIndex() {
    const index = this.commitIndex;
    if (this.role !== 'leader' || this.log[index].term !== this.term) return null;
    return (await this.confirmLeadership()) ? index : null;
  }

  confirmLeadership() {
    return this.askMajority((peer) => this.sendAppendEntries(peer));
  }

  commitUpTo(index) {
    super.commitUpTo(index);
    this.serveReads();
  }

  serveReads() {
    const ready = this.reads.filter(({ index }) => index <= this.commitIndex);
    this.reads = this.reads.filter(({ index }) => index > this.commitIndex);
    for (const { request } of ready) reply(request, this.execute(request.body));
  }
}
