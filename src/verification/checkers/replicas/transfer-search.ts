// Searches for a subset of transfers that changes each account by a given amount. This is a subset sum in
// several dimensions, which is NP-complete, so the search has a limit. It decides the transfers account by
// account, and abandons a choice once the remaining transfers cannot make up the difference of an account.

export interface Move {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/** A number of steps rather than a time, so that a history gets the same verdict on every machine. */
const statesMax = 200_000;

/**
 * Each transfer may or may not have taken effect. Returns a connected group of them in which no choice gives
 * the differences of its accounts, or `undecided` if the search of a group has reached the limit.
 */
export function findUnexplainedGroup(
  moves: readonly Move[],
  differences: ReadonlyMap<string, number>,
): readonly Move[] | 'undecided' | undefined {
  let isUndecided = false;
  for (const group of splitIntoGroups(moves)) {
    const accounts = [...new Set(group.flatMap(({ from, to }) => [from, to]))];
    const wanted = accounts.map((name) => differences.get(name) ?? 0);
    const exists = hasSubset(listSteps(sortByAccount(group), accounts), wanted);
    if (exists === false) return group;
    isUndecided ||= exists === null;
  }
  return isUndecided ? 'undecided' : undefined;
}

function splitIntoGroups(moves: readonly Move[]): readonly (readonly Move[])[] {
  const parents = new Map<string, string>();
  const rootOf = (name: string): string => {
    const parent = parents.get(name);
    return parent === undefined ? name : rootOf(parent);
  };
  for (const { from, to } of moves)
    if (rootOf(from) !== rootOf(to)) parents.set(rootOf(from), rootOf(to));
  return [...Map.groupBy(moves, ({ from }) => rootOf(from)).values()];
}

/** Puts the accounts with the fewest transfers first, because a wrong choice shows soonest there. */
function sortByAccount(moves: readonly Move[]): readonly Move[] {
  const counts = Map.groupBy(
    moves.flatMap(({ from, to }) => [from, to]),
    (name) => name,
  );
  const order = [...counts].sort(([, a], [, b]) => a.length - b.length).map(([name]) => name);
  const ranksOf = ({ from, to }: Move) => [order.indexOf(from), order.indexOf(to)];
  const keyOf = (move: Move) =>
    Math.min(...ranksOf(move)) * order.length + Math.max(...ranksOf(move));
  return moves.toSorted((a, b) => keyOf(a) - keyOf(b));
}

/** What one transfer does to one account, and the bounds of what the later transfers can do to it. */
interface Change {
  readonly account: number;
  readonly by: number;
  readonly least: number;
  readonly most: number;
}

type Step = readonly Change[];

function listSteps(moves: readonly Move[], accounts: readonly string[]): readonly Step[] {
  const bounds = new Map<string, { least: number; most: number }>();
  const change = (name: string, by: number): Change => {
    const { least, most } = bounds.get(name) ?? { least: 0, most: 0 };
    bounds.set(name, { least: least + Math.min(by, 0), most: most + Math.max(by, 0) });
    return { account: accounts.indexOf(name), by, least, most };
  };
  return moves
    .toReversed()
    .map(({ from, to, amount }) => [change(from, -amount), change(to, amount)])
    .toReversed();
}

/** null: the search has reached its limit. */
function hasSubset(steps: readonly Step[], wanted: readonly number[]): boolean | null {
  const seen = new Set<string>();
  const stack = [{ at: 0, left: wanted }];
  for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
    const { at, left } = state;
    const step = steps[at];
    if (step === undefined || left.every((amount) => amount === 0)) return true;
    const key = `${at} ${left}`;
    if (seen.has(key)) continue;
    if (seen.add(key).size > statesMax) return null;
    const taken = [...left];
    for (const { account, by } of step) taken[account] = Number(left[account]) - by;
    const fits = (rest: readonly number[]) =>
      step.every(
        ({ account, least, most }) =>
          Number(rest[account]) >= least && Number(rest[account]) <= most,
      );
    // The stack returns the last choice first, so that is the one that leaves less to explain.
    const choices = sizeOf(taken) < sizeOf(left) ? [left, taken] : [taken, left];
    for (const rest of choices.filter(fits)) stack.push({ at: at + 1, left: rest });
  }
  return false;
}

function sizeOf(amounts: readonly number[]): number {
  return amounts.reduce((sum, amount) => sum + amount ** 2, 0);
}
