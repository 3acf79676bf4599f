// What the sessions of the programs have done in one run, as their backends report it. The decoded log lacks
// this: commits without rows, changes of the schema, and the time of a message outside a transaction.

import { Activity } from '../../verification/postgres/write-log.ts';
import type { TurnResult, Wait } from './backend.ts';

export class BackendActivity extends Activity {
  /** The sessions whose current transaction has run DDL, which takes effect only when it commits. */
  readonly #definers = new Set<number>();

  onTurn(pid: number, { wait, commits, hasDefinition }: TurnResult, atMs: number): void {
    if (hasDefinition) this.#definers.add(pid);
    for (const { transactionId, rows } of commits) {
      if (transactionId !== 0) this.commits.set(transactionId, atMs);
      this.onCommit?.(rows);
    }
    if (this.#definers.has(pid) && commits.length > 0) {
      this.schemaVersion += 1;
      this.schemaChangedMs = atMs;
    }
    if (!wait?.isInTransaction) this.#definers.delete(pid);
    if (wait !== null && wait.logPosition !== this.logEnds.at(-1)?.position)
      this.logEnds.push({ position: wait.logPosition, atMs });
  }
}

/**
 * True if a turn has written something. `before` is what its session had waited for. The position of the log
 * cannot tell, because a read extends the log too when it cleans up a page.
 */
export function hasWritten(before: Wait | null, { wait, hasDefinition }: TurnResult): boolean {
  if (wait === null || wait.transactionId === 0) return false;
  return wait.transactionId !== before?.transactionId || wait.hasTouchedRows || hasDefinition;
}
