// Names the modules that have probably kept state from one run to the next, once two runs of a seed have
// differed. Only programs that are functions have this problem, because files get fresh modules.

import { packageIn, usersLocationIn } from './source-locations.ts';

/**
 * What a program has used. `pool` is a request for so many random bytes that they are probably kept for
 * later.
 */
export type UseKind = 'clock' | 'randomness' | 'pool' | 'timer' | 'call';

interface Use {
  readonly kind: UseKind;
  readonly atMs: number;
  /** The stack trace of the use. V8 formats it only when it is read. */
  readonly stack: string;
}

/**
 * How many uses of clocks, randomness and so on are logged. If a module has kept state from an earlier run,
 * the difference shows early, so the first uses are enough.
 */
const usesMax = 300;
const suspectsMax = 3;

/** The packages that have filled a random pool, in any run, because one pool can last for many runs. */
const poolOwners = new Set<string>();

/** What the programs of one run have asked of their environment. */
export class UseLog {
  readonly #uses: Use[] = [];

  add(kind: UseKind, atMs: number): void {
    if (this.#uses.length >= usesMax && kind !== 'pool') return;
    const use = { kind, atMs, stack: '' };
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 24;
    Error.captureStackTrace(use, this.add);
    Error.stackTraceLimit = stackTraceLimit;
    if (kind === 'pool') for (const owner of packageOf(use)) poolOwners.add(owner);
    else this.#uses.push(use);
  }

  /**
   * Returns the packages and source locations that may have made this run differ from `other`, most likely
   * first.
   */
  suspects(other: UseLog): readonly string[] {
    const differing = this.#firstDifference(other);
    const packages = [...differing.flatMap(packageOf), ...this.#idGenerators(), ...poolOwners];
    const places = differing.flatMap(({ stack }) => usersLocationIn(stack, 'any') ?? []);
    return [...[...new Set(packages)].slice(0, suspectsMax), ...places.slice(0, 1)];
  }

  #firstDifference(other: UseLog): readonly Use[] {
    for (let at = 0; at < usesMax; at++) {
      const one = this.#uses[at];
      const another = other.#uses[at];
      if (one?.kind !== another?.kind || one?.atMs !== another?.atMs)
        return [one ?? [], another ?? []].flat().sort((a, b) => a.atMs - b.atMs);
    }
    return [];
  }

  /**
   * Returns packages that use both the clock and randomness. They typically generate ordered ids and
   * remember the last one.
   */
  #idGenerators(): readonly string[] {
    const usersOf = (wanted: UseKind) =>
      this.#uses.filter(({ kind }) => kind === wanted).flatMap(packageOf);
    const clockReaders = new Set(usersOf('clock'));
    return usersOf('randomness').filter((name) => clockReaders.has(name));
  }
}

function packageOf({ stack }: Use): readonly string[] {
  const name = packageIn(stack);
  return name === null ? [] : [name];
}
