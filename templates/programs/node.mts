// A node for `dsys test`. It reads one message from each line of stdin, and writes one to each line
// of stdout. Log with console.error, because stdout is only for messages. For timers, use
// setTimeout and setInterval. Your code goes at the end of this file.

import { createInterface } from 'node:readline';

interface Body {
  type: string;
  [field: string]: unknown;
}

interface Message {
  src: string;
  dest: string;
  body: Body;
}

export const node = { id: '', peers: [] as string[] };

const handlers = new Map<string, (request: Message) => unknown>();
const pending = new Map<unknown, (response: Body) => void>();
// A random start keeps a restarted node from accepting responses to its earlier requests.
let lastMsgId = Math.floor(Math.random() * 1e9);
let published = '';

/** Calls `handler(request)` for every message of this type, unless an rpc waits for it. */
export function on(type: string, handler: (request: Message) => unknown): void {
  handlers.set(type, handler);
}

/** Sends a message, which may get lost. Returns its msg_id. */
export function send(dest: string, body: Body): number {
  lastMsgId += 1;
  console.log(JSON.stringify({ src: node.id, dest, body: { ...body, msg_id: lastMsgId } }));
  return lastMsgId;
}

export function reply(request: Message, body: Body): void {
  send(request.src, { ...body, in_reply_to: request.body.msg_id });
}

/**
 * Sends a request. Resolves with the body of the response, or with null after the timeout. Other
 * handlers and timers run while you wait.
 */
export function rpc(dest: string, body: Body, timeoutMs = 500): Promise<Body | null> {
  return new Promise((resolve) => {
    const msgId = send(dest, body);
    const finish = (response: Body | null) => {
      clearTimeout(timer);
      pending.delete(msgId);
      resolve(response);
    };
    const timer = setTimeout(finish, timeoutMs, null);
    pending.set(msgId, finish);
  });
}

/** Shows a few small values in `dsys ui`, such as { role: 'leader', term: 3 }. */
export function publish(state: Record<string, unknown>): void {
  const line = `dsys.state ${JSON.stringify(state)}`;
  if (line !== published) console.error(line);
  published = line;
}

function receive(message: Message): void {
  const { body } = message;
  if (body.type === 'init') {
    node.id = body.node_id as string;
    node.peers = (body.node_ids as string[]).filter((id) => id !== node.id);
  }
  if (pending.has(body.in_reply_to)) pending.get(body.in_reply_to)?.(body);
  else if (handlers.has(body.type)) handlers.get(body.type)?.(message);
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
