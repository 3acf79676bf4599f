// A node for `dsys test`. It reads one message from each line of stdin, and writes one to each line
// of stdout. Log with console.error, because stdout is only for messages. For timers, use
// setTimeout and setInterval. Your code goes at the end of this file.

import { createInterface } from 'node:readline';

export const node = { id: '', peers: [] };

const handlers = new Map();
const pending = new Map();
// A random start keeps a restarted node from accepting responses to its earlier requests.
let lastMsgId = Math.floor(Math.random() * 1e9);
let published = '';

/** Calls `handler(request)` for every message of this type, unless an rpc waits for it. */
export function on(type, handler) {
  handlers.set(type, handler);
}

/** Sends a message, which may get lost. Returns its msg_id. */
export function send(dest, body) {
  lastMsgId += 1;
  console.log(JSON.stringify({ src: node.id, dest, body: { ...body, msg_id: lastMsgId } }));
  return lastMsgId;
}

export function reply(request, body) {
  send(request.src, { ...body, in_reply_to: request.body.msg_id });
}

/**
 * Sends a request. Resolves with the body of the response, or with null after the timeout. Other
 * handlers and timers run while you wait.
 */
export function rpc(dest, body, timeoutMs = 500) {
  return new Promise((resolve) => {
    const msgId = send(dest, body);
    const finish = (response) => {
      clearTimeout(timer);
      pending.delete(msgId);
      resolve(response);
    };
    const timer = setTimeout(finish, timeoutMs, null);
    pending.set(msgId, finish);
  });
}

/** Shows a few small values in `dsys ui`, such as { role: 'leader', term: 3 }. */
export function publish(state) {
  const line = `dsys.state ${JSON.stringify(state)}`;
  if (line !== published) console.error(line);
  published = line;
}

function receive(message) {
  const { body } = message;
  if (body.type === 'init') {
    node.id = body.node_id;
    node.peers = body.node_ids.filter((id) => id !== node.id);
  }
  if (pending.has(body.in_reply_to)) pending.get(body.in_reply_to)(body);
  else if (handlers.has(body.type)) handlers.get(body.type)(message);
  else if (body.in_reply_to === undefined)
    reply(message, { type: 'error', code: 10, text: `${body.type} is not supported` });
}

createInterface({ input: process.stdin })
  .on('line', (line) => receive(JSON.parse(line)))
  .on('close', () => process.exit());

on('init', (request) => {
  // node.id and node.peers are set. Start your timers here.
  reply(request, { type: 'init_ok' });
});

on('echo', (request) => {
  reply(request, { type: 'echo_ok', echo: request.body.echo });
});

// Next, the workload unique-ids: answer `generate` with { type: 'generate_ok', id }, and never give
// out an id twice. Then broadcast, where nodes talk to each other with send or rpc.
