// The connection to one etcd server. Calls end with a response or an RpcError.

import { isIP, type Socket } from 'node:net';
import { checkServerIdentity, createSecureContext } from 'node:tls';
import {
  type ChannelCredentials,
  Client,
  connectivityState,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { clearTimeout, setTimeout } from '../../foundation/real-time.ts';
import type { EtcdAddress } from './address.ts';

/** A method of rpc.ts. */
export interface Method<Request, Response> {
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
}

interface CallLimits {
  readonly timeoutMs: number;
  /** The authentication token from a login. */
  readonly token: string | null;
  /** The server refuses the call at once if it knows no leader. */
  readonly needsLeader: boolean;
}

/**
 * The request was not sent, because there is no connection (`unreachable`), nobody has answered yet
 * (`silent`), or the server belongs to another cluster (`foreign`). `refused`: the server did not execute it.
 * `oversized`: the response is too large. `lost`: anything else, so it may have been executed.
 */
export class RpcError extends Error {
  override readonly name = 'RpcError';
  readonly kind: 'unreachable' | 'silent' | 'foreign' | 'refused' | 'oversized' | 'lost';

  constructor(kind: RpcError['kind'], message: string) {
    super(message);
    this.kind = kind;
  }
}

export interface Stream<Request> {
  send(request: Request): void;
  /** Stops reading, which makes the server wait. */
  pause(): void;
  resume(): void;
  close(): void;
}

const mebibyte = 1 << 20;
const options = {
  // Short backoffs, so that a restarted server is used again soon.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  // Without pings, a stream would not notice a paused server. etcd rejects more frequent pings.
  'grpc.keepalive_time_ms': 6000,
  'grpc.keepalive_timeout_ms': 3000,
  // The response to a transaction has the values that it has replaced: up to 128, of 1.5 MiB each.
  'grpc.max_receive_message_length': 200 * mebibyte,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
};

export class RpcConnection {
  readonly server: string;
  readonly #client: Client;
  #isClosed = false;
  #isRecognized = false;

  constructor(server: string, tls: EtcdAddress['tls']) {
    this.server = server;
    const host = server.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
    // Node.js warns if the TLS server name is an IP address, so send a dummy name. The certificate is still
    // checked.
    const name = tls !== null && isIP(host) ? { 'grpc.ssl_target_name_override': 'etcd' } : {};
    this.#client = new Client(server, credentialsOf(tls, host), { ...options, ...name });
  }

  /**
   * True once the server's cluster is verified. Reset on disconnect, because the next connection may reach
   * another server.
   */
  get isRecognized(): boolean {
    return this.#isRecognized;
  }

  /** Marks the server as verified. Has no effect if the connection has ended. */
  recognize(): void {
    const channel = this.#client.getChannel();
    const { READY } = connectivityState;
    if (this.#isRecognized || channel.getConnectivityState(false) !== READY) return;
    this.#isRecognized = true;
    channel.watchConnectivityState(READY, Number.POSITIVE_INFINITY, () => {
      this.#isRecognized = false;
    });
  }

  call<Request, Response>(
    { path, requestSerialize, responseDeserialize }: Method<Request, Response>,
    request: Request,
    limits: CallLimits,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#assertOpen();
      this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadataOf(limits),
        // gRPC compares the deadline with `Date.now()`, so use that even if a test has replaced it.
        { deadline: Date.now() + limits.timeoutMs },
        (error, response) => {
          if (error === null && response !== undefined) resolve(response);
          else
            reject(
              error === null ? new RpcError('lost', 'the response is empty') : rpcError(error),
            );
        },
      );
    });
  }

  /** Sends one request on a stream, and takes the first response. */
  async exchange<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { timeoutMs, token, needsLeader }: CallLimits,
  ): Promise<Response> {
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    const stream = this.open(method, token, { onResponse: resolve, onEnd: reject }, needsLeader);
    const giveUp = () => reject(new RpcError('lost', 'no response in time'));
    const timer = setTimeout(giveUp, timeoutMs);
    stream.send(request);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      stream.close();
    }
  }

  /** `onEnd` is called once: with an error, unless the stream was closed here. */
  open<Request, Response>(
    { path, requestSerialize, responseDeserialize }: Method<Request, Response>,
    token: string | null,
    events: { onResponse(response: Response): void; onEnd(error: unknown): void },
    needsLeader = true,
  ): Stream<Request> {
    this.#assertOpen();
    const metadata = metadataOf({ token, needsLeader });
    const call = this.#client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadata,
    );
    let hasEnded = false;
    const end = (error: unknown) => {
      if (!hasEnded) events.onEnd(error);
      hasEnded = true;
    };
    call.on('data', (response: Response) => {
      try {
        events.onResponse(response);
      } catch (error) {
        // Report the error through `onEnd`. Thrown from this listener, it would crash the process.
        end(error);
        call.cancel();
      }
    });
    call.on('error', (error: ServiceError) => end(rpcError(error)));
    call.on('end', () => end(new RpcError('lost', 'the server ended the stream')));
    return {
      send: (request) => void call.write(request),
      pause: () => void call.pause(),
      resume: () => void call.resume(),
      close() {
        hasEnded = true;
        call.cancel();
      },
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new RpcError('unreachable', 'the client was closed');
  }
}

function credentialsOf(tls: EtcdAddress['tls'], host: string): ChannelCredentials {
  if (tls === null) return credentials.createInsecure();
  const { isPinned = false, ...files } = tls;
  const context = createSecureContext({ ...files, allowPartialTrustChain: isPinned });
  const secure = credentials.createFromSecureContext(context, {
    checkServerIdentity: (_, certificate) =>
      isPinned ? undefined : checkServerIdentity(host, certificate),
  });
  // grpc-js never ends a handshake with a silent server, which would keep the process alive after `close`.
  const createConnector = secure._createSecureConnector.bind(secure);
  secure._createSecureConnector = (...target) => {
    const connector = createConnector(...target);
    const connect = connector.connect.bind(connector);
    return Object.assign(connector, { connect: (socket: Socket) => connect(socket.unref()) });
  };
  return secure;
}

function metadataOf({ token, needsLeader }: Pick<CallLimits, 'token' | 'needsLeader'>): Metadata {
  const metadata = new Metadata();
  if (token !== null) metadata.set('token', token);
  if (needsLeader) metadata.set('hasleader', 'true');
  return metadata;
}

/** Codes that a server gives before it executes anything. */
const refusalCodes: readonly status[] = [
  status.INVALID_ARGUMENT,
  status.PERMISSION_DENIED,
  status.UNAUTHENTICATED,
  status.UNIMPLEMENTED,
];

function rpcError({ code, details }: ServiceError): RpcError {
  const [, reason] = /^etcdserver: (.*)/s.exec(details) ?? [];
  // With these errors, the request was accepted and may still be executed.
  const isOpen = /timed out|stopped|leader changed|request cancell?ed/.test(reason ?? '');
  if (reason !== undefined) return new RpcError(isOpen ? 'lost' : 'refused', reason);
  // etcd 3.4 refuses a maintenance request with such a text, and without a status code.
  if (details.startsWith('auth: ')) return new RpcError('refused', details.slice('auth: '.length));
  if (/^(No connection established|Name resolution failed)/.test(details)) {
    const cause = /Last error: (?:Error: )?(.*?)\.?\s+Resolution note:/s.exec(details)?.[1];
    return new RpcError('unreachable', reasonIn(cause ?? details));
  }
  if (/Waiting for LB pick/.test(details))
    return new RpcError('silent', 'it accepts no connection');
  if (/^grpc: received message larger/.test(details))
    return new RpcError('refused', 'request is too large');
  if (/^Received message larger/.test(details)) return new RpcError('oversized', details);
  return new RpcError(refusalCodes.includes(code) ? 'refused' : 'lost', details);
}

/** Strips the timestamp and OpenSSL's source locations from an error message. */
function reasonIn(text: string): string {
  const [, reason] = /^[0-9A-F]+:error:(?:[^:]*:){3}([^:]*):/.exec(text) ?? [];
  return (reason ?? text).replace(/\s*\([-\d]+T[.:\d]+Z\)$/, '').trim();
}
