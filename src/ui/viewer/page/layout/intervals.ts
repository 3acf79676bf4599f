// Places intervals of time in a grid that keeps only their order. Two of them share a column exactly if they
// overlap, and intervals that only touch count as overlapping, as they do for the checkers.

export interface Interval {
  /** Intervals with the same name share a row, unless they overlap. */
  readonly who: string;
  readonly start: number;
  readonly end: number;
}

interface Place {
  readonly row: number;
  /** The grid line at which the interval starts, counted from 0. */
  readonly from: number;
  readonly to: number;
}

export function placeIntervals<Each extends Interval>(
  intervals: readonly Each[],
): { readonly columns: number; readonly placed: readonly (Each & Place)[] } {
  const points = intervals.flatMap(({ start, end }) => [
    { t: start, isEnd: false },
    { t: end, isEnd: true },
  ]);
  const sorted = points.sort((a, b) => compare(a.t, b.t) || Number(a.isEnd) - Number(b.isEnd));
  const lines = [...new Set(sorted.map(({ t, isEnd }) => `${t} ${isEnd}`))];
  const rows: Interval[][] = [];
  const placed = intervals.map((interval) => {
    const fits = (others: readonly Interval[]): boolean =>
      others.every(
        ({ who, start, end }) =>
          who === interval.who && (end < interval.start || start > interval.end),
      );
    const row = rows.some(fits) ? rows.findIndex(fits) : rows.push([]) - 1;
    rows[row]?.push(interval);
    const from = lines.indexOf(`${interval.start} false`);
    const to = lines.indexOf(`${interval.end} true`);
    return { ...interval, row, from, to };
  });
  return { columns: Math.max(1, lines.length - 1), placed };
}

/** Compares two times. Unlike plain subtraction, it also works if both are infinite. */
function compare(a: number, b: number): number {
  return a === b ? 0 : a - b;
}
