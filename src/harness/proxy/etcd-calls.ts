// Drops individual requests or responses of etcd clients. While such a rule is active, their connections
// are routed to this server, which understands gRPC and forwards each call to etcd. Calls that do not match
// are unaffected.

import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect as connectHttp2,
  constants,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { createServer, type Server, type Socket } from 'node:net';
import { pipeline, type Readable } from 'node:stream';
import { DeleteRangeRequest, TxnRequest, TxnResponse } from '../../database/etcd/rpc.ts';
import type { Access, Losses } from '../../foundation/faults/losses.ts';
import { isFromOwner } from '../../foundation/peer-user.ts';
import { connectTo, type Destination, loopback } from './tcp-relay.ts';

const operations: Readonly<Record<string, string>> = {
  '/etcdserverpb.KV/Range': 'get',
  '/etcdserverpb.KV/Put': 'put',
  '/etcdserverpb.KV/DeleteRange': 'del',
  '/etcdserverpb.KV/Txn': 'transaction',
};
/** The length of the gRPC message prefix, which holds a compression flag and the message length. */
const prefixBytes = 5;
/** The largest message. etcd accepts much less, and the client library reads no more. */
const messageBytesMax = 200 << 20;

type Loses = (what: 'request' | 'answer', accesses: readonly Access[]) => boolean;

/** Starts the gRPC server on a free port. `target` is where the etcd server of `node` listens. */
export function serveEtcdCalls(node: string, target: Destination, losses: Losses): Server {
  const loses: Loses = (what, accesses) => losses.loses(what, { node, accesses });
  const grpc = createHttp2Server().on('session', (session) => {
    const etcd = connectHttp2(`http://${loopback}`, { createConnection: () => connectTo(target) });
    etcd.on('error', () => session.destroy()).on('close', () => session.destroy());
    session.on('close', () => etcd.destroy());
    session.on('stream', (call, headers) => {
      call.on('error', () => call.destroy());
      forward(call, headers, etcd, loses).catch((cause) => call.destroy(cause));
    });
  });
  const onGreeting = (socket: Socket, bytes: Buffer): void => {
    socket.pause().unshift(bytes);
    if (bytes.toString('latin1', 0, 3) === 'PRI') grpc.emit('connection', socket);
    // The same port serves HTTP/1, for example /health.
    else pipeline(socket, connectTo(target), socket, () => socket.destroy());
  };
  return createServer({ noDelay: true, pauseOnConnect: true }, async (socket) => {
    socket.on('error', () => socket.destroy());
    if (await isFromOwner(socket))
      socket.once('data', (bytes: Buffer) => onGreeting(socket, bytes)).resume();
    else socket.destroy();
  }).listen(0, loopback);
}

/** Forwards a call to etcd. A lost call stays open until its client gives up. */
async function forward(
  call: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  etcd: ClientHttp2Session,
  loses: Loses,
): Promise<void> {
  const operation = operations[headers[':path'] ?? ''];
  const asked = operation === undefined ? null : { operation, bytes: await messageOf(call) };
  if (asked && loses('request', accessesOf(asked, null))) return;
  const copy = etcd.request(headers, { endStream: false });
  let trailers: IncomingHttpHeaders = {};
  copy.on('error', (cause) => call.destroy(cause));
  copy.on('trailers', (given) => {
    trailers = given;
  });
  call.on('close', () => copy.close(constants.NGHTTP2_CANCEL));
  call.on('wantTrailers', () => call.sendTrailers(trailers));
  if (asked) copy.end(asked.bytes);
  else call.pipe(copy);
  const [response] = await once(copy, 'response');
  // An error has its status in the headers, and nothing follows.
  if ('grpc-status' in response) return call.respond(response, { endStream: true });
  const answer = asked && (await messageOf(copy));
  if (asked && trailers['grpc-status'] === '0' && loses('answer', accessesOf(asked, answer)))
    return;
  call.respond(response, { waitForTrailers: true });
  if (answer) call.end(answer);
  else copy.pipe(call);
}

async function messageOf(stream: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes > messageBytesMax) throw new RangeError('the message is too large');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Returns the keys that a call accessed. For a transaction, the response says which branch ran. */
function accessesOf(
  { operation, bytes }: { operation: string; bytes: Buffer },
  answer: Buffer | null,
): Access[] {
  if (bytes[0] !== 0 || answer?.[0] === 1) return [];
  const message = bytes.subarray(prefixBytes);
  // The three simple requests all have the key as their first field.
  if (operation !== 'transaction') return [accessOf(DeleteRangeRequest.decode(message), operation)];
  const { success, failure } = TxnRequest.decode(message);
  const hasFailed = answer !== null && !TxnResponse.decode(answer.subarray(prefixBytes)).succeeded;
  return (hasFailed ? failure : success).flatMap(({ request }) => {
    if (request === undefined || request.$case === 'requestRange') return [];
    return accessOf(request.value, operation, request.$case === 'requestPut' ? 'put' : 'del');
  });
}

function accessOf({ key }: { key: Buffer }, ...names: string[]): Access {
  return { operations: names, key: key.toString('latin1') };
}
