// A connection under faults between two sides in memory, on a clock that the test moves.

import { seededRandom } from '../../../../src/core/model/random.ts';
import {
  type ConnectionRules,
  type Direction,
  FaultyConnection,
  noRules,
} from '../../../../src/foundation/faults/proxy/connection.ts';

class ManualClock {
  readonly timers = new Map<() => void, number>();
  #nowMs = 0;
  readonly monotonicMs = () => this.#nowMs;

  after(ms: number, callback: () => void): () => void {
    this.timers.set(callback, this.#nowMs + ms);
    return () => void this.timers.delete(callback);
  }

  /** Without a time: until no timer is left. */
  advance(ms = Number.POSITIVE_INFINITY): void {
    const endMs = this.#nowMs + ms;
    for (;;) {
      const [next] = [...this.timers].sort(([, a], [, b]) => a - b);
      if (next === undefined || next[1] > endMs) break;
      this.timers.delete(next[0]);
      this.#nowMs = next[1];
      next[0]();
    }
    if (Number.isFinite(endMs)) this.#nowMs = endMs;
  }
}

class Side {
  readonly writes: { readonly text: string; readonly atMs: number }[] = [];
  readonly #clock: ManualClock;
  state: 'open' | 'ended' | 'reset' = 'open';
  isFull = false;
  isReading = false;
  isOpen = false;

  constructor(clock: ManualClock) {
    this.#clock = clock;
  }

  get received(): string {
    return this.writes.map(({ text }) => text).join('');
  }

  open(): void {
    this.isOpen = true;
  }

  write(bytes: Buffer): void {
    if (this.state === 'ended') throw new Error('bytes after the end');
    if (this.state === 'open')
      this.writes.push({ text: bytes.toString(), atMs: this.#clock.monotonicMs() });
  }

  end(): void {
    if (this.state === 'open') this.state = 'ended';
  }

  reset(): void {
    this.state = 'reset';
  }

  setReading(isReading: boolean): void {
    this.isReading = isReading;
  }
}

export function openConnection(rules: Partial<ConnectionRules> = {}, seed = 'streams') {
  const clock = new ManualClock();
  const client = new Side(clock);
  const server = new Side(clock);
  const connection = new FaultyConnection(client, server, { clock, random: seededRandom(seed) });
  const apply = (next: Partial<ConnectionRules> = {}) => connection.apply({ ...noRules, ...next });
  const sender = (direction: Direction) => (text: string) =>
    connection.push(direction, Buffer.from(text));
  apply(rules);
  return {
    clock,
    client,
    server,
    connection,
    apply,
    ask: sender('requests'),
    respond: sender('responses'),
  };
}
