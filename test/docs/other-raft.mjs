// A correct Raft whose design differs from that of the course wherever it can: one tick instead of timers,
// one-way messages instead of rpc, pre-vote, a leader that resigns without a majority, reads through the log,
// followers that forward all requests, and one file that is replaced as a whole. It runs beside the starter.

import fs from 'node:fs';
import { node, on, publish, reply, send } from './node.mjs';

const tickMs = 25;
const heartbeatTicks = 3;
const electionTicks = 16;
const batchSize = 64;
const path = `${process.env.DSYS_DIR}/state.json`;

const saved = fs.existsSync(path)
  ? JSON.parse(fs.readFileSync(path, 'utf8'))
  : { term: 0, vote: null, log: [] };
const data = {};
let role = 'follower';
let leader = null;
let applied = 0;
let ids = 0;
let ticks = 0;
let timeoutTicks = 0;
let supporters = new Set();
let progress = new Map();
let outbox = [];
let isDirty = false;

const termAt = (index) => saved.log[index - 1]?.term ?? 0;
const isMajority = (count) => 2 * count > node.peers.length + 1;
const post = (dest, type, fields) => outbox.push([dest, { type, term: saved.term, ...fields }]);

/** Nothing leaves the node before its state is on disk. */
function flush() {
  if (isDirty) {
    const file = fs.openSync(`${path}.new`, 'w');
    fs.writeFileSync(file, JSON.stringify(saved));
    fs.fsyncSync(file);
    fs.closeSync(file);
    fs.renameSync(`${path}.new`, path);
    const directory = fs.openSync(process.env.DSYS_DIR, 'r');
    fs.fsyncSync(directory);
    fs.closeSync(directory);
  }
  isDirty = false;
  publish({ role, term: saved.term, commit: applied, data });
  for (const [dest, body] of outbox) send(dest, body);
  outbox = [];
}

function become(newRole, newLeader = null) {
  [role, leader, ticks] = [newRole, newLeader, 0];
  timeoutTicks = electionTicks * (1 + Math.random());
}

function enterTerm(term, vote) {
  Object.assign(saved, { term, vote });
  isDirty = true;
}

function tick() {
  ticks += 1;
  if (role !== 'leader' && ticks >= timeoutTicks) campaign('pre-candidate');
  if (role === 'leader') {
    for (const [peer, each] of progress) {
      each.silentTicks += 1;
      if (ticks % heartbeatTicks === 0 || each.next <= saved.log.length) replicate(peer);
    }
    advance();
    const active = [...progress.values()].filter((each) => each.silentTicks < 3 * electionTicks);
    if (!isMajority(active.length + 1)) become('follower');
  }
  flush();
}

function campaign(newRole) {
  become(newRole);
  if (role === 'candidate') enterTerm(saved.term + 1, node.id);
  supporters = new Set();
  const last = saved.log.length;
  for (const peer of node.peers) post(peer, 'ask', { role, last, lastTerm: termAt(last) });
  countSupporter(node.id);
}

function countSupporter(supporter) {
  if (!isMajority(supporters.add(supporter).size)) return;
  if (role === 'pre-candidate') return campaign('candidate');
  become('leader', node.id);
  ids = 0;
  const next = saved.log.length + 1;
  progress = new Map(node.peers.map((peer) => [peer, { next, match: 0, silentTicks: 0 }]));
  append(null);
}

function append(request) {
  saved.log.push({ term: saved.term, request });
  isDirty = true;
  if (node.peers.length === 0) advance();
}

/** It does not wait for an acknowledgment before it sends the next batch. */
function replicate(peer) {
  const previous = progress.get(peer).next - 1;
  const entries = saved.log.slice(previous, previous + batchSize);
  progress.get(peer).next += entries.length;
  post(peer, 'entries', { previous, previousTerm: termAt(previous), entries, commit: applied });
}

function advance() {
  for (let index = saved.log.length; index > applied && termAt(index) === saved.term; index--)
    if (isMajority(1 + [...progress.values()].filter(({ match }) => match >= index).length))
      applyUpTo(index);
}

function applyUpTo(index) {
  while (applied < index) {
    const { term, request } = saved.log[applied++];
    if (request === null) continue;
    const response = { ...execute(request.body), in_reply_to: request.body.msg_id };
    if (role === 'leader' && term === saved.term) outbox.push([request.src, response]);
  }
}

function execute({ type, key, value, from, to }) {
  if (type !== 'write' && !(key in data)) return { type: 'error', code: 20 };
  if (type === 'read') return { type: 'read_ok', value: data[key] };
  if (type === 'cas' && data[key] !== from) return { type: 'error', code: 22 };
  data[key] = type === 'cas' ? to : value;
  return { type: `${type}_ok` };
}

const peerHandlers = {
  ask(src, body) {
    const last = saved.log.length;
    if ((body.lastTerm - termAt(last) || body.last - last) < 0) return;
    if (body.role === 'candidate') {
      if ((saved.vote ?? src) !== src) return;
      enterTerm(saved.term, src);
      become('follower');
    } else if (role === 'leader' || (leader !== null && ticks < electionTicks)) return;
    post(src, 'support', { role: body.role });
  },
  support(src, body) {
    if (body.role === role) countSupporter(src);
  },
  entries(src, { previous, previousTerm, entries, commit }) {
    become('follower', src);
    if (previous > saved.log.length || termAt(previous) !== previousTerm) {
      let retry = Math.min(previous, saved.log.length + 1);
      while (retry > applied + 1 && termAt(retry - 1) === termAt(retry)) retry -= 1;
      return post(src, 'stored', { retry });
    }
    for (const [offset, entry] of entries.entries()) {
      if (termAt(previous + offset + 1) === entry.term) continue;
      saved.log.splice(previous + offset, Infinity, entry);
      isDirty = true;
    }
    applyUpTo(Math.min(commit, previous + entries.length));
    post(src, 'stored', { match: previous + entries.length });
  },
  stored(src, { retry, match = 0 }) {
    if (role !== 'leader') return;
    const each = progress.get(src);
    each.silentTicks = 0;
    each.match = Math.max(each.match, match);
    each.next = Math.max(each.match + 1, retry ?? each.next);
    advance();
  },
  outdated() {},
};

for (const [type, handler] of Object.entries(peerHandlers))
  on(type, ({ src, body }) => {
    if (body.term > saved.term) {
      enterTerm(body.term, null);
      if (role === 'follower') leader = null;
      else become('follower');
    }
    if (body.term === saved.term) handler(src, body);
    else if (type !== 'outdated') post(src, 'outdated');
  });

function serve(request, mayForward) {
  if (role === 'leader' && request.body.type === 'generate')
    reply(request, { type: 'generate_ok', id: `term ${saved.term} #${++ids}` });
  else if (role === 'leader') append({ src: request.src, body: request.body });
  else if (mayForward && leader !== null) send(leader, { type: 'forward', request });
  else reply(request, { type: 'error', code: 11 });
}

for (const type of ['generate', 'read', 'write', 'cas']) on(type, (each) => serve(each, true));
on('forward', ({ body }) => serve(body.request, false));

on('init', (request) => {
  if (node.peers.length === 0) campaign('candidate');
  else become('follower');
  flush();
  setInterval(tick, tickMs);
  reply(request, { type: 'init_ok' });
});
