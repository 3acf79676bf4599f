// The workload lin-kv on Raft, rule by rule from figure 2 of the paper (Ongaro and Ousterhout 2014).
// With an argument, it makes one of the classic mistakes:
//
//   await-vote     waits for the disk between checking its vote and setting it
//   forget-vote    forgets its vote whenever it hears from a leader
//   longest-log    compares logs by their length alone
//   log-and        refuses a vote only if the other log is both older and shorter
//   old-term       commits an entry of an earlier term by counting its copies (figure 8)
//
// A second argument multiplies its timers: `none 20` is a correct Raft that is 20 times slower.

const fs = require('node:fs');
const path = require('node:path');
const readline = require('node:readline');

const MISTAKE = process.argv[2];
const SLOWNESS = Number(process.argv[3] ?? 1);
const ELECTION_MS = 150 * SLOWNESS;
const HEARTBEAT_MS = 50 * SLOWNESS;
const FILE = path.join(process.env.DSYS_DIR, 'raft.log');

class KeyValueStore {
  values = new Map();

  apply({ type, key, value, from, to }) {
    if (type === 'write') {
      this.values.set(key, value);
      return { type: 'write_ok' };
    }
    if (!this.values.has(key)) return { type: 'error', code: 20, text: 'no such key' };
    if (type === 'read') return { type: 'read_ok', value: this.values.get(key) };
    if (this.values.get(key) !== from) return { type: 'error', code: 22, text: 'another value' };
    this.values.set(key, to);
    return { type: 'cas_ok' };
  }
}

class RaftNode {
  // Persistent state. The first entry is a dummy, so that the log begins at 1.
  currentTerm = 0;
  votedFor = null;
  log = [{ term: 0 }];

  // Volatile state.
  id = null;
  peers = [];
  state = 'follower';
  leaderId = null;
  commitIndex = 0;
  lastApplied = 0;
  store = new KeyValueStore();
  seenRequests = new Set();
  electionTimer = null;
  heartbeatTimer = null;

  // On candidates and leaders.
  votes = new Set();
  nextIndex = {};
  matchIndex = {};

  get lastLogIndex() {
    return this.log.length - 1;
  }

  get lastLogTerm() {
    return this.log[this.lastLogIndex].term;
  }

  get majority() {
    return Math.floor((this.peers.length + 1) / 2) + 1;
  }

  /** Saves the term, the vote, and the log from this index on. */
  persist(index = this.log.length) {
    const record = [this.currentTerm, this.votedFor, index, this.log.slice(index)];
    fs.appendFileSync(FILE, `${JSON.stringify(record)}\n`);
  }

  restore() {
    if (!fs.existsSync(FILE)) return;
    for (const line of fs.readFileSync(FILE, 'utf8').split('\n').slice(0, -1)) {
      const [term, votedFor, index, entries] = JSON.parse(line);
      this.currentTerm = term;
      this.votedFor = votedFor;
      this.log.splice(index, this.log.length, ...entries);
    }
  }

  send(dest, body) {
    process.stdout.write(`${JSON.stringify({ src: this.id, dest, body })}\n`);
  }

  reply(request, body) {
    this.send(request.src, { ...body, in_reply_to: request.body.msg_id });
  }

  onMessage(message) {
    const { src, body } = message;
    if (body.term > this.currentTerm) this.becomeFollower(body.term);
    switch (body.type) {
      case 'init':
        return this.onInit(message);
      case 'request_vote':
        return this.onRequestVote(src, body);
      case 'request_vote_result':
        return this.onVoteResult(src, body);
      case 'append_entries':
        return this.onAppendEntries(src, body);
      case 'append_entries_result':
        return this.onAppendResult(src, body);
      case 'forward':
        return this.state === 'leader' && this.propose(body.request);
      default:
        return this.onClientRequest(message);
    }
  }

  onInit(message) {
    this.id = message.body.node_id;
    this.peers = message.body.node_ids.filter((id) => id !== this.id);
    this.restore();
    this.resetElectionTimer();
    this.reply(message, { type: 'init_ok' });
  }

  // Elections (section 5.2).

  resetElectionTimer() {
    clearTimeout(this.electionTimer);
    const ms = ELECTION_MS + Math.random() * ELECTION_MS;
    this.electionTimer = setTimeout(() => this.becomeCandidate(), ms);
  }

  becomeFollower(term) {
    if (this.state === 'leader') this.resetElectionTimer();
    clearInterval(this.heartbeatTimer);
    this.state = 'follower';
    this.leaderId = null;
    if (MISTAKE === 'forget-vote') this.votedFor = null;
    if (term === this.currentTerm) return;
    this.currentTerm = term;
    this.votedFor = null;
    this.persist();
  }

  becomeCandidate() {
    this.state = 'candidate';
    this.leaderId = null;
    this.currentTerm += 1;
    this.votedFor = this.id;
    this.votes = new Set([this.id]);
    this.persist();
    this.resetElectionTimer();
    const { currentTerm: term, lastLogIndex, lastLogTerm } = this;
    for (const peer of this.peers)
      this.send(peer, { type: 'request_vote', term, lastLogIndex, lastLogTerm });
    if (this.votes.size >= this.majority) this.becomeLeader();
  }

  becomeLeader() {
    console.error(`leader of term ${this.currentTerm}`);
    this.state = 'leader';
    clearTimeout(this.electionTimer);
    for (const peer of this.peers) {
      this.nextIndex[peer] = this.log.length;
      this.matchIndex[peer] = 0;
    }
    this.heartbeatTimer = setInterval(() => this.replicate(), HEARTBEAT_MS);
    this.replicate();
  }

  /** Section 5.4.1. */
  isUpToDate({ lastLogTerm, lastLogIndex }) {
    if (MISTAKE === 'longest-log') return lastLogIndex >= this.lastLogIndex;
    if (MISTAKE === 'log-and')
      return !(lastLogTerm < this.lastLogTerm && lastLogIndex < this.lastLogIndex);
    if (lastLogTerm !== this.lastLogTerm) return lastLogTerm > this.lastLogTerm;
    return lastLogIndex >= this.lastLogIndex;
  }

  async onRequestVote(candidate, request) {
    const term = this.currentTerm;
    const isFree = this.votedFor === null || this.votedFor === candidate;
    const granted = request.term === term && isFree && this.isUpToDate(request);
    if (granted) {
      if (MISTAKE === 'await-vote') await fs.promises.writeFile(`${FILE}.vote`, candidate);
      this.votedFor = candidate;
      this.persist();
      this.resetElectionTimer();
    }
    this.send(candidate, { type: 'request_vote_result', term, granted });
  }

  onVoteResult(voter, { term, granted }) {
    if (this.state !== 'candidate' || term !== this.currentTerm || !granted) return;
    this.votes.add(voter);
    if (this.votes.size >= this.majority) this.becomeLeader();
  }

  // Replication (section 5.3).

  onClientRequest(request) {
    if (this.state === 'leader') this.propose(request);
    else if (this.leaderId !== null) this.send(this.leaderId, { type: 'forward', request });
    else this.reply(request, { type: 'error', code: 11, text: 'no leader' });
  }

  /** The entry goes out with the next heartbeat. */
  propose(request) {
    this.log.push({ term: this.currentTerm, request });
    this.persist(this.lastLogIndex);
    this.advanceCommitIndex();
  }

  replicate() {
    for (const peer of this.peers) this.sendEntries(peer);
  }

  sendEntries(peer) {
    const prevLogIndex = this.nextIndex[peer] - 1;
    this.send(peer, {
      type: 'append_entries',
      term: this.currentTerm,
      prevLogIndex,
      prevLogTerm: this.log[prevLogIndex].term,
      entries: this.log.slice(prevLogIndex + 1, prevLogIndex + 51),
      leaderCommit: this.commitIndex,
    });
  }

  onAppendEntries(leader, { term, prevLogIndex, prevLogTerm, entries, leaderCommit }) {
    const result = { type: 'append_entries_result', term: this.currentTerm };
    const refuse = () => this.send(leader, { ...result, success: false, index: this.commitIndex });
    if (term < this.currentTerm) return refuse();
    this.becomeFollower(term);
    this.leaderId = leader;
    this.resetElectionTimer();
    if (this.log[prevLogIndex]?.term !== prevLogTerm) return refuse();

    const first = prevLogIndex + 1;
    const conflict = entries.findIndex((entry, i) => this.log[first + i]?.term !== entry.term);
    if (conflict !== -1) {
      this.log.splice(first + conflict, this.log.length, ...entries.slice(conflict));
      this.persist(first + conflict);
    }
    const index = prevLogIndex + entries.length;
    this.commitIndex = Math.max(this.commitIndex, Math.min(leaderCommit, index));
    this.applyCommitted();
    return this.send(leader, { ...result, success: true, index });
  }

  onAppendResult(peer, { term, success, index }) {
    if (this.state !== 'leader' || term !== this.currentTerm) return;
    if (success) {
      this.matchIndex[peer] = Math.max(this.matchIndex[peer], index);
      this.nextIndex[peer] = Math.min(this.matchIndex[peer] + 1, this.log.length);
      this.advanceCommitIndex();
    } else if (this.nextIndex[peer] > 1) {
      this.nextIndex[peer] = Math.min(this.nextIndex[peer] - 1, index + 1);
      this.sendEntries(peer);
    }
  }

  /** Section 5.4.2. */
  advanceCommitIndex() {
    for (let index = this.lastLogIndex; index > this.commitIndex; index--) {
      const copies = 1 + this.peers.filter((peer) => this.matchIndex[peer] >= index).length;
      const mayCount = this.log[index].term === this.currentTerm || MISTAKE === 'old-term';
      if (copies >= this.majority && mayCount) this.commitIndex = index;
    }
    this.applyCommitted();
  }

  /** A request that the network has doubled can be in the log twice. */
  applyCommitted() {
    while (this.lastApplied < Math.min(this.commitIndex, this.lastLogIndex)) {
      const { request } = this.log[++this.lastApplied];
      const name = `${request.src} ${request.body.msg_id}`;
      if (this.seenRequests.has(name)) continue;
      this.seenRequests.add(name);
      const answer = this.store.apply(request.body);
      if (this.state === 'leader') this.reply(request, answer);
    }
  }
}

const node = new RaftNode();
readline
  .createInterface({ input: process.stdin })
  .on('line', (line) => node.onMessage(JSON.parse(line)))
  .on('close', () => process.exit());
