// `fetch` for guests: Node's own, with a dispatcher on top of `http`. The default dispatcher cannot be used,
// because it keeps its connections and one timer for the whole process. This one has the same timeouts and
// errors.

import { once } from 'node:events';
import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import { performance } from 'node:perf_hooks';
import { currentGuest } from '../../runtime/guest.ts';
import { type Call, replace } from '../../runtime/replacement.ts';
import { socketsOf } from '../process-sockets.ts';
import { type DispatchHandler, type Receiver, receiverOf } from './fetch-handler.ts';

interface DispatchOptions {
  readonly origin: string;
  readonly path: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: AsyncIterable<Uint8Array> | null;
}

const connectTimeoutMs = 10_000;
/** For the headers, and between two parts of the body. */
const responseTimeoutMs = 300_000;
const timingsMax = 1_000_000;
const agent = new http.Agent({ keepAlive: true, keepAliveMsecs: 60_000, timeout: 4000 });

export function replaceFetch(): void {
  replace(globalThis, { fetch });
}

function fetch({ guest, real }: Call, input: unknown, init?: object | null): unknown {
  socketsOf(guest, 'fetch');
  // Node.js keeps the timing of each request, and starts a real timer when its buffer for them is full.
  performance.setResourceTimingBufferSize(timingsMax);
  performance.clearResourceTimings();
  // Not a copy, because `init` may be a Request, whose members are getters.
  const get = (target: object, name: string | symbol): unknown =>
    Reflect.get(target, name) ?? (name === 'dispatcher' ? { dispatch } : Reflect.get(target, name));
  return real(input, new Proxy(init ?? {}, { get }));
}

function dispatch(options: DispatchOptions, handler: DispatchHandler): boolean {
  new Exchange(handler).start(options);
  return true;
}

/** One request and its response. */
class Exchange {
  readonly #receiver: Receiver;
  #request: ClientRequest | null = null;
  #response: IncomingMessage | null = null;
  #isOver = false;

  constructor(handler: DispatchHandler) {
    this.#receiver = receiverOf(handler, {
      // The garbage collector aborts a response that nobody has read, at a time that no seed decides.
      abort: (reason) => currentGuest() !== undefined && this.#fail(reason),
      pause: () => this.#response?.pause(),
      resume: () => this.#response?.resume(),
    });
  }

  start({ origin, path, method, headers, body }: DispatchOptions): void {
    this.#receiver.onStart();
    if (this.#isOver) return;
    const { protocol, host, hostname, port } = new URL(origin);
    const request = http.request({
      ...{ agent, method, path, timeout: responseTimeoutMs },
      host: hostname.replace(/^\[(.*)\]$/, '$1'),
      port: port || (protocol === 'https:' ? 443 : 80),
      headers: { host, ...headers },
    });
    this.#request = request;
    request.on('error', (error) => this.#onError(error));
    request.on('response', (response) => this.#onResponse(response));
    request.on('timeout', () => this.#fail(timeoutError(this.#response ? 'Body' : 'Headers')));
    request.on('socket', (socket) => {
      if (!socket.connecting) return;
      const timer = setTimeout(() => this.#fail(timeoutError('Connect')), connectTimeoutMs).unref();
      for (const event of ['connect', 'close']) socket.once(event, () => clearTimeout(timer));
    });
    sendBody(request, body).catch((error) => this.#onError(error));
  }

  #onResponse(response: IncomingMessage): void {
    this.#response = response;
    response.on('error', (error) => this.#onError(error));
    this.#receiver.onHeaders(response);
    response.on('data', (chunk) => this.#isOver || this.#receiver.onData(chunk));
    response.on('end', () => {
      if (this.#isOver) return;
      this.#isOver = true;
      this.#receiver.onEnd();
    });
  }

  /** `http` reports an orderly close as ECONNRESET without a system call. */
  #onError(error: NodeJS.ErrnoException): void {
    const isClosed = error.code === 'ECONNRESET' && error.syscall === undefined;
    const closed = { name: 'SocketError', code: 'UND_ERR_SOCKET' };
    this.#fail(isClosed ? Object.assign(new Error('other side closed'), closed) : error);
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#request?.destroy();
    this.#receiver.onError(error);
  }
}

async function sendBody(request: ClientRequest, body: DispatchOptions['body']): Promise<void> {
  for await (const chunk of body ?? []) if (!request.write(chunk)) await once(request, 'drain');
  request.end();
}

function timeoutError(phase: 'Connect' | 'Headers' | 'Body'): Error {
  const names = { name: `${phase}TimeoutError`, code: `UND_ERR_${phase.toUpperCase()}_TIMEOUT` };
  return Object.assign(new Error(`${phase} Timeout Error`), names);
}
