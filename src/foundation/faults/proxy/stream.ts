// One direction of a connection under faults, without sockets: the host pushes what the sender has
// written, and provides the two endpoints, a clock and randomness. Whatever the faults are, the receiver
// gets a prefix of what was sent: bytes can be late and the connection can break, but there is no gap.

import type { Random } from '../../../core/model/random.ts';
import type { Clock } from '../../io.ts';

/** One side of a connection. It never calls back from within a call, and ignores all calls after `reset`. */
export interface Endpoint {
  /**
   * True while this side cannot accept more bytes. When it can again, the host calls the stream's
   * `deliver`.
   */
  readonly isFull: boolean;
  write(bytes: Buffer): void;
  /** No more bytes follow (FIN). */
  end(): void;
  reset(): void;
  /** Pauses or resumes reading what this side sends. Reading is paused at first. */
  setReading(isReading: boolean): void;
}

export interface StreamContext {
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly random: Random;
}

/** What one fault does to one direction. While the fault lasts, the same object must be passed for it. */
export interface StreamRule {
  /** Bytes wait until the fault ends. */
  readonly isCut?: boolean;
  /** Both sides are reset at once. */
  readonly isBroken?: boolean;
  /** The receiver is reset without notifying the sender. */
  readonly isHalfOpen?: boolean;
  readonly delayMs?: number;
  readonly jitterMs?: number;
  /** The probability that a chunk must be retransmitted. */
  readonly loss?: number;
  readonly bytesPerSecond?: number | undefined;
  readonly sliceBytes?: number | undefined;
  /** After this many bytes, the next byte resets the connection, or all further bytes are discarded. */
  readonly limit?: { readonly bytes: number; readonly action: 'reset' | 'discard' };
  readonly search?: TextSearch;
  /** Called whenever the rule has had an effect. */
  readonly onMatch?: () => void;
}

/** Loses the response to a request that contains `text`. With `before`, loses the request itself. */
interface TextSearch {
  readonly text: Buffer;
  readonly before: boolean;
  /** Counts a match. Returns false if the fault has used up its matches, so this request is not affected. */
  readonly claim: () => boolean;
}

/** The events that a stream reports to its connection. */
interface StreamEvents {
  onReset(): void;
  /** Called just before the receiver gets the request whose response must be lost. */
  onMatchedRequest(): void;
  onLostResponse(): void;
}

/**
 * An end or a reset is queued like data: it arrives after the earlier bytes, and does not cross a cut link.
 */
export type Piece = Buffer | 'end' | 'reset';

interface Held {
  piece: Piece | 'matched-request' | 'lost-response';
  readonly sentMs: number;
  delayMs: number;
}

interface Progress {
  /** The number of bytes since the rule became active. */
  bytes: number;
  /** The most recent bytes, kept to find a text that spans two chunks. */
  tail: Buffer;
}

/** When it holds more than this, the stream stops reading and the sender has to wait. */
const heldBytesMax = 256 << 10;
const heldPiecesMax = 1024;
/** The shortest retransmission timeout of Linux. It doubles with every loss in a row. */
const retransmitMs = 200;
const lossesMax = 4;
/**
 * With limited bandwidth, this many milliseconds' worth of bytes may pass at once. That makes up for timers
 * that fire late.
 */
const burstMs = 20;
/** The pause between two slices of data. Without it, the receiver would get several slices in one read. */
const slicePauseMs = 1;
const noBytes = Buffer.alloc(0);

export class FaultyStream {
  readonly #source: Endpoint;
  readonly #sink: Endpoint;
  readonly #context: StreamContext;
  readonly #events: StreamEvents;
  readonly #held: Held[] = [];
  #heldBytes = 0;
  #rules = new Map<StreamRule, Progress>();
  #timing = timingOf([]);
  /**
   * The rule that has discarded bytes, if any. When that rule ends, the connection is reset, because a TCP
   * stream cannot continue after a gap.
   */
  #gap: StreamRule | null = null;
  #losesNext = false;
  #isClosed = false;
  /** The times until which the bandwidth limit and the pause between slices hold back the next piece. */
  #sentUntilMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | null = null;

  constructor(source: Endpoint, sink: Endpoint, context: StreamContext, events: StreamEvents) {
    this.#source = source;
    this.#sink = sink;
    this.#context = context;
    this.#events = events;
  }

  apply(rules: readonly StreamRule[]): void {
    const timing = timingOf(rules);
    // Shorten the delay of held pieces, or a long delay would block the connection after its fault has
    // ended.
    if (timing.delayMs < this.#timing.delayMs)
      for (const held of this.#held) held.delayMs = Math.min(held.delayMs, timing.delayMs);
    this.#timing = timing;
    const progressOf = (rule: StreamRule) => this.#rules.get(rule) ?? { bytes: 0, tail: noBytes };
    this.#rules = new Map(rules.map((rule) => [rule, progressOf(rule)]));
    if (this.#gap !== null && !this.#rules.has(this.#gap)) this.#events.onReset();
    else this.deliver();
  }

  /** Takes bytes, an end or a reset from the sender. The stream keeps the buffer, so do not reuse it. */
  push(piece: Piece): void {
    if (this.#isClosed) return;
    if (typeof piece === 'string') this.#hold(piece);
    else if (this.#gap !== null) return;
    else if (this.#losesNext) this.#holdLast('lost-response');
    else if (this.#rules.size > 0 || this.#held.length > 0 || this.#sink.isFull)
      this.#filter(piece);
    else {
      this.#sink.write(piece);
      return;
    }
    this.deliver();
  }

  /** Delivers the pieces that are due, until the receiver is full. */
  deliver(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    const { clock } = this.#context;
    while (this.#held[0] !== undefined && !this.#timing.isCut && !this.#sink.isFull) {
      const waitMs = this.#passFirst(this.#held[0], clock.monotonicMs());
      if (waitMs <= 0) continue;
      this.#cancelTimer = clock.after(waitMs, () => this.deliver());
      break;
    }
    this.#source.setReading(this.#heldBytes < heldBytesMax && this.#held.length < heldPiecesMax);
  }

  /** The next bytes are a response that must be lost. */
  loseNext(): void {
    this.#losesNext = true;
  }

  /** Ends the stream after what is held, and drops all that follows. */
  finish(): void {
    this.#holdLast('end');
    this.deliver();
  }

  /** Drops what is held and all that follows. Returns true if something was held. */
  close(): boolean {
    this.#isClosed = true;
    this.#cancelTimer?.();
    this.#gap = null;
    this.#heldBytes = 0;
    return this.#held.splice(0).length > 0;
  }

  #filter(chunk: Buffer): void {
    const limited = this.#firstLimit(chunk.length);
    const bytes = limited === null ? chunk : chunk.subarray(0, limited.room);
    const search = this.#matchIn(bytes);
    const losses = this.#generateLosses();
    if (search?.before || losses === lossesMax) {
      this.#holdLast('reset');
      return;
    }
    const stallMs = retransmitMs * (2 ** losses - 1);
    if (search !== null) this.#hold('matched-request', stallMs);
    if (bytes.length > 0) this.#hold(bytes, stallMs);
    limited?.rule.onMatch?.();
    if (limited?.rule.limit?.action === 'reset') this.#holdLast('reset');
    else if (limited !== null) this.#gap = limited.rule;
  }

  /** Finds the first limit that `length` more bytes would exceed, and how many bytes it still allows. */
  #firstLimit(length: number): { readonly rule: StreamRule; readonly room: number } | null {
    let first: { readonly rule: StreamRule; readonly room: number } | null = null;
    for (const [rule, progress] of this.#rules) {
      const room = (rule.limit?.bytes ?? Number.POSITIVE_INFINITY) - progress.bytes;
      if (room < (first?.room ?? length)) first = { rule, room };
      if (rule.limit === undefined && rule.search === undefined) rule.onMatch?.();
      progress.bytes += length;
    }
    return first;
  }

  #matchIn(bytes: Buffer): TextSearch | null {
    let match: TextSearch | null = null;
    for (const [{ search }, progress] of this.#rules) {
      if (search === undefined) continue;
      const window = Buffer.concat([progress.tail, bytes]);
      // Keep the end of the data, to find a text that spans two chunks. It is one byte shorter than the text,
      // so that no occurrence is found twice.
      progress.tail = Buffer.from(
        window.subarray(Math.max(0, window.length - search.text.length + 1)),
      );
      if (match === null && window.includes(search.text) && search.claim()) match = search;
    }
    return match;
  }

  /** Randomly decides how many times in a row a chunk is lost. */
  #generateLosses(): number {
    const { loss } = this.#timing;
    let losses = 0;
    while (loss > 0 && losses < lossesMax && this.#context.random.chance(loss)) losses++;
    return losses;
  }

  #hold(piece: Held['piece'], stallMs = 0): void {
    const { clock, random } = this.#context;
    const { delayMs, jitterMs } = this.#timing;
    const extraMs = stallMs + (jitterMs > 0 ? random.between(0, Math.ceil(jitterMs)) : 0);
    this.#held.push({ piece, sentMs: clock.monotonicMs(), delayMs: delayMs + extraMs });
    if (typeof piece !== 'string') this.#heldBytes += piece.length;
  }

  #holdLast(piece: 'end' | 'reset' | 'lost-response'): void {
    this.#hold(piece);
    this.#isClosed = true;
  }

  /** Passes on the first piece or a part of it. If it is not due yet, returns the time until then. */
  #passFirst(held: Held, nowMs: number): number {
    const { piece } = held;
    const readyMs = Math.max(held.sentMs + held.delayMs, this.#pausedUntilMs);
    if (readyMs > nowMs) return readyMs - nowMs;
    if (typeof piece === 'string') {
      this.#held.shift();
      this.#signal(piece);
      return 0;
    }
    const { bytesPerMs, sliceBytes } = this.#timing;
    const length = Math.min(piece.length, sliceBytes, Math.ceil(bytesPerMs * burstMs));
    const takesMs = length / bytesPerMs;
    const dueMs = Math.max(Math.max(readyMs, this.#sentUntilMs) + takesMs, nowMs - burstMs);
    if (dueMs > nowMs) return dueMs - nowMs;
    this.#sentUntilMs = dueMs;
    if (Number.isFinite(sliceBytes)) this.#pausedUntilMs = nowMs + slicePauseMs;
    this.#heldBytes -= length;
    if (length === piece.length) this.#held.shift();
    else held.piece = piece.subarray(length);
    this.#sink.write(piece.subarray(0, length));
    return 0;
  }

  #signal(piece: Exclude<Held['piece'], Buffer>): void {
    if (piece === 'end') this.#sink.end();
    else if (piece === 'reset') this.#events.onReset();
    else if (piece === 'matched-request') this.#events.onMatchedRequest();
    else this.#events.onLostResponse();
  }
}

/** Combines several rules: delays add up, losses are independent, and the lowest limit wins. */
function timingOf(rules: readonly StreamRule[]) {
  const sum = (name: 'delayMs' | 'jitterMs') =>
    rules.reduce((total, rule) => total + (rule[name] ?? 0), 0);
  const least = (name: 'bytesPerSecond' | 'sliceBytes') =>
    Math.min(...rules.map((rule) => rule[name] ?? Number.POSITIVE_INFINITY));
  return {
    isCut: rules.some(({ isCut }) => isCut),
    delayMs: sum('delayMs'),
    jitterMs: sum('jitterMs'),
    loss: 1 - rules.reduce((passes, { loss = 0 }) => passes * (1 - loss), 1),
    bytesPerMs: least('bytesPerSecond') / 1000,
    sliceBytes: least('sliceBytes'),
  };
}
