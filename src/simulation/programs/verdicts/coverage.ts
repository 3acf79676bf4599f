// What a search has reached: its injection points, the faults that each has had, and whether new points were
// still turning up when it ended.

import type { Coverage, FaultName } from '../types.ts';
import type { RunVerdict } from './run-verdict.ts';

interface Point {
  runs: number;
  readonly possibleFaults: Set<FaultName>;
  readonly faults: Partial<Record<FaultName, number>>;
  /** The faults of the runs with a verdict. */
  readonly decided: Set<FaultName>;
}

/** What a complete search tries, and how many seeds that takes. */
interface Goal {
  readonly pairs: readonly { readonly group: string; readonly kind: FaultName }[];
  readonly seeds: number;
}

/** A search counts as still growing if this last share of its seeds reached a new point. */
const lastShare = 0.1;
/** With fewer seeds, such as a single one that is being debugged, that would say nothing. */
const seedsMin = 20;

export class CoverageCounts {
  readonly #points = new Map<string, Point>();
  #seeds = 0;
  #latestNew = { point: '', seeds: 0 };
  #goal: Goal = { pairs: [], seeds: 0 };
  #isOutOfTime = false;

  finish(goal: Goal, isOutOfTime: boolean): void {
    this.#goal = goal;
    this.#isOutOfTime = isOutOfTime && this.#seeds < goal.seeds;
  }

  /** `seeds` is the number of seeds that have run so far. */
  add({ points, verdict }: Pick<RunVerdict, 'points' | 'verdict'>, seeds: number): void {
    this.#seeds = seeds;
    for (const [name, { kinds, injected }] of Object.entries(points)) {
      const known = this.#points.get(name);
      const point = known ?? { runs: 0, possibleFaults: new Set(), faults: {}, decided: new Set() };
      this.#points.set(name, point);
      point.runs += 1;
      for (const kind of kinds) point.possibleFaults.add(kind);
      for (const kind of injected) point.faults[kind] = (point.faults[kind] ?? 0) + 1;
      if (verdict !== 'unknown') for (const kind of injected) point.decided.add(kind);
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
    const { pairs, seeds } = this.#goal;
    return {
      points: Object.fromEntries(points),
      isStillGrowing: this.#growth !== null || this.#isOutOfTime,
      pairs: pairs.length,
      triedPairs: pairs.filter(({ group, kind }) => this.#points.get(group)?.decided.has(kind))
        .length,
      seedsNeeded: seeds,
    };
  }

  /** What a pass says. `hasUndecided` is true if some runs had no verdict. */
  format(hasUndecided: boolean): readonly string[] {
    const { pairs, triedPairs, seedsNeeded } = this.coverage;
    const growth = this.#growth === null ? [] : [this.#growth];
    if (pairs === 0) return growth;
    const more = this.#isOutOfTime
      ? `raise budgetMs, which ended it after ${this.#seeds} of ${seedsNeeded} seeds`
      : `pass seeds: ${seedsNeeded}`;
    const remedies = [
      ...(this.#seeds < seedsNeeded ? [more] : []),
      ...(hasUndecided ? ['catch the errors of faults in the test'] : []),
    ];
    const rest = remedies.join(', and ') || 'see coverage.points; their runs did not reach them';
    return [
      `simulate tried ${triedPairs} of ${pairs} pairs of injection point and fault`,
      ...(triedPairs < pairs || this.#isOutOfTime ? [`  for the rest, ${rest}`] : []),
      ...growth,
    ];
  }

  get #growth(): string | null {
    const { point, seeds } = this.#latestNew;
    if (this.#seeds < seedsMin || seeds <= (1 - lastShare) * this.#seeds) return null;
    return (
      `simulate was still reaching new code when it ended: \`${point}\` first appeared after ${seeds} of ` +
      `${this.#seeds} seeds; run more seeds, or set budgetMs`
    );
  }
}
