// Sends the responses of the HTTP API. A caller that stops reading is disconnected, so that its response does
// not stay in memory.

import { once, setMaxListeners } from 'node:events';
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { type DsysError, type ErrorCode, exitCodes } from '../../foundation/errors.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import type { ResponseStream } from '../cli/command.ts';
import { type Outcome, outcomeOf } from './gateway.ts';
import { commonHeaders } from './local-server.ts';

export interface Reply {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: string | Uint8Array;
}

/** The HTTP status for each exit code, and its meaning. */
export const statuses: Readonly<Record<number, readonly [status: number, meaning: string]>> = {
  [exitCodes.done]: [200, 'Done. The body is what the command prints with --json.'],
  [exitCodes.failed]: [422, 'It certainly failed, or a check found a violation.'],
  [exitCodes.unknown]: [504, 'The outcome is unknown: it may still take effect.'],
  [exitCodes.unavailable]: [503, 'The cluster is not available. Nothing was changed.'],
  [exitCodes.notFound]: [404, 'There is no such key, fault or run.'],
  [exitCodes.conflict]: [409, 'It conflicts with the state of the cluster.'],
  [exitCodes.usage]: [400, 'The request is invalid.'],
  [exitCodes.bug]: [500, 'A bug in dsys, or the command was interrupted.'],
};

/** Many callers look only at the status, and take 404 for a key without a value. */
const statusesByCode: Partial<Record<ErrorCode, number>> = {
  'condition-failed': 412,
  'cluster-not-found': 503,
  'node-not-found': 400,
};

/** How long a caller may leave the buffers of its connection full. */
const stalledMsMax = 10_000;
/** A larger body is sent in pieces, so that a slow caller can be told from one that has stopped. */
const pieceBytes = 256 << 10;

export function replyOf(outcome: Outcome, status = statusOf(outcome)): Reply {
  const { exitCode, output } = outcome;
  const headers = { 'content-type': 'application/json', 'dsys-exit-code': exitCode };
  return { status, headers, body: output };
}

function statusOf({ exitCode, output }: Outcome): number {
  const hasOwn = exitCode === exitCodes.failed || exitCode === exitCodes.notFound;
  const { error } = (hasOwn && jsonObjectIn(String(output))) || {};
  const own = isObject(error) ? statusesByCode[error.code as ErrorCode] : undefined;
  return own ?? statuses[exitCode]?.[0] ?? 500;
}

export function refusal(failure: DsysError, status?: number, headers?: OutgoingHttpHeaders): Reply {
  const reply = replyOf(outcomeOf({ json: {}, failure }), status);
  Object.assign(reply.headers, headers);
  return reply;
}

/** Sends the reply. For a large body, it resolves once the client has read most of it. */
export async function send(
  response: ServerResponse,
  { status, headers, body }: Reply,
): Promise<void> {
  const { req: request } = response;
  headers['content-length'] = Buffer.byteLength(body);
  response.writeHead(status, Object.assign(headers, commonHeaders));
  if (request.complete && body.length <= pieceBytes) return void response.end(body);
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  using stream = openStream(response);
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    stream.write(bytes.subarray(at, at + pieceBytes));
    await stream.drained();
  }
  // Many clients read nothing until they have sent everything, and would miss the refusal if the connection
  // were closed now.
  if (request.complete) response.end();
  else request.once('end', () => response.end()).resume();
}

const closings = new WeakMap<Socket, AbortSignal>();

/** Aborts when the connection closes. Its requests share the signal, because creating one is slow. */
export function callerGone(socket: Socket): AbortSignal {
  const known = closings.get(socket);
  if (known !== undefined) return known;
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  if (socket.once('close', () => closing.abort()).destroyed) closing.abort();
  closings.set(socket, closing.signal);
  return closing.signal;
}

export function openStream(response: ServerResponse): ResponseStream & Disposable {
  // A pipelined response gets no event when its connection closes, so listen to the socket.
  const { socket } = response.req;
  const closing = new AbortController();
  const { signal } = closing;
  const abort = () => closing.abort();
  if (socket.setMaxListeners(0).once('close', abort).destroyed) abort();
  const begin: ResponseStream['begin'] = (headers) => {
    if (!response.headersSent)
      response
        .writeHead(200, { ...commonHeaders, ...headers, 'content-type': 'application/x-ndjson' })
        .flushHeaders();
  };
  return {
    signal,
    begin,
    write(data) {
      begin();
      if (!signal.aborted) response.write(data);
    },
    async drained() {
      if (!response.writableNeedDrain) return;
      const timer = setTimeout(() => socket.destroy(), stalledMsMax);
      await once(response, 'drain', { signal }).catch(abort);
      clearTimeout(timer);
    },
    [Symbol.dispose]: () => socket.off('close', abort),
  };
}
