// Stage 2, election: each term has at most one leader, and only a leader serves clients.

import { node, on, publish, reply, rpc } from './node.mjs';
import { OneNode } from './stage1.mjs';

const heartbeatMs = 50;
const electionMs = 200;

export class Election extends OneNode {
  role = 'follower';
  term = 0;
  votedFor = null;
  leader = null;
  electionTimer = null;
  idsInTerm = 0;

  start() {
    super.start();
    on('generate', (request) => this.onGenerate(request));
    this.onPeer('request_vote', (body, src) => this.onRequestVote(body, src));
    this.onPeer('append_entries', (body, src) => this.onAppendEntries(body, src));
    setInterval(() => this.role === 'leader' && this.broadcast(), heartbeatMs);
    this.resetElectionTimer();
    publish(this.state());
  }

  state() {
    return { role: this.role, term: this.term };
  }

  // Clients.

  onRequest(request) {
    if (this.role === 'leader') super.onRequest(request);
    else this.refuse(request);
  }

  /** Two leaders of the same term would give out the same ids. */
  onGenerate(request) {
    if (this.role !== 'leader') return this.refuse(request);
    this.idsInTerm += 1;
    reply(request, { type: 'generate_ok', id: `term ${this.term} #${this.idsInTerm}` });
  }

  refuse(request) {
    reply(request, { type: 'error', code: 11, text: 'not the leader' });
  }

  // Terms. Every message between nodes passes through onPeer or call.

  setTerm(term, votedFor) {
    this.term = term;
    this.votedFor = votedFor;
  }

  observeTerm(term) {
    if (term <= this.term) return;
    if (this.role === 'leader') this.resetElectionTimer();
    this.setTerm(term, null);
    this.become('follower', null);
  }

  /** The handler only gets requests of the current term, and returns the fields of the response. */
  onPeer(type, handler) {
    on(type, (request) => {
      this.observeTerm(request.body.term);
      const isCurrent = request.body.term === this.term;
      const fields = isCurrent ? handler(request.body, request.src) : { ok: false };
      reply(request, { type: `${type}_ok`, term: this.term, ...fields });
    });
  }

  /** Resolves with null if there is no response, or if the term has ended in the meantime. */
  async call(peer, body) {
    const { term } = this;
    const response = await rpc(peer, { ...body, term });
    if (response !== null) this.observeTerm(response.term);
    return this.term === term ? response : null;
  }

  /** Resolves with true as soon as a majority agrees, including this node. */
  askMajority(ask) {
    return new Promise((resolve) => {
      let agreed = 0;
      const count = (agrees) => {
        if (agrees) agreed += 1;
        if (2 * agreed > node.peers.length + 1) resolve(true);
      };
      count(true);
      const answers = node.peers.map(async (peer) => count(await ask(peer)));
      void Promise.all(answers).then(() => resolve(false));
    });
  }

  // Elections.

  become(role, leader) {
    this.role = role;
    this.leader = leader;
    publish(this.state());
  }

  resetElectionTimer() {
    clearTimeout(this.electionTimer);
    this.electionTimer = setTimeout(() => this.campaign(), electionMs * (1 + Math.random()));
  }

  async campaign() {
    const term = this.term + 1;
    this.setTerm(term, node.id);
    this.become('candidate', null);
    this.resetElectionTimer();
    const request = this.voteRequest();
    const hasWon = await this.askMajority(async (peer) => (await this.call(peer, request))?.ok);
    if (hasWon && this.term === term) this.becomeLeader();
  }

  voteRequest() {
    return { type: 'request_vote' };
  }

  onRequestVote(body, candidate) {
    if (!this.mayVoteFor(candidate, body)) return { ok: false };
    this.setTerm(this.term, candidate);
    this.resetElectionTimer();
    return { ok: true };
  }

  mayVoteFor(candidate) {
    return this.votedFor === null || this.votedFor === candidate;
  }

  becomeLeader() {
    clearTimeout(this.electionTimer);
    this.idsInTerm = 0;
    this.become('leader', node.id);
    this.broadcast();
  }

  // Heartbeats.

  broadcast() {
    for (const peer of node.peers) void this.sendAppendEntries(peer);
  }

  sendAppendEntries(peer) {
    return this.call(peer, { type: 'append_entries' });
  }

  onAppendEntries(_body, leader) {
    this.become('follower', leader);
    this.resetElectionTimer();
    return { ok: true };
  }
}
