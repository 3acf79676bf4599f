// The plans that are worth running because an earlier run has reached new behavior. The behavior and the
// place that have had the fewest of them go first, so the search follows a chain of error handlers before it
// tries all faults in the first one.

import { scheduleTuning } from './tuning.ts';

/** A plan that repeats the beginning of a run, and then has another fault. */
export interface Extension<Plan> {
  readonly plan: Plan;
  /** The new behavior of that run. */
  readonly behavior: string;
  /** Where the other fault is injected. */
  readonly place: string;
  /** Of the extensions with the same behavior, place and fault, only one is run. */
  readonly fault: string;
  /** How likely it is to lead to further new behavior, relative to other extensions. */
  readonly promise: number;
}

export class Corpus<Item extends Extension<unknown>> {
  readonly #waiting = new Map<string, Item>();
  /** How many extensions have been taken, for each of their `keysOf`. */
  readonly #tried = new Map<string, number>();

  add(item: Item): void {
    const { fault } = keysOf(item);
    if (this.#waiting.has(fault) || this.#tried.has(fault)) return;
    this.#waiting.set(fault, item);
    if (this.#waiting.size < 2 * scheduleTuning.waitingMax) return;
    for (const [key] of this.#ranked().slice(scheduleTuning.waitingMax)) this.#waiting.delete(key);
  }

  /** Removes and returns the extension with the highest rank, if that is at least `rankMin`. */
  take(rankMin: number): Item | undefined {
    const [[, rank, best] = []] = this.#ranked();
    if (best === undefined || Number(rank) < rankMin) return undefined;
    this.markTried(best);
    return best;
  }

  markTried(item: Item): void {
    const keys = keysOf(item);
    this.#waiting.delete(keys.fault);
    if (this.#tried.size > scheduleTuning.triedMax) this.forgetTried();
    for (const key of Object.values(keys)) this.#tried.set(key, this.#triesOf(key) + 1);
  }

  /** Allows each fault at each place once more. It will have other details, in another run. */
  forgetTried(): void {
    this.#tried.clear();
  }

  #triesOf(key: string): number {
    return this.#tried.get(key) ?? 0;
  }

  #ranked(): readonly (readonly [key: string, rank: number, item: Item])[] {
    return Array.from(this.#waiting, ([key, item]) => {
      const { behavior, place } = keysOf(item);
      const tries =
        this.#triesOf(place) + this.#triesOf(behavior) / scheduleTuning.triesPerBehavior;
      return [key, item.promise / (1 + tries), item] as const;
    }).sort(([, a], [, b]) => b - a);
  }
}

function keysOf({ behavior, place, fault }: Extension<unknown>) {
  return { behavior, place: `${behavior}\n${place}`, fault: `${behavior}\n${place}\n${fault}` };
}
