// Checks for the results of a torture run. They are pure functions of what was observed, so tests
// can prove that each violation is found (test/bench/lib/load-checks.test.ts).

export type WriteOutcome = 'acknowledged' | 'failed' | 'unknown';

/**
 * Checks the reads of a key with a single writer, which never writes a value twice and waits for
 * each result. A read must return the last acknowledged value, or that of a write with unknown
 * outcome.
 */
export class RegisterCheck {
  readonly #key: string;
  #last: string | null = null;
  #lastNumber = 0;
  #writes = 0;
  /**
   * The values of writes with unknown outcome and their position in the order of writes. Such a
   * write may take effect later, but only once.
   */
  readonly #unknown = new Map<string, number>();
  readonly #failed = new Set<string>();
  /**
   * Number of writes with unknown outcome that took effect after a later write had been
   * acknowledged. This is allowed, but rare.
   */
  late = 0;

  constructor(key: string) {
    this.#key = key;
  }

  wrote(value: string, outcome: WriteOutcome): void {
    const number = ++this.#writes;
    if (outcome === 'acknowledged') this.#settle(value, number);
    else if (outcome === 'unknown') this.#unknown.set(value, number);
    else this.#failed.add(value);
  }

  /** Checks a read during which no write was running. Returns what is wrong, or null. */
  read(value: string | null): string | null {
    if (value === this.#last) return null;
    const number = value === null ? undefined : this.#unknown.get(value);
    if (value !== null && number !== undefined) {
      if (number < this.#lastNumber) this.late++;
      this.#unknown.delete(value);
      this.#settle(value, number);
      return null;
    }
    const why =
      value !== null && this.#failed.has(value) ? 'from a write that was reported as failed' : '';
    return `${this.#key}: expected ${this.#last}, found ${value} ${why}`.trim();
  }

  #settle(value: string, number: number): void {
    this.#last = value;
    this.#lastNumber = number;
  }
}

/**
 * Checks a counter that is incremented concurrently. Each acknowledged increment counts once, each
 * one with unknown outcome at most once.
 */
export class CounterCheck {
  readonly #key: string;
  acknowledged = 0;
  unknown = 0;

  constructor(key: string) {
    this.#key = key;
  }

  incremented(outcome: WriteOutcome): void {
    if (outcome === 'acknowledged') this.acknowledged++;
    else if (outcome === 'unknown') this.unknown++;
  }

  read(value: number): string | null {
    const most = this.acknowledged + this.unknown;
    if (value >= this.acknowledged && value <= most) return null;
    return `${this.#key}: expected ${this.acknowledged} to ${most}, found ${value}`;
  }
}

export interface ReplicaState {
  readonly node: string;
  readonly group: number;
  readonly appliedIndex: number;
  readonly hash: string;
}

/** Finds replicas of the same group that have different states at the same applied index. */
export function divergences(states: readonly ReplicaState[]): string[] {
  const first = new Map<string, ReplicaState>();
  return states.flatMap((state) => {
    const place = `${state.group}@${state.appliedIndex}`;
    const other = first.get(place);
    if (other === undefined) first.set(place, state);
    if (other === undefined || other.hash === state.hash) return [];
    return [`group ${place}: ${other.node} has ${other.hash}, ${state.node} has ${state.hash}`];
  });
}

/** Returns true if all replicas of every group have answered and are at the same applied index. */
export function isSettled(states: readonly ReplicaState[], replicas: number): boolean {
  const groups = new Map<number, ReplicaState[]>();
  for (const state of states) groups.set(state.group, [...(groups.get(state.group) ?? []), state]);
  return [...groups.values()].every(
    (members) =>
      members.length === replicas &&
      members.every((member) => member.appliedIndex === members[0]?.appliedIndex),
  );
}
