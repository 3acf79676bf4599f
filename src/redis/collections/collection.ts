// What lists, hashes, sets, sorted sets and streams have in common. A collection is changed in place, and
// reports each change as an effect, which can be stored and replayed, together with a way to undo it.

export type Item = string | number | bigint;

/** A one-letter code and its arguments. Effects are stored, so their meaning never changes. */
export type Effect = readonly Item[];

export type ChangeListener = (effect: Effect, undo: () => void) => void;

export interface Collection {
  onChange: ChangeListener | null;
  /** The number of elements. For a stream, it includes the parts of its groups. */
  readonly count: number;
  /** An upper bound for the size of `effects()` in storage. */
  readonly bytes: number;
  /** Repeats an effect that was stored. */
  replay(effect: readonly string[]): void;
  /** The effects that make an empty collection equal to this one. */
  effects(): Iterable<Effect>;
}

/** The overhead that `bytes` counts for each element: the code of an effect, its lengths, and a number. */
export const elementBytes = 40;

export function compare<Each extends Item>(a: Each, b: Each): number {
  return Number(a > b) - Number(a < b);
}

/** A sequence whose items can be reached by their position. */
export interface Indexed<Each> {
  readonly length: number;
  at(index: number): Each | undefined;
}
