// A store for every workload, with a switch for each flaw. Without one, node1 executes all requests, and the
// others only forward them. A follower also keeps a copy of the log, which some flaws read.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const { DSYS_INDEX, DSYS_PORT, DSYS_PEERS, DSYS_SETTINGS_FLAW: flaw } = process.env;
const isLeader = DSYS_INDEX === '1';
const leader = `http://${DSYS_PEERS.split(',')[0]}`;
const data = new Map();
const log = [];
/** The latest writes that this follower has acknowledged. */
let forwarded = [];
/** Those that it sends again after a split. */
const repeated = [];
let isCut = false;
let wasCut = false;

const listOf = (key) => data.get(key) ?? [];
const functions = {
  get: (key, otherwise) => data.get(key) ?? otherwise,
  put: (key, value) => void data.set(key, value),
  push: (key, element) => void data.set(key, [...listOf(key), element]),
  take(key) {
    const list = listOf(key);
    data.delete(key);
    return list;
  },
  add: (key, delta) => void data.set(key, (data.get(key) ?? 0) + delta),
  transact: (steps) =>
    steps.map(([f, key, element]) => [
      f,
      key,
      f === 'r' ? listOf(key) : (functions.push(key, element) ?? element),
    ]),
  transfer(key, { from, to, amount }) {
    const balances = { ...data.get(key) };
    if (balances[from] < amount) return;
    balances[from] -= amount;
    balances[to] += amount;
    data.set(key, balances);
  },
};

const isWrite = ([f, steps]) => (f === 'transact' ? steps.some(([g]) => g !== 'r') : f !== 'get');
const execute = ([f, ...args]) => functions[f](...args) ?? null;

async function ask(request, ms) {
  const signal = AbortSignal.timeout(ms);
  return (await fetch(leader, { method: 'POST', body: JSON.stringify(request), signal })).json();
}

function lead(request) {
  if (request[0] === 'log') return log.slice(request[1]);
  if (isWrite(request)) log.push(request);
  return execute(request);
}

/** What the follower answers without the leader; undefined: it has to ask. */
function answerAlone(request) {
  if (flaw === 'never-recovers' && wasCut) throw new Error('out of order');
  if (isWrite(request)) {
    if (flaw !== 'lost-in-split' || !isCut) return undefined;
    // The result of a transaction needs a list for each read.
    return request[0] === 'transact'
      ? request[1].map(([f, key, value]) => [f, key, value ?? listOf(key)])
      : null;
  }
  const isLocal =
    ['lost-on-followers', 'late'].includes(flaw) || (flaw === 'stale' && wasCut && isCut);
  return isLocal ? execute(request) : undefined;
}

async function follow(request) {
  const answer = answerAlone(request);
  if (answer !== undefined) return answer;
  if (isCut) throw new Error('no leader');
  const result = await ask(request, 400);
  if (isWrite(request)) forwarded = [...forwarded.slice(-20), request];
  // Otherwise the copy could lack what this read returns, and an element that vanishes is another flaw.
  else if (flaw === 'stale') copy(log.length, await ask(['log', log.length], 400));
  return result;
}

/** Executes the leader's entries that begin at this index, except those that have arrived meanwhile. */
function copy(first, entries) {
  for (const entry of entries.slice(log.length - first)) {
    log.push(entry);
    // The accounts of a bank arrive, so that a follower does not fail before the first transfer.
    if (flaw !== 'lost-on-followers' || (typeof entry[2] === 'object' && entry[0] === 'put'))
      execute(entry);
  }
}

createServer(async (request, response) => {
  try {
    const body = await json(request);
    response.end(JSON.stringify(isLeader ? lead(body) : await follow(body)));
  } catch (error) {
    response.writeHead(500).end(JSON.stringify(error.message));
  }
}).listen(DSYS_PORT, '127.0.0.1');

for (let hasJoined = false; !isLeader;) {
  await new Promise((resolve) => setTimeout(resolve, flaw === 'late' ? 3000 : 50));
  const first = log.length;
  const entries = await ask(['log', first], 500).catch(() => null);
  if (flaw === 'duplicated' && isCut) repeated.push(...forwarded.splice(0));
  // One at a time, because a register shows an old value only until its next write.
  if (entries !== null && repeated.length > 0) await ask(repeated.shift(), 400).catch(() => null);
  hasJoined ||= entries !== null;
  // It serves again only after its last repeat. Otherwise the run could end before any repeat has an effect.
  isCut = hasJoined && (entries === null || repeated.length > 0);
  wasCut ||= isCut;
  copy(first, entries ?? []);
}
