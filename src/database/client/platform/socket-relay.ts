// The sockets of clients in a worker thread. The package zeromq aborts the whole process when a thread ends
// while a socket waits for frames, and test runners end threads at any time. So another process holds the
// sockets, one for all clients of the thread.

import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { ownEnvironment, packageRoot } from '../../../foundation/package.ts';
import { setTimeout } from '../../../foundation/real-time.ts';
import type { ClientSocket, ConnectionFault, SocketOptions } from './platform.ts';

/** A message to the socket process. `id` identifies a socket. */
export type SocketCommand = { readonly id: number } & (
  | ({ readonly kind: 'open' } & Pick<SocketOptions, 'address' | 'keys'>)
  | { readonly kind: 'send'; readonly frame: Uint8Array }
  | { readonly kind: 'close' }
);

/** A message from the socket process. */
export type SocketReport = { readonly id: number } & (
  | { readonly kind: 'up' }
  | { readonly kind: 'down'; readonly fault: ConnectionFault }
  | { readonly kind: 'frame'; readonly frame: Uint8Array }
  /** The socket can take another frame. */
  | { readonly kind: 'sent' }
  | { readonly kind: 'closed' }
);

/** If the process dies, another one is started after this time. */
const restartMs = 100;

const sockets = new Map<number, RelayedSocket>();
let lastId = 0;
let holder: ChildProcess | null = null;

export function openRelayedSocket(options: SocketOptions): ClientSocket {
  lastId += 1;
  const socket = new RelayedSocket(lastId, options);
  sockets.set(lastId, socket);
  if (holder === null) startHolder();
  else socket.open();
  holder?.channel?.ref();
  return socket;
}

function startHolder(): void {
  const child = fork(join(packageRoot(), 'dist/lib/database/client/platform/socket-process.js'), {
    serialization: 'advanced',
    // Keep Ctrl-C away from this process, because the program may handle it and still need its connections.
    detached: true,
    execArgv: [],
    env: ownEnvironment(),
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  holder = child;
  child.unref();
  child.on('message', (report: SocketReport) => sockets.get(report.id)?.onReport(report));
  child.on('error', () => restart(child));
  child.on('exit', () => restart(child));
  for (const socket of sockets.values()) socket.open();
}

function restart(child: ChildProcess): void {
  if (holder !== child) return;
  holder = null;
  for (const socket of sockets.values()) socket.onLost();
  if (sockets.size > 0)
    setTimeout(() => {
      if (holder === null && sockets.size > 0) startHolder();
    }, restartMs);
}

/** Returns false if there is no process at the moment. */
function order(message: SocketCommand): boolean {
  if (!holder?.connected) return false;
  // The callback gets the error if the process has just ended; `restart` handles that.
  holder.send(message, undefined, {}, () => undefined);
  return true;
}

class RelayedSocket implements ClientSocket {
  readonly #id: number;
  readonly #options: SocketOptions;
  readonly #closed: Promise<void>;
  #isClosing = false;
  #onSent: (() => void) | null = null;
  #onClosed: () => void = () => undefined;

  constructor(id: number, options: SocketOptions) {
    this.#id = id;
    this.#options = options;
    this.#closed = new Promise((resolve) => {
      this.#onClosed = resolve;
    });
  }

  open(): void {
    const { address, keys } = this.#options;
    order({ id: this.#id, kind: 'open', address, keys });
  }

  send(frame: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      this.#onSent = resolve;
      if (!order({ id: this.#id, kind: 'send', frame })) resolve();
    });
  }

  close(): Promise<void> {
    if (!this.#isClosing && !order({ id: this.#id, kind: 'close' })) this.#end();
    this.#isClosing = true;
    return this.#closed;
  }

  onReport(report: SocketReport): void {
    if (report.kind === 'closed') this.#end();
    else if (report.kind === 'sent') this.#onSent?.();
    else if (this.#isClosing) return;
    else if (report.kind === 'up') this.#options.events.onUp();
    else if (report.kind === 'down') this.#options.events.onDown(report.fault);
    else this.#options.events.onFrame(report.frame);
  }

  /** The process that held the socket has ended. */
  onLost(): void {
    this.#onSent?.();
    if (this.#isClosing) this.#end();
    else this.#options.events.onDown('lost');
  }

  #end(): void {
    sockets.delete(this.#id);
    if (sockets.size === 0) holder?.channel?.unref();
    this.#onClosed();
  }
}
