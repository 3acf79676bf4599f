// What a search has reached: its injection points, the faults that each has had, and whether new points were
// still turning up when it ended.

import type { Observations } from '../execution/injection/points.ts';
import type { Coverage, FaultName } from '../types.ts';

interface Point {
  runs: number;
  readonly possibleFaults: Set<FaultName>;
  readonly faults: Partial<Record<FaultName, number>>;
}

/** A search counts as still growing if this last share of its seeds has reached a new point. */
const lastShare = 0.1;
/** With fewer seeds, such as a single one that is being debugged, that would say nothing. */
const seedsMin = 20;

export class CoverageCounts {
  readonly #points = new Map<string, Point>();
  #seeds = 0;
  #latestNew = { point: '', seeds: 0 };
  #seedsNeeded = 0;

  /** Notes that the budget has ended the search, which was to try each fault once in this many seeds. */
  onOutOfTime(seedsNeeded: number): void {
    this.#seedsNeeded = seedsNeeded;
  }

  /** `seeds` is the number of seeds that have run so far. */
  add({ points }: Pick<Observations, 'points'>, seeds: number): void {
    this.#seeds = seeds;
    for (const [name, { kinds, injected }] of Object.entries(points)) {
      const known = this.#points.get(name);
      const point = known ?? { runs: 0, possibleFaults: new Set(), faults: {} };
      this.#points.set(name, point);
      point.runs += 1;
      for (const kind of kinds) point.possibleFaults.add(kind);
      for (const kind of injected) point.faults[kind] = (point.faults[kind] ?? 0) + 1;
      // Timers are grouped by their length, and random delays keep giving new lengths without new behavior.
      if (known === undefined && !/: timer \d+$/.test(name))
        this.#latestNew = { point: name, seeds: this.#seeds };
    }
  }

  get coverage(): Coverage {
    const points = Array.from(this.#points, ([name, { runs, possibleFaults, faults }]) => [
      name,
      { runs, possibleFaults: [...possibleFaults], faults },
    ]);
    return { points: Object.fromEntries(points), isStillGrowing: this.warning !== null };
  }

  get warning(): string | null {
    if (this.#seeds < this.#seedsNeeded)
      return (
        `budgetMs ended simulate after ${this.#seeds} of ${this.#seedsNeeded} seeds, before it had tried ` +
        'each fault at each injection point; give it more time'
      );
    const { point, seeds } = this.#latestNew;
    if (this.#seeds < seedsMin || seeds <= (1 - lastShare) * this.#seeds) return null;
    return (
      `simulate was still reaching new code when it ended: \`${point}\` first appeared after ${seeds} of ` +
      `${this.#seeds} seeds; run more seeds, or set budgetMs`
    );
  }
}
