// What the sessions of the programs have done in one run, as their backends report it. The decoded log lacks
// this: commits without rows, changes of the schema, and the time of a message outside a transaction.

import type { TurnResult, Wait } from './backend.ts';

export class Activity {
  /** Grows whenever the schema may have changed. It is 0 while the schema is that of the setup. */
  schemaVersion = 0;
  schemaChangedMs = 0;
  /** The times of the commits, by the ids of their transactions. */
  readonly commits = new Map<number, number>();
  /** Gets the number of rows that each commit has changed. */
  onCommit: ((rows: number) => void) | null = null;
  /** The sessions whose current transaction has run DDL, which takes effect only when it commits. */
  readonly #definers = new Set<number>();
  readonly #logEnds: { readonly position: number; readonly atMs: number }[] = [];

  /** `before` is what the session has waited for until this turn. */
  onTurn(pid: number, before: Wait | null, result: TurnResult, atMs: number): void {
    const { wait, outcomes, hasDefinition } = result;
    if (hasDefinition) this.#definers.add(pid);
    if (before?.reason === 'Commit:' && outcomes[0] === 'commit') {
      this.commits.set(before.transactionId, atMs);
      this.onCommit?.(before.rows);
    }
    if (this.#definers.has(pid) && outcomes.includes('commit')) {
      this.schemaVersion += 1;
      this.schemaChangedMs = atMs;
    }
    if (!wait?.isInTransaction) this.#definers.delete(pid);
    if (wait !== null && wait.logUntil > wait.logFrom)
      this.#logEnds.push({ position: wait.logUntil, atMs });
  }

  /** Returns when the log has reached this position. */
  findTime(position: number): number {
    return (
      (this.#logEnds.find((end) => end.position >= position) ?? this.#logEnds.at(-1))?.atMs ?? 0
    );
  }
}

/**
 * True if the turn that ends with `wait` has written something. A write to an unlogged table only takes a
 * transaction id. A read can extend the log too, because it cleans up pages, but it takes no id.
 */
export function hasWritten(before: Wait | null, wait: Wait): boolean {
  const { transactionId, logFrom, logUntil } = wait;
  return transactionId !== 0 && (transactionId !== before?.transactionId || logUntil > logFrom);
}
