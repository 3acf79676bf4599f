// Makes a failing plan smaller for as long as it fails in the same way, so that only the cause remains.
// Each kind of plan brings its own reducers. They are repeated until none of them succeeds, or until the
// maximum number of runs is reached.

export interface Shrinker<Plan> {
  /** The smallest failing plan so far. */
  readonly plan: Plan;
  /** True if the maximum number of runs has been reached, so that `try` rejects every candidate. */
  readonly isExhausted: boolean;
  /** Runs the candidate. If it still fails, it becomes `plan`. */
  try(candidate: Plan): Promise<boolean>;
}

/** One way to make a plan smaller. */
export type Reducer<Plan> = (shrinker: Shrinker<Plan>) => Promise<unknown>;

export interface ShrinkOptions<Plan> {
  /** Does the plan fail in the same way? */
  readonly fails: (plan: Plan) => Promise<boolean>;
  readonly runsMax: number;
  /** Called for every smaller plan that still fails. */
  readonly onSmaller?: (plan: Plan, runs: number) => void;
}

export interface Shrunk<Plan> {
  readonly plan: Plan;
  readonly runs: number;
  /** False if the maximum number of runs was reached. */
  readonly isMinimal: boolean;
}

export async function shrink<Plan>(
  plan: Plan,
  reducers: readonly Reducer<Plan>[],
  { fails, runsMax, onSmaller }: ShrinkOptions<Plan>,
): Promise<Shrunk<Plan>> {
  let runs = 0;
  let isMinimal = true;
  const shrinker = {
    plan,
    get isExhausted(): boolean {
      return runs === runsMax;
    },
    async try(candidate: Plan): Promise<boolean> {
      isMinimal &&= runs < runsMax;
      if (!isMinimal) return false;
      runs += 1;
      if (!(await fails(candidate))) return false;
      shrinker.plan = candidate;
      onSmaller?.(candidate, runs);
      return true;
    },
  };
  for (let before: Plan | undefined; before !== shrinker.plan;) {
    before = shrinker.plan;
    for (const reduce of reducers) await reduce(shrinker);
  }
  return { plan: shrinker.plan, runs, isMinimal };
}

export function fewerFaults<Plan extends { readonly faults: readonly unknown[] }>(
  shrinker: Shrinker<Plan>,
): Promise<unknown> {
  return minimize(shrinker.plan.faults, (faults) => shrinker.try({ ...shrinker.plan, faults }));
}

/**
 * Finds a small part of the list that still fails (delta debugging: Zeller and Hildebrandt 2002).
 * Without any single item of the result, the plan passes, unless the maximum number of runs was
 * reached.
 *
 * `fails` must be true for the whole list. It is called with shorter lists in the same order.
 */
export async function minimize<Item>(
  items: readonly Item[],
  fails: (items: readonly Item[]) => Promise<boolean>,
): Promise<readonly Item[]> {
  if (items.length === 0 || (await fails([]))) return [];
  let left = items;
  for (let size = Math.ceil(left.length / 2); size >= 1;) {
    const before = left.length;
    left = await withoutPieces(left, size, fails);
    if (size === 1 && left.length === before) break;
    size = size === 1 ? 1 : Math.min(Math.ceil(size / 2), left.length);
  }
  return left;
}

/** Tries removing each chunk of `size` items. Starts at the end, because late items are rarely needed. */
async function withoutPieces<Item>(
  items: readonly Item[],
  size: number,
  fails: (items: readonly Item[]) => Promise<boolean>,
): Promise<readonly Item[]> {
  let left = items;
  for (let end = left.length; end > 0 && left.length > 1; end -= size) {
    const start = Math.max(0, end - size);
    const rest = [...left.slice(0, start), ...left.slice(end)];
    if (rest.length > 0 && (await fails(rest))) left = rest;
  }
  return left;
}
