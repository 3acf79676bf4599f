// One side of a connection, as the kernel keeps it. It goes on receiving while its program is paused, until
// its buffer is full.

import type { Endpoint, Piece } from '../../foundation/faults/proxy/stream.ts';
import type { Address } from './address.ts';

/** The interface through which one end of a connection reaches the other. */
export interface EndLink {
  readonly local: Address;
  readonly remote: Address;
  /** Called before the program writes these bytes. A fault may kill the program here. */
  beforeWrite(bytes: Buffer): void;
  send(piece: Piece): void;
  /** Like `send`, but in a later event. For use while the connection itself is calling this end. */
  sendLater(piece: Piece): void;
  /** Called when the program has read or discarded bytes, which frees buffer space. */
  onRead(totalBytes: number): void;
  /** Called when the program has seen an error or the end of the stream. */
  onEndSeen(code: EndCode): void;
  onKeepAliveSet(): void;
  onClosed(): void;
}

export type EndCode = 'EOF' | 'ECONNRESET' | 'EPIPE' | 'ETIMEDOUT';

export interface KeepAlive {
  /** The time without traffic before the first probe. */
  readonly idleMs: number;
  /** The time from the first unanswered probe until the connection is dropped. */
  readonly probingMs: number;
}

const bufferBytes = 256 << 10;
/** libuv reads this much at a time. */
export const chunkBytes = 64 << 10;

export class ConnectionEnd implements Endpoint {
  readonly link: EndLink;
  /**
   * Called when reading or writing may be possible again. The callback must not use this end synchronously.
   */
  onChange = (): void => undefined;
  #keepAlive: KeepAlive | null = null;
  #sentBytes = 0;
  #received: Buffer[] = [];
  #receivedBytes = 0;
  #readBytes = 0;
  #hasEof = false;
  #error: Exclude<EndCode, 'EOF'> | null = null;
  #maySend = false;
  #hasSentEof = false;
  #isClosed = false;

  constructor(link: EndLink) {
    this.link = link;
  }

  /** The keep-alive settings, or null if keep-alive is off. */
  get keepAlive(): KeepAlive | null {
    return this.#keepAlive;
  }

  set keepAlive(keepAlive: KeepAlive | null) {
    this.#keepAlive = keepAlive;
    this.link.onKeepAliveSet();
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  get arrivedBytes(): number {
    return this.#readBytes + this.#receivedBytes;
  }

  get isFull(): boolean {
    return this.#receivedBytes >= bufferBytes;
  }

  /** True if nothing more will arrive. */
  get hasEnded(): boolean {
    return this.#hasEof || this.#error !== null;
  }

  get hasTimedOut(): boolean {
    return this.#error === 'ETIMEDOUT';
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** True if this end is closed or has failed. */
  get isOver(): boolean {
    return this.#isClosed || this.#error !== null;
  }

  write(bytes: Buffer): void {
    if (this.#error !== null) return;
    if (this.#isClosed) this.link.sendLater('reset');
    else {
      this.#received.push(bytes);
      this.#receivedBytes += bytes.length;
      this.onChange();
    }
  }

  end(): void {
    this.#hasEof = this.#error === null;
    this.onChange();
  }

  reset(): void {
    this.#error ??= this.#hasEof ? 'EPIPE' : 'ECONNRESET';
    this.onChange();
    this.link.onClosed();
  }

  /** Fails this end with ETIMEDOUT. The other side gets a reset once it is reachable again. */
  timeOut(): void {
    this.#error ??= 'ETIMEDOUT';
    this.link.send('reset');
    this.reset();
  }

  setReading(maySend: boolean): void {
    const hasWaited = maySend && !this.#maySend;
    this.#maySend = maySend;
    if (hasWaited) this.onChange();
  }

  /**
   * Returns bytes, an end code, or null if nothing has arrived. As on Linux, bytes that arrived before a
   * reset can still be read.
   */
  read(bytesMax = chunkBytes): Buffer | EndCode | null {
    if (this.#receivedBytes === 0) return this.#hasEof ? 'EOF' : this.#error;
    // Copying the rest of a large buffer at each read would take quadratic time.
    const [first, second] = this.#received;
    const all =
      first !== undefined && second === undefined && first.length > chunkBytes
        ? first
        : Buffer.concat(this.#received);
    const chunk = all.subarray(0, bytesMax);
    this.#received = all.length > chunk.length ? [all.subarray(chunk.length)] : [];
    this.#receivedBytes -= chunk.length;
    this.#readBytes += chunk.length;
    this.link.onRead(this.#readBytes);
    return chunk;
  }

  /** Sends as much as the network takes now, and returns the rest. */
  send(bytes: Buffer): Buffer | EndCode {
    let sent = 0;
    for (; sent < bytes.length && this.#maySend && !this.isOver; sent += chunkBytes) {
      const chunk = bytes.subarray(sent, sent + chunkBytes);
      this.#sentBytes += chunk.length;
      this.link.send(chunk);
    }
    return this.#error ?? bytes.subarray(sent);
  }

  shutDown(): void {
    if (!this.#hasSentEof && !this.isOver) this.link.send('end');
    this.#hasSentEof = true;
  }

  /**
   * Closes this end. As in TCP, unread bytes turn a close into a reset. With `vanish`, the peer is not
   * notified.
   */
  close(how: 'close' | 'reset' | 'vanish'): void {
    if (this.#isClosed) return;
    const isReset = how === 'reset' || (how === 'close' && this.#receivedBytes > 0);
    if (isReset && !this.isOver) this.link.send('reset');
    else if (how === 'close') this.shutDown();
    this.#isClosed = true;
    this.#received = [];
    this.#receivedBytes = 0;
    this.link.onRead(this.#readBytes);
    this.link.onClosed();
  }
}
