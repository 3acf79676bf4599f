// For work that may fail without harm, such as reading a file that has just vanished or a half-written line.

/** Returns null if `work` throws. */
export function ifPossible<Result>(work: () => Result): Result | null {
  try {
    return work();
  } catch {
    return null;
  }
}

/** Returns false if `work` throws. */
export function succeeds(work: () => unknown): boolean {
  return ifPossible(() => [work()]) !== null;
}
