// A connection under faults: two streams (stream.ts), and the faults that concern both of them. It has no
// sockets, so the proxy and the simulator can both use it.
//
//   caller ──── requests ───► callee
//          ◄─── responses ───

import {
  type Endpoint,
  FaultyStream,
  type Piece,
  type StreamContext,
  type StreamRule,
} from './stream.ts';

/** `requests` come from the side that has connected. */
export type Direction = 'requests' | 'responses';
export type ConnectionRules = Readonly<Record<Direction, readonly StreamRule[]>>;

export const noRules: ConnectionRules = { requests: [], responses: [] };

/** The side that accepts the connection. It does not see the connection until `open` is called. */
export interface Callee extends Endpoint {
  open(): void;
}

interface HalfOpen {
  /** The direction in which the side that is still open sends. */
  readonly direction: Direction;
  readonly rule: StreamRule;
  hasSent: boolean;
  hasEnded: boolean;
}

const directions = ['requests', 'responses'] as const;
const opposite = { requests: 'responses', responses: 'requests' } as const;

export class FaultyConnection {
  readonly #callee: Callee;
  readonly #senders: Readonly<Record<Direction, Endpoint>>;
  readonly #streams: Readonly<Record<Direction, FaultyStream>>;
  #isOpen = false;
  #isReset = false;
  #halfOpen: HalfOpen | null = null;

  /** Reads nothing before the first call of `apply`. */
  constructor(caller: Endpoint, callee: Callee, context: StreamContext) {
    this.#callee = callee;
    this.#senders = { requests: caller, responses: callee };
    this.#streams = {
      requests: this.#createStream('requests', context),
      responses: this.#createStream('responses', context),
    };
  }

  /** Replaces the rules. */
  apply(rules: ConnectionRules): void {
    if (this.#isReset) return;
    const broken = [...rules.requests, ...rules.responses].filter(({ isBroken }) => isBroken);
    if (broken.length > 0) {
      for (const rule of broken) rule.onMatch?.();
      this.reset();
      return;
    }
    const isReachable = !rules.requests.some(({ isCut, isHalfOpen }) => isCut || isHalfOpen);
    if (!this.#isOpen && this.#halfOpen === null && isReachable) {
      this.#isOpen = true;
      this.#callee.open();
    }
    this.#halfOpen ??= this.#closeOneSide(rules);
    if (this.#halfOpen === null)
      for (const direction of directions) this.#streams[direction].apply(rules[direction]);
    else {
      this.#halfOpen.hasEnded = !rules[this.#halfOpen.direction].includes(this.#halfOpen.rule);
      this.#resetIfNoticed(this.#halfOpen);
    }
  }

  /** Takes bytes, an end or a reset from the sender of this direction. */
  push(direction: Direction, piece: Piece): void {
    const isLast = typeof piece === 'string';
    // If the sender closes a connection that is half open or not open yet, reset it entirely. A connection
    // that is still waiting behind a cut would never have reached the receiver on a real network.
    if (isLast && (!this.#isOpen || this.#halfOpen?.direction === direction)) this.reset();
    else if (this.#halfOpen?.direction === direction) {
      this.#halfOpen.hasSent = true;
      this.#resetIfNoticed(this.#halfOpen);
    } else this.#streams[direction].push(piece);
  }

  /** Called when the receiver of this direction can accept bytes again. */
  onDrain(direction: Direction): void {
    this.#streams[direction].deliver();
  }

  /** Resets both sides and cancels all timers. */
  reset(): void {
    if (this.#isReset) return;
    this.#isReset = true;
    for (const direction of directions) this.#streams[direction].close();
    for (const direction of directions) this.#senders[direction].reset();
  }

  #createStream(direction: Direction, context: StreamContext): FaultyStream {
    const back = opposite[direction];
    return new FaultyStream(this.#senders[direction], this.#senders[back], context, {
      onReset: () => this.reset(),
      onMatchedRequest: () => this.#streams[back].loseNext(),
      onLostResponse: () => {
        this.#senders[back].reset();
        // Close the request stream gracefully instead of resetting it. The lost bytes may have answered an
        // earlier request, so the matched request may still be on its way, and a reset could overtake it.
        this.#streams[back].finish();
      },
    });
  }

  #closeOneSide(rules: ConnectionRules): HalfOpen | null {
    for (const direction of directions) {
      const rule = rules[direction].find(({ isHalfOpen }) => isHalfOpen);
      if (rule === undefined) continue;
      rule.onMatch?.();
      this.#streams[opposite[direction]].close();
      const hasSent = this.#streams[direction].close();
      this.#senders[opposite[direction]].reset();
      this.#senders[direction].setReading(true);
      return { direction, rule, hasSent, hasEnded: false };
    }
    return null;
  }

  /**
   * Resets a half-open connection once the open side has sent something and the fault has ended. As in TCP,
   * that side learns of the failure only when its bytes reach the other machine.
   */
  #resetIfNoticed({ hasSent, hasEnded }: HalfOpen): void {
    if (hasSent && hasEnded) this.reset();
  }
}
