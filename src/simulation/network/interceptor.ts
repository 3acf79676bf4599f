// Takes the HTTP requests of a process off its sockets, so that dsys can send each one when and as often as
// it wants, and choose the response that the process gets. It works on bytes, and so with every client.

import type { Piece } from '../../foundation/faults/proxy/stream.ts';
import {
  httpHeadIn,
  httpRequestIn,
  type RequestHead,
  withConnectionClose,
  withoutInterimResponses,
} from '../../verification/protocols/http.ts';
import { HttpReader } from '../../verification/protocols/http-reader.ts';
import type { LazyLocation } from '../../verification/protocols/message.ts';
import { beginsHello, decodeHello } from '../../verification/protocols/tls.ts';
import type { SendableRequest } from '../../verification/requests/runs/attempts.ts';
import type { HttpMessage, Reply } from '../../verification/requests/runs/http-message.ts';
import { limits } from '../../verification/requests/tuning.ts';
import { outside } from '../guest/guest.ts';
import { outermostOriginHere } from '../guest/origins.ts';
import type { Address } from './address.ts';
import { ConnectionEnd } from './connection-end.ts';
import type { ProcessSockets } from './process-sockets.ts';

type RawReply = Reply | Pick<HttpMessage, 'bytes'>;

export interface InterceptedRequest extends SendableRequest {
  readonly origin: LazyLocation | null;
  withBytes(bytes: Buffer): InterceptedRequest;
  /** Gives the client its response. Without one, its connection is reset. */
  respond(reply: RawReply): void;
}

interface InterceptorOptions {
  isWanted(head: RequestHead, host: string): boolean;
  onRequest(request: InterceptedRequest): void;
}

interface Delivery {
  readonly to: Address;
  readonly method: string;
  /** The client's part of the TLS handshake, if it has made one. */
  readonly hello: Buffer | undefined;
  readonly bytes: Buffer;
}

const nothing = (): void => undefined;

export function interceptRequests(
  sockets: ProcessSockets,
  { isWanted, onRequest }: InterceptorOptions,
): void {
  const hellos = new WeakMap<ConnectionEnd, Buffer>();
  const substitutes = new WeakSet<ConnectionEnd>();
  sockets.divert = (end, bytes) => {
    if (beginsHello(bytes)) hellos.set(end, bytes);
    const head = substitutes.has(end) ? null : httpHeadIn(bytes);
    const to = end.link.remote;
    const host = sockets.network.hostAt(to, sockets.host)?.name ?? '';
    if (head === null || head.isUpgrade || !isWanted(head, host)) return end;
    const origin = outermostOriginHere();
    const reader = createReader(sockets);
    const toRequest = (
      message: HttpMessage,
      { method, target }: RequestHead,
    ): InterceptedRequest => {
      const delivery = { to, method, hello: hellos.get(end), bytes: message.bytes };
      return {
        ...message,
        method,
        target,
        text: String(httpRequestIn(message.bytes)?.text),
        origin,
        send: (timeoutMs, onWrite = nothing) => deliver(sockets, delivery, timeoutMs, onWrite),
        withBytes: (other) =>
          toRequest(
            outside(() => createReader(sockets).push(other)) as HttpMessage,
            httpHeadIn(other) as RequestHead,
          ),
        respond: (reply) => respond(substitute, reply),
      };
    };
    const substitute = createSubstitute(end, (piece) => {
      const message = typeof piece === 'string' ? null : reader.push(piece);
      if (message !== null) onRequest(toRequest(message, head));
    });
    substitutes.add(substitute);
    sockets.close(end, 'close');
    if (head.expectsContinue)
      sockets.guest.after(0, () => substitute.write(Buffer.from('HTTP/1.1 100 Continue\r\n\r\n')));
    return substitute;
  };
}

/** An end that is not connected to the network, so that a crash of the server does not close it. */
function createSubstitute({ link }: ConnectionEnd, onSend: (piece: Piece) => void): ConnectionEnd {
  const end = new ConnectionEnd({
    local: link.local,
    remote: link.remote,
    send: (piece) => outside(() => onSend(piece)),
    beforeWrite: nothing,
    sendLater: nothing,
    onRead: nothing,
    onEndSeen: nothing,
    onKeepAliveSet: nothing,
    onClosed: nothing,
  });
  end.setReading(true);
  return end;
}

/** A substitute serves one request, so the client must not keep its connection. */
function respond(end: ConnectionEnd, reply: RawReply): void {
  if (typeof reply === 'string') {
    end.reset();
    return;
  }
  for (const part of withConnectionClose(withoutInterimResponses(reply.bytes))) end.write(part);
  end.end();
}

function createReader(sockets: ProcessSockets, method?: string): HttpReader {
  const reader = outside(() => new HttpReader(method));
  sockets.cleanUps.set(reader, () => reader.close());
  return reader;
}

async function deliver(
  sockets: ProcessSockets,
  delivery: Delivery,
  timeoutMs: number,
  onWrite: () => void,
): Promise<Reply> {
  const { scheduler } = sockets.guest;
  const end = await new Promise<ConnectionEnd | string>((resolve) =>
    sockets.connect(delivery.to, {}, resolve),
  );
  if (typeof end === 'string') return 'broken';
  onWrite();
  let cancel = nothing;
  const reply = await new Promise<Reply>((resolve) => {
    cancel = scheduler.after(timeoutMs, () => resolve('timeout'));
    const proceed = createExchange(end, delivery, createReader(sockets, delivery.method));
    end.onChange = () =>
      scheduler.after(0, () => {
        const result = end.isClosed ? null : proceed();
        if (result !== null) resolve(result);
      });
    end.onChange();
  });
  cancel();
  sockets.close(end, 'close');
  return reply;
}

/** Returns a function that sends and reads as much as it can, and returns the reply once there is one. */
function createExchange(
  end: ConnectionEnd,
  { hello, bytes }: Delivery,
  reader: HttpReader,
): () => Reply | null {
  const writes = hello === undefined ? [bytes] : [hello, bytes];
  for (const write of writes) end.link.beforeWrite(write);
  let unsent: Buffer | string = Buffer.concat(writes);
  let awaitsHello = hello !== undefined;
  return () => {
    if (typeof unsent !== 'string') unsent = end.send(unsent);
    for (let read = end.read(); read !== null; read = end.read()) {
      if (typeof read === 'string') {
        end.link.onEndSeen(read);
        return reader.push(null) ?? 'broken';
      }
      const greeting = awaitsHello ? decodeHello(read) : 'invalid';
      awaitsHello = false;
      const response = reader.push(typeof greeting === 'string' ? read : greeting.rest);
      if (response !== null) return response;
      if (end.arrivedBytes > limits.messageMiBMax << 20) return 'timeout';
    }
    return null;
  };
}
