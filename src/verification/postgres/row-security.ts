// Finds the tables whose row-level security a request skips, because no policy applies to a superuser. The
// server tells each client whether it is one, also after SET ROLE.

import type { Write } from '../effects/changes.ts';
import type { Message } from '../protocols/message.ts';
import type { Limitation } from '../requests/runs/observations.ts';
import { isNamed, listWords } from './named-tables.ts';

export class RowSecurity {
  readonly #ofSuperuser = new Set<string>();
  #hasOtherRole = false;

  /** Takes the messages of one trial. */
  onMessage({ role, sql, isSuperuser }: Message): void {
    if (role !== 'response' || sql === undefined) return;
    if (isSuperuser) this.#ofSuperuser.add(sql);
    if (isSuperuser === false) this.#hasOtherRole = true;
  }

  /**
   * `tables` have row-level security. The log shows neither reads nor who has written, so a table also
   * counts if a statement of a superuser names it, and only then if other roles are in use.
   */
  listLimitations(tables: readonly string[], writes: readonly Write[]): readonly Limitation[] {
    if (tables.length === 0 || this.#ofSuperuser.size === 0) return [];
    const written = new Set(this.#hasOtherRole ? [] : writes.map(({ table }) => table));
    const words = listWords(this.#ofSuperuser);
    return tables
      .filter((table) => written.has(table) || isNamed(table, words))
      .map((detail) => ({ kind: 'row-security', detail }));
  }
}
