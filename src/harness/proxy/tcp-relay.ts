// One TCP connection through the proxy: binds two sockets to the faults of foundation/faults/proxy.

import { connect, type Socket } from 'node:net';
import { connectToSocket } from '../../cluster/services/private-sockets.ts';
import {
  type Callee,
  type ConnectionRules,
  type Direction,
  FaultyConnection,
} from '../../foundation/faults/proxy/connection.ts';
import type { StreamContext } from '../../foundation/faults/proxy/stream.ts';

export const loopback = '127.0.0.1';
export const socketOptions = { allowHalfOpen: true, noDelay: true } as const;

/** A TCP port, unless `socket` names a Unix socket. */
export interface Destination {
  readonly host: string;
  readonly port: number;
  readonly socket?: string | undefined;
}

export function connectTo({ host, port, socket }: Destination): Socket {
  return socket === undefined ? connect({ host, port, ...socketOptions }) : connectToSocket(socket);
}

export class Relay {
  readonly #connection: FaultyConnection;
  readonly #onOver: () => void;
  #openSockets = 0;

  /** Forwards nothing until `apply` is first called. `onOver` is called when both sockets are closed. */
  constructor(caller: Socket, target: Destination, context: StreamContext, onOver: () => void) {
    const dial = () => this.#watch(connectTo(target), 'responses');
    this.#onOver = onOver;
    this.#connection = new FaultyConnection(
      new SocketEndpoint(caller),
      new SocketEndpoint(null, dial),
      context,
    );
    this.#watch(caller, 'requests');
  }

  apply(rules: ConnectionRules): void {
    this.#connection.apply(rules);
  }

  reset(): void {
    this.#connection.reset();
  }

  /** Feeds the socket's incoming data into the connection, as `direction`. */
  #watch(socket: Socket, direction: Direction): Socket {
    const connection = this.#connection;
    this.#openSockets += 1;
    return socket
      .on('data', (bytes: Buffer) => connection.push(direction, bytes))
      .on('end', () => connection.push(direction, 'end'))
      .on('error', () => connection.push(direction, 'reset'))
      .on('drain', () => connection.onDrain(direction === 'requests' ? 'responses' : 'requests'))
      .on('close', () => {
        if (--this.#openSockets > 0) return;
        connection.reset();
        this.#onOver();
      });
  }
}

class SocketEndpoint implements Callee {
  readonly #dial: (() => Socket) | undefined;
  /** The socket, or null before `open` and after `reset`. */
  #socket: Socket | null;

  constructor(socket: Socket | null, dial?: () => Socket) {
    this.#socket = socket;
    this.#dial = dial;
  }

  open(): void {
    this.#socket ??= this.#dial?.() ?? null;
  }

  get isFull(): boolean {
    return this.#socket?.writableNeedDrain ?? false;
  }

  write(bytes: Buffer): void {
    if (this.#socket?.writable) this.#socket.write(bytes);
  }

  end(): void {
    this.#socket?.end();
  }

  reset(): void {
    const socket = this.#socket;
    this.#socket = null;
    // Send a reset if it is a TCP socket that is connected and still writable. Others can only be closed.
    if (socket?.writable && !socket.connecting && socket.localPort) socket.resetAndDestroy();
    else socket?.destroy();
  }

  setReading(isReading: boolean): void {
    if (isReading) this.#socket?.resume();
    else this.#socket?.pause();
  }
}
