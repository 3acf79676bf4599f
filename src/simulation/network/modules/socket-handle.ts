// The handle of a `net.Socket`. The socket itself is the real one, so its events, their order and its errors
// come from Node's own code.

import type { Socket } from 'node:net';
import type { AnyFunction } from '../../guest/replacement.ts';
import { startEntry } from '../../time/performance-observers.ts';
import type { Address } from '../address.ts';
import { type ConnectionEnd, chunkBytes, type EndCode, type KeepAlive } from '../connection-end.ts';
import type { ProcessSockets } from '../process-sockets.ts';
import { errnoOf, type SystemErrorCode, systemError } from '../system-errors.ts';
import { describeAddress, Handle } from './handle.ts';
import { freeParserOf, type ParsedSocket, pushBytes } from './http-parser.ts';
import { memberOf } from './internals.ts';
import { findSocketFile } from './socket-file.ts';

interface Request {
  oncomplete(...results: unknown[]): void;
}

/** Linux's default keep-alive settings. */
const keepAliveDefault: KeepAlive = { idleMs: 7_200_000, probingMs: 9 * 75_000 };

export class SocketHandle extends Handle {
  /** Set by Node.js. */
  reading = false;
  bytesRead = 0;
  bytesWritten = 0;
  /** Called before bytes are passed to the socket. */
  beforeRead = (): void => undefined;
  readonly #isDualStack: boolean;
  #end: ConnectionEnd | null = null;
  #unsent: { readonly bytes: Buffer; readonly done: (error?: Error) => void } | null = null;
  #userBuffer: Uint8Array | null = null;
  #isScheduled = false;
  #hasSeenEnd = false;
  #isClosed = false;

  /**
   * `accepted` is the connection that a server has accepted. With `isDualStack`, IPv4 addresses appear as
   * IPv6.
   */
  constructor(sockets: ProcessSockets, accepted?: ConnectionEnd, isDualStack = false) {
    super(sockets);
    sockets.cleanUps.set(this, () => freeParserOf(this.#socket));
    this.#isDualStack = isDualStack;
    if (accepted !== undefined) this.#attach(accepted);
  }

  /** Without a port, `target` is the path of a Unix domain socket. */
  connect(request: Request, target: string, port?: number): number {
    const { guest } = this.sockets;
    const endEntry = port === undefined ? undefined : startEntry(guest, 'net', 'connect');
    const onResult = (result: ConnectionEnd | SystemErrorCode): void => {
      if (typeof result !== 'string') this.#attach(result);
      const status = typeof result === 'string' ? errnoOf(result) : 0;
      this.later(() => {
        request.oncomplete(status, this, request, true, true);
        if (status === 0) endEntry?.({ host: target, port });
      });
      this.setRequesting(false);
    };
    this.setRequesting(true);
    if (port !== undefined) this.sockets.connect({ ip: target, port }, this, onResult);
    else {
      const found = findSocketFile(guest, target);
      if (typeof found === 'string')
        this.sockets.connect({ ip: null, port: target }, this, onResult, found);
      else this.sockets.connect({ ip: null, port: found.name }, this, onResult);
    }
    return 0;
  }

  connect6(request: Request, ip: string, port: number): number {
    return this.connect(request, ip, port);
  }

  /** Starts reading. As in libuv, the socket keeps its process alive while it is reading. */
  readStart(): number {
    this.setActive(!this.#hasSeenEnd && !this.#isClosed);
    this.#schedule();
    return 0;
  }

  readStop(): number {
    this.setActive(false);
    return 0;
  }

  /** `done` is called at once if the network takes all bytes, as in Node.js. */
  write(bytes: Buffer, done: (error?: Error) => void): void {
    if (this.#isClosed) {
      done(systemError('write', 'EBADF'));
      return;
    }
    const { guest, divert } = this.sockets;
    if (bytes.length > 0 && guest.isAlive && this.#end !== null) {
      if (divert !== null) this.#attach(divert(this.#end, bytes));
      this.#end.link.beforeWrite(bytes);
    }
    this.bytesWritten += bytes.length;
    this.#unsent = { bytes, done };
    this.#flush();
  }

  shutdown(request: Request): number {
    this.#end?.shutDown();
    this.later(() => request.oncomplete(0));
    return 0;
  }

  close(onClosed?: () => void): void {
    this.#close('close', onClosed);
  }

  reset(onClosed?: () => void): number {
    this.#close('reset', onClosed);
    return 0;
  }

  getsockname(out: object): number {
    return this.#describe(out, this.#end?.link.local ?? { ip: '0.0.0.0', port: 0 });
  }

  getpeername(out: object): number {
    const remote = this.#end?.link.remote;
    return remote === undefined ? errnoOf('ENOTCONN') : this.#describe(out, remote);
  }

  /** The defaults are those of libuv. A program can choose others. */
  setKeepAlive(isEnabled: boolean, idleSeconds: number, intervalSeconds = 1, probes = 10): number {
    const chosen = {
      idleMs: idleSeconds * 1000,
      probingMs: (intervalSeconds || 1) * (probes || 10) * 1000,
    };
    const keepAlive = idleSeconds > 0 ? chosen : (this.#end?.keepAlive ?? keepAliveDefault);
    if (this.#end !== null) this.#end.keepAlive = isEnabled ? keepAlive : null;
    return 0;
  }

  /** Does nothing, because the simulated network never delays small writes. */
  setNoDelay(): number {
    return 0;
  }

  /** Does nothing, because the host always chooses a client's local address. */
  bind(): number {
    return 0;
  }

  bind6(): number {
    return 0;
  }

  /** Sets the buffer for the socket option `onread`. */
  useUserBuffer(buffer: Uint8Array): void {
    this.#userBuffer = buffer;
  }

  /** The socket that owns this handle. `_unrefTimer` restarts the socket's idle timeout. */
  get #socket(): Socket & ParsedSocket & { _unrefTimer(): void } {
    return memberOf(this, 'owner_symbol');
  }

  #attach(end: ConnectionEnd): void {
    this.#end = end;
    end.onChange = () => this.#schedule();
  }

  #describe(out: object, { ip, port }: Address): number {
    const isMapped = this.#isDualStack && ip !== null && !ip.includes(':');
    return describeAddress(out, { ip: isMapped ? `::ffff:${ip}` : ip, port });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    this.later(() => {
      this.#isScheduled = false;
      this.#read();
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#unsent === null || this.#end === null || !this.sockets.guest.isAlive) return;
    const { bytes, done } = this.#unsent;
    const rest = this.#end.send(bytes);
    this.#unsent = typeof rest !== 'string' && rest.length > 0 ? { bytes: rest, done } : null;
    this.setRequesting(this.#unsent !== null);
    if (typeof rest === 'string') {
      this.#end.link.onEndSeen(rest);
      done(systemError('write', rest === 'EOF' ? 'EPIPE' : rest));
    } else if (rest.length < bytes.length || bytes.length === 0) {
      this.#socket._unrefTimer();
      if (rest.length === 0) done();
    }
  }

  #read(): void {
    const isReading = this.reading && !this.#isClosed && !this.#hasSeenEnd;
    const bytesMax = Math.min(chunkBytes, this.#userBuffer?.length || chunkBytes);
    const result = isReading ? (this.#end?.read(bytesMax) ?? null) : null;
    if (result === null) return;
    const socket = this.#socket;
    if (typeof result === 'string') {
      this.#onEnd(socket, result);
      return;
    }
    this.bytesRead += result.length;
    this.beforeRead();
    socket._unrefTimer();
    if (result.length === bytesMax || this.#end?.hasEnded) this.#schedule();
    const buffer = this.#userBuffer;
    if (!(buffer === null ? pushBytes(socket, result) : this.#passInBuffer(buffer, result))) {
      this.reading = false;
      this.readStop();
    }
  }

  /** Returns false if the callback of `onread` wants no more. */
  #passInBuffer(buffer: Uint8Array, bytes: Buffer): boolean {
    const socket = this.#socket;
    buffer.set(bytes);
    const result = memberOf<AnyFunction>(socket, 'kBufferCb').call(socket, bytes.length, buffer);
    const next = memberOf<AnyFunction | null>(socket, 'kBufferGen')?.();
    if (next instanceof Uint8Array) this.#userBuffer = next;
    return result !== false;
  }

  #onEnd(socket: Socket, code: EndCode): void {
    this.#hasSeenEnd = true;
    this.setActive(false);
    this.#end?.link.onEndSeen(code);
    if (code !== 'EOF') socket.destroy(systemError('read', code));
    else {
      socket.push(null);
      socket.read(0);
    }
  }

  #close(how: 'close' | 'reset', onClosed?: () => void): void {
    const unsent = this.#unsent;
    this.#isClosed = true;
    this.setActive(false);
    this.setRequesting(false);
    this.#unsent = null;
    this.sockets.dialing.delete(this);
    if (this.#end !== null) this.sockets.close(this.#end, how);
    this.later(() => {
      unsent?.done();
      onClosed?.();
      this.sockets.cleanUps.delete(this);
    });
  }
}
