// Takes the HTTP requests of the path, so that dsys can send each one when and as often as it wants. It works
// on bytes, and so with every client. What is not HTTP/1, such as a WebSocket, is only passed on.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { host } from '../../cluster/services/placeholders.ts';
import { clearTimeout, setTimeout } from '../../foundation/real-time.ts';
import {
  httpHeadIn,
  httpRequestIn,
  type RequestHead,
  withConnectionClose,
  withoutInterimResponses,
} from '../../verification/protocols/http.ts';
import { HttpReader } from '../../verification/protocols/http-reader.ts';
import type { SendableRequest } from '../../verification/requests/runs/attempts.ts';
import { describeRequest } from '../../verification/requests/runs/http-exchange.ts';
import type { HttpMessage, Reply } from '../../verification/requests/runs/http-message.ts';
import { limits } from '../../verification/requests/tuning.ts';

/** A request whose client waits. Each connection serves only one. */
export interface HeldRequest {
  readonly request: SendableRequest;
  /** Without a response, the connection is closed. */
  respond(reply: Reply): void;
  /** Sends it, and passes on its response as it comes. Resolves when that begins. */
  stream(): Promise<unknown>;
}

export class HttpProxy {
  /** While this is null, requests are only passed on. */
  onRequest: ((held: HeldRequest) => void) | null = null;
  /** The connections whose requests are not seen. */
  readonly relayed = new Set<string>();
  readonly #port: number;
  readonly #signal: AbortSignal;

  constructor(port: number, signal: AbortSignal) {
    this.#port = port;
    this.#signal = signal;
  }

  async accept(client: Socket): Promise<void> {
    const { onRequest } = this;
    const [first] = await once(client, 'data');
    const start = withoutHttp2Offer(first);
    client.pause().unshift(start);
    const head = httpHeadIn(start);
    if (onRequest === null || head === null || head.isUpgrade) {
      const name = head && `the upgraded connection of ${describeRequest(head, '').name}`;
      if (onRequest !== null) this.relayed.add(name ?? 'connections that are not HTTP/1');
      return relay(client, this.#port);
    }
    if (head.expectsContinue) client.write('HTTP/1.1 100 Continue\r\n\r\n');
    const message = await readMessage(client, new HttpReader(), Number.POSITIVE_INFINITY);
    if (typeof message === 'string') return void client.destroy();
    onRequest({
      request: this.#createRequest(message),
      respond(reply) {
        if (typeof reply === 'string') client.destroy();
        else client.end(Buffer.concat(withConnectionClose(withoutInterimResponses(reply.bytes))));
      },
      stream: () => {
        const server = connect({ host, port: this.#port });
        server.write(Buffer.concat(withConnectionClose(message.bytes)));
        client.on('close', () => server.destroy());
        pipeline(server, client, () => undefined);
        return new Promise((resolve) => server.once('data', resolve).once('close', resolve));
      },
    });
  }

  #createRequest(message: HttpMessage): SendableRequest {
    const { method, target } = httpHeadIn(message.bytes) as RequestHead;
    return {
      ...message,
      method,
      target,
      text: String(httpRequestIn(message.bytes)?.text),
      send: (timeoutMs) => this.#send(method, message.bytes, timeoutMs),
      withBytes: (bytes) => this.#createRequest(new HttpReader().push(bytes) as HttpMessage),
    };
  }

  async #send(method: string, bytes: Buffer, timeoutMs: number): Promise<Reply> {
    if (this.#signal.aborted) return 'broken';
    const server = connect({ host, port: this.#port, noDelay: true }).on('error', () => undefined);
    const close = () => server.destroy();
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      close();
    }, timeoutMs);
    this.#signal.addEventListener('abort', close);
    server.write(bytes);
    const reply = await readMessage(server, new HttpReader(method), limits.messageMiBMax << 20);
    this.#signal.removeEventListener('abort', close);
    clearTimeout(timer);
    close();
    return isLate ? 'timeout' : reply;
  }
}

export function relay(client: Socket, port: number): void {
  pipeline(client, connect({ host, port, noDelay: true }), client, () => undefined);
}

/** Some clients, such as that of Java, offer HTTP/2 in each request. A server is free to ignore that. */
function withoutHttp2Offer(bytes: Buffer): Buffer {
  const [head = ''] = bytes.toString('latin1').split('\r\n\r\n', 1);
  if (!/^upgrade: *h2c/im.test(head)) return bytes;
  const plain = head.replaceAll(/\r\n(upgrade|http2-settings|connection):.*/gi, '');
  return Buffer.concat([Buffer.from(plain, 'latin1'), bytes.subarray(head.length)]);
}

function readMessage(socket: Socket, reader: HttpReader, bytesMax: number): Promise<Reply> {
  return new Promise<Reply>((resolve) => {
    socket.on('data', (bytes: Buffer) => {
      const message = reader.push(bytes);
      if (message !== null || socket.bytesRead > bytesMax) resolve(message ?? 'timeout');
    });
    socket.on('end', () => resolve(reader.push(null) ?? 'broken'));
    socket.on('close', () => resolve('broken')).resume();
  }).finally(() => reader.close());
}
