// While a snapshot looks for an instant at which no partition changes, the leaders hold back new writes, and
// open transactions finish (database/client/operations/snapshots.ts). A hold only helps the snapshot to make
// progress. So it ends by itself, and lets a write pass that would otherwise run out of time.

import { type Tick, tick } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { PinOperation } from '../model/operation.ts';
import type { Replica } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';

export class Holds {
  readonly #calls: Calls;
  /** When the holds of each replica end, by the name of their pin. */
  readonly #ends = new Map<Replica, Map<string, Tick>>();

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  has(replica: Replica): boolean {
    return this.#ends.has(replica);
  }

  begin(replica: Replica, { name, holdMs }: PinOperation): void {
    if (holdMs === 0) return;
    const endsAt = tick(this.#calls.now + Math.ceil(holdMs / limits.tickMs));
    const ends = this.#ends.get(replica) ?? new Map<string, Tick>();
    this.#ends.set(replica, ends.set(name, endsAt));
  }

  end(replica: Replica, name: string): void {
    const ends = this.#ends.get(replica);
    ends?.delete(name);
    if (ends?.size === 0) this.#ends.delete(replica);
    this.#calls.wake(replica, 'hold', undefined);
  }

  /** True if a write has to wait. It keeps half of its timeout for its execution. */
  delays({ request, deadline }: Call, replica: Replica): boolean {
    return (
      this.has(replica) && (deadline - this.#calls.now) * limits.tickMs > request.timeoutMs / 2
    );
  }

  tick(): void {
    for (const [replica, ends] of this.#ends) {
      for (const [name, endsAt] of ends) if (endsAt <= this.#calls.now) this.end(replica, name);
      this.#calls.wake(replica, 'hold', undefined);
    }
  }
}
