// The workloads lin-kv, kafka, txn-rw-register and txn-list-append, on a small Raft (Ongaro and
// Ousterhout 2014, figure 2). Every request goes through the log, and the node that got it from the
// client answers when it applies it.
//
// With the argument split-brain, a node takes two votes or copies for a majority.
// With stale-cache, it answers reads from its own state.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { execute } from './state-machine.mjs';

const [mistake] = process.argv.slice(2);
const self = process.env.DSYS_NODE;
const file = `${process.env.DSYS_DIR}/raft.jsonl`;

const log = [{ term: 0 }];
let term = 0;
let votedFor = null;
let peers = [];
let leader = null;
let votes = new Set();
let applied = 0;
let electAt = Infinity;
/** On a leader, for each peer: the next entry to send, and the last one that it has confirmed. */
let progress = new Map();
/** A request that the network has doubled can be in the log twice. */
const executed = new Set();

function change({ vote, at, entries }) {
  if (vote) [term, votedFor] = vote;
  else log.splice(at, log.length, ...entries);
}

/** The file is not synced: a killed process loses nothing that it has written. */
function store(record) {
  appendFileSync(file, `\n${JSON.stringify(record)};`);
  change(record);
}

function send(dest, body) {
  console.log(JSON.stringify({ src: self, dest, body }));
}

function isMajority(count) {
  return mistake === 'split-brain' ? count >= 2 : 2 * count > peers.length + 1;
}

function postponeElection() {
  electAt = performance.now() + 250 + 250 * Math.random();
}

function campaign() {
  store({ vote: [term + 1, self] });
  [leader, votes] = [null, new Set()];
  postponeElection();
  for (const peer of peers)
    send(peer, { type: 'ask', term, length: log.length, last: log.at(-1).term });
  on.vote(self);
}

function append(request) {
  store({ at: log.length, entries: [{ term, request }] });
  replicate();
  commit();
}

function replicate() {
  for (const [peer, known] of progress) {
    const at = known.next;
    const entries = log.slice(at, at + 100);
    known.next += entries.length;
    send(peer, { type: 'append', term, at, before: log[at - 1].term, entries, commit: applied });
  }
}

/** Only entries of its own term are committed by counting (section 5.4.2). */
function commit() {
  const copies = (at) => 1 + [...progress.values()].filter(({ match }) => match >= at).length;
  const last = log.findLastIndex((entry, at) => entry.term === term && isMajority(copies(at)));
  if (last <= applied) return;
  applyUntil(last);
  replicate();
}

function applyUntil(last) {
  while (applied < last) {
    const { request } = log[++applied];
    if (!request || executed.has(`${request.src} ${request.body.msg_id}`)) continue;
    executed.add(`${request.src} ${request.body.msg_id}`);
    const answer = execute(request.body);
    if (request.dest === self) reply(request, answer);
  }
}

function reply({ src, body }, answer) {
  send(src, { type: `${body.type}_ok`, ...answer, in_reply_to: body.msg_id });
}

/** The messages between nodes, in the current term. */
const on = {
  ask(from, { length, last }) {
    const isBehind = (last - log.at(-1).term || length - log.length) < 0;
    if (isBehind || (votedFor ?? from) !== from) return;
    store({ vote: [term, from] });
    postponeElection();
    send(from, { type: 'vote', term });
  },
  vote(from) {
    // Without its own vote, it has restarted since it asked.
    if (leader !== null || !votes.add(from).has(self) || !isMajority(votes.size)) return;
    leader = self;
    progress = new Map(peers.map((peer) => [peer, { next: log.length, match: 0 }]));
    append(null);
  },
  append(from, { at, before, entries, commit }) {
    leader = from;
    postponeElection();
    if (log[at - 1]?.term !== before)
      return send(from, { type: 'behind', term, next: applied + 1 });
    const same = entries.findIndex((entry, offset) => log[at + offset]?.term !== entry.term);
    if (same >= 0) store({ at: at + same, entries: entries.slice(same) });
    const match = at + entries.length - 1;
    applyUntil(Math.min(commit, match));
    if (match > commit) send(from, { type: 'stored', term, match });
  },
  stored(from, { match }) {
    if (leader !== self) return;
    progress.get(from).match = Math.max(progress.get(from).match, match);
    commit();
  },
  behind(from, { next }) {
    if (leader === self) progress.get(from).next = Math.min(next, log.length);
  },
  forward(_from, { request }) {
    if (leader === self) append(request);
  },
};

function onPeer(from, body) {
  if (body.term > term) {
    store({ vote: [body.term, null] });
    leader = null;
  }
  if (body.term === term) on[body.type](from, body);
}

function onClient(request) {
  const { body } = request;
  if (body.type === 'init') {
    peers = body.node_ids.filter((id) => id !== self);
    postponeElection();
    reply(request, {});
  } else if (body.type === 'read' && mistake === 'stale-cache') reply(request, execute(body));
  else if (leader === self) append(request);
  else if (leader !== null) send(leader, { type: 'forward', term, request });
  else reply(request, { type: 'error', code: 11, text: 'no leader is known' });
}

// A record without its semicolon was cut off by a kill.
for (const line of existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [])
  if (line.endsWith(';')) change(JSON.parse(line.slice(0, -1)));

setInterval(() => leader === self && replicate(), 50).unref();
setInterval(() => leader !== self && performance.now() > electAt && campaign(), 10).unref();

for await (const line of createInterface({ input: process.stdin })) {
  const message = JSON.parse(line);
  if (peers.includes(message.src)) onPeer(message.src, message.body);
  else onClient(message);
}
