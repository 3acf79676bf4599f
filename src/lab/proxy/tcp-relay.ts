// One TCP connection through the proxy. Whatever the faults are, each side receives a prefix of what the
// other has sent: bytes can be late and the connection can break, but there is never a gap.

import { connect, type Socket } from 'node:net';
import type { Random } from '../../core/model/random.ts';
import { healthyLink, type LinkState } from '../../database/faults/links.ts';
import type { Clock } from '../../foundation/ports.ts';

/** What happens to the bytes of one direction. */
export interface StreamFaults extends LinkState {
  /** They never arrive, not even after the fault. */
  readonly discards?: boolean;
}

export interface ConnectionFaults {
  /** From the side that has connected. */
  readonly forth: StreamFaults;
  readonly back: StreamFaults;
}

export interface RelayContext {
  readonly clock: Clock;
  readonly random: Random;
}

export const loopback = '127.0.0.1';
export const socketOptions = { allowHalfOpen: true, noDelay: true } as const;

/** For each direction. Beyond these the proxy stops reading, and TCP makes the sender wait. */
const heldBytesMax = 256 << 10;
const heldPiecesMax = 1024;
/** The shortest retransmission timeout of Linux. It doubles with every loss in a row. */
const retransmitMs = 200;
const lossesMax = 4;

export class Relay {
  readonly #caller: Socket;
  readonly #port: number;
  readonly #context: RelayContext;
  readonly #onOver: () => void;
  readonly #forth: Direction;
  /** null: the link has been cut since the caller connected, so the server knows nothing of it. */
  #callee: { readonly socket: Socket; readonly back: Direction } | null = null;

  /** Passes nothing on before the first call of `treat`. */
  constructor(caller: Socket, port: number, context: RelayContext, onOver: () => void) {
    this.#caller = caller;
    this.#port = port;
    this.#context = context;
    this.#onOver = onOver;
    this.#forth = new Direction(caller, context, () => this.reset());
    caller.on('close', () => this.#onClose());
    // Across a real cut, this connection would never have been established.
    caller.on('end', () => this.#callee === null && this.reset());
  }

  treat({ forth, back }: ConnectionFaults): void {
    if (forth.isBroken) this.reset();
    else {
      if (!forth.isCut) this.#callee ??= this.#dial();
      this.#forth.treat(forth, this.#callee?.socket ?? null);
      this.#callee?.back.treat(back, this.#caller);
    }
  }

  reset(): void {
    this.#forth.abort();
    this.#callee?.back.abort();
    this.#onOver();
  }

  #dial(): { readonly socket: Socket; readonly back: Direction } {
    const socket = connect({ host: loopback, port: this.#port, ...socketOptions });
    const back = new Direction(socket, this.#context, () => this.reset());
    socket.on('close', () => this.#onClose()).on('drain', () => this.#forth.deliver());
    this.#caller.on('drain', () => back.deliver());
    return { socket, back };
  }

  #onClose(): void {
    if (this.#caller.destroyed && (this.#callee?.socket.destroyed ?? true)) this.reset();
  }
}

/** The end of a connection travels like its bytes: after them, and not across a cut. */
type Piece = Buffer | 'end' | 'reset';

class Direction {
  readonly #source: Socket;
  readonly #context: RelayContext;
  readonly #reset: () => void;
  readonly #held: { readonly piece: Piece; readonly sentMs: number; delayMs: number }[] = [];
  #heldBytes = 0;
  #sink: Socket | null = null;
  #streamFaults: StreamFaults = healthyLink;
  #hasGap = false;
  #cancelTimer: (() => void) | null = null;

  constructor(source: Socket, context: RelayContext, reset: () => void) {
    this.#source = source;
    this.#context = context;
    this.#reset = reset;
    source.on('data', (bytes: Buffer) => this.#onBytes(bytes));
    source.on('end', () => this.#hold('end'));
    source.on('error', () => this.#hold('reset'));
  }

  treat(streamFaults: StreamFaults, sink: Socket | null): void {
    // Otherwise a long delay would block the connection even after the fault.
    if (streamFaults.delayMs < this.#streamFaults.delayMs)
      for (const held of this.#held) held.delayMs = Math.min(held.delayMs, streamFaults.delayMs);
    this.#streamFaults = streamFaults;
    this.#sink = sink;
    if (this.#hasGap && !streamFaults.discards) this.#reset();
    else this.deliver();
  }

  /** Passes on what is due, as far as the receiver takes it. */
  deliver(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    if (this.#sink !== null && !this.#streamFaults.isCut) this.#deliverTo(this.#sink);
    if (this.#heldBytes >= heldBytesMax || this.#held.length >= heldPiecesMax) this.#source.pause();
    else this.#source.resume();
  }

  abort(): void {
    this.#cancelTimer?.();
    this.#held.length = 0;
    const source = this.#source;
    // Only a socket that is open for writing can send a reset.
    if (source.connecting || !source.writable) source.destroy();
    else source.resetAndDestroy();
  }

  #deliverTo(sink: Socket): void {
    const { clock } = this.#context;
    for (let next = this.#held[0]; next && !sink.writableNeedDrain; next = this.#held[0]) {
      const waitMs = next.sentMs + next.delayMs - clock.monotonicMs();
      if (waitMs > 0) {
        this.#cancelTimer = clock.after(waitMs, () => this.deliver());
        return;
      }
      this.#held.shift();
      this.#pass(next.piece, sink);
    }
  }

  #pass(piece: Piece, sink: Socket): void {
    if (piece === 'reset') this.#reset();
    else if (piece === 'end') sink.end();
    else {
      this.#heldBytes -= piece.length;
      if (sink.writable) sink.write(piece);
    }
  }

  #onBytes(bytes: Buffer): void {
    const { discards = false, loss } = this.#streamFaults;
    this.#hasGap ||= discards;
    if (this.#hasGap) return;
    let losses = 0;
    while (loss > 0 && losses < lossesMax && this.#context.random.chance(loss)) losses++;
    if (losses === lossesMax) this.#hold('reset');
    else this.#hold(bytes, retransmitMs * (2 ** losses - 1));
  }

  #hold(piece: Piece, stallMs = 0): void {
    const { clock, random } = this.#context;
    const { delayMs, jitterMs } = this.#streamFaults;
    const extraMs = stallMs + (jitterMs > 0 ? random.between(0, Math.ceil(jitterMs)) : 0);
    this.#held.push({ piece, sentMs: clock.monotonicMs(), delayMs: delayMs + extraMs });
    if (typeof piece !== 'string') this.#heldBytes += piece.length;
    this.deliver();
  }
}
