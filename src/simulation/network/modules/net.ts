// `node:net` for guests: gives their sockets and servers simulated handles, and simulated idle timeouts.

import net, { type Server, type Socket } from 'node:net';
import type { Guest } from '../../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../../guest/replacement.ts';
import { delayMsMax, startTimeout, type Timeout, warnOfOverflow } from '../../time/timers.ts';
import { socketsOf } from '../process-sockets.ts';
import { simulateRequestTimeouts } from './http.ts';
import { memberOf } from './internals.ts';
import { ListenerHandle } from './listener-handle.ts';
import { SocketHandle } from './socket-handle.ts';
import { simulateHandshakes } from './tls.ts';
import { isFetchOptions } from './undici.ts';

interface NodeSocket extends Socket {
  _handle: unknown;
  _peername: unknown;
  _onTimeout(): void;
  _reset(): Socket;
  timeout?: number;
}

interface Chunk {
  readonly chunk: string | Uint8Array;
  readonly encoding: BufferEncoding;
}

export function replaceNet(): void {
  replace(net.Socket.prototype, {
    connect,
    _writeGeneric: write,
    setTimeout: setIdleTimeout,
    _unrefTimer: ({ self }) => idleTimers.get(self as Socket)?.refresh(),
    _destroy: destroy,
    resetAndDestroy,
  });
  replace(net.Server.prototype, { _listen2: listen });
}

function connect({ guest, self, real }: Call, first: unknown, ...rest: unknown[]): unknown {
  const socket = self as NodeSocket;
  const sockets = socketsOf(guest, 'net.connect');
  sockets.onOpen(targetOf(first, rest[0]), Array.isArray(first) && isFetchOptions(first[0]));
  if (socket.destroyed || !(socket._handle instanceof SocketHandle)) {
    const reinitialize = memberOf<AnyFunction>(net.Socket.prototype, 'kReinitializeHandle');
    reinitialize.call(socket, new SocketHandle(sockets));
    socket._peername = null;
  }
  if (!Array.isArray(first)) return real(withOneAddress(first), ...rest);
  return real(Object.assign(first, [withOneAddress(first[0])]));
}

/** Returns the `host:port` or the path that the arguments of `connect` name. */
function targetOf(first: unknown, second: unknown): string {
  const options = Array.isArray(first) ? first[0] : first;
  const { host, port, path } =
    typeof options === 'object'
      ? Object(options)
      : { host: second, port: options, path: undefined };
  return path ? String(path) : `${typeof host === 'string' ? host : 'localhost'}:${String(port)}`;
}

/**
 * Turns off `autoSelectFamily`, with which Node.js would open a real socket for each further address. An
 * invalid value is kept so that Node.js rejects it.
 */
function withOneAddress(options: unknown): unknown {
  if (typeof options !== 'object') return options;
  const isValid = typeof (Object(options).autoSelectFamily ?? false) === 'boolean';
  return isValid ? { ...options, autoSelectFamily: false } : options;
}

/** `UV_TCP_IPV6ONLY` of libuv. */
const v6OnlyFlag = 1;

type ListenArguments = [
  host: string | null,
  port: number,
  type: number,
  backlog: unknown,
  fd: unknown,
  flags?: number,
];

/** For a Unix domain socket, `host` is the path and `port` is -1. */
function listen(
  { guest, self, real }: Call,
  ...[host, port, type, backlog, fd, flags = 0]: ListenArguments
): unknown {
  const server = self as Server;
  const sockets = socketsOf(guest, 'server.listen');
  if (typeof fd === 'number' || (host === null && port === -1))
    throw guest.refuse('server.listen with a handle or a descriptor', 'listen on a port');
  const isV6Only = (flags & v6OnlyFlag) !== 0;
  const address =
    port === -1 ? { ip: null, port: host ?? '' } : { ip: host ?? '::', port, isV6Only };
  Object.assign(server, { _handle: new ListenerHandle(sockets, address) });
  simulateHandshakes(server, guest);
  simulateRequestTimeouts(server, guest);
  return real(host ?? '::', port, host === null ? 6 : type, backlog);
}

type WriteArguments = [
  isSeveral: boolean,
  data: Chunk['chunk'] | readonly Chunk[],
  encoding: BufferEncoding,
  done: (error?: Error) => void,
];

function write(
  { guest, self, real }: Call,
  ...[isSeveral, data, encoding, done]: WriteArguments
): unknown {
  const socket = self as NodeSocket;
  const handle = ownHandleOf(socket, guest);
  // Leave these cases to Node.js, which waits for the connection or reports that the socket is closed.
  if (handle === null || socket.connecting) return real(isSeveral, data, encoding, done);
  Object.assign(socket, { _pendingData: null, _pendingEncoding: '' });
  const chunks = (isSeveral ? data : [{ chunk: data, encoding }]) as readonly Chunk[];
  const parts = chunks.map(({ chunk, encoding }) =>
    typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk,
  );
  return handle.write(Buffer.concat(parts), done);
}

/** Refuses a real socket, and one that another process has opened. */
function ownHandleOf({ _handle: handle }: NodeSocket, guest: Guest): SocketHandle | null {
  if (handle === null || (handle instanceof SocketHandle && handle.sockets.guest === guest))
    return handle;
  throw guest.refuse(
    handle instanceof SocketHandle
      ? 'a connection of another program, run or start'
      : 'a connection from before the simulation',
    'create the client inside the program, or make the program a file',
  );
}

function resetAndDestroy({ self, real }: Call): unknown {
  const socket = self as NodeSocket;
  if (!(socket._handle instanceof SocketHandle)) return real();
  return socket.connecting ? socket.once('connect', () => socket._reset()) : socket._reset();
}

const idleTimers = new WeakMap<Socket, Timeout>();

function destroy({ self, real }: Call, ...given: unknown[]): unknown {
  idleTimers.get(self as Socket)?.close();
  return real(...given);
}

function setIdleTimeout({ guest, self, real }: Call, ms: unknown, callback?: () => void): unknown {
  const socket = self as NodeSocket;
  idleTimers.get(socket)?.close();
  // Leave it to Node.js if the timeout is turned off or invalid, because it starts no real timer then.
  if (socket.destroyed || typeof ms !== 'number' || !(ms > 0 && ms < Infinity))
    return real(ms, callback);
  if (ms > delayMsMax) warnOfOverflow(ms, `Timer duration was truncated to ${delayMsMax}.`);
  const fire = (): void => socket._onTimeout();
  idleTimers.set(socket, startTimeout(guest, Math.min(ms, delayMsMax), fire).unref());
  socket.timeout = ms;
  return callback === undefined ? socket : socket.once('timeout', callback);
}
