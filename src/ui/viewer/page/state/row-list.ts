// The rows of the sequence diagram that pass the user's filter, and the current one among them. It knows
// nothing of the browser, so tests can use it.

import { firstWhere } from '../../../../core/model/binary-search.ts';
import { lossText, type Row, type RowKind } from '../../../../timeline/diagram.ts';
import { allLanes } from '../../../../timeline/explain/steps.ts';

export interface Filter {
  /** The search text. Every word must occur in a row's text, lanes or connection. */
  readonly query: string;
  /** The kinds of rows to hide. Faults and failures cannot be hidden. */
  readonly hidden: readonly RowKind[];
  /** Shows only what this lane sends, receives or does. Null shows all lanes. */
  readonly lane: string | null;
}

export class RowList {
  #source: readonly Row[] = [];
  #key = '';
  #scanned = 0;
  #rows: Row[] = [];
  /**
   * The row that the user chose. Its time alone would not identify it, because several rows can have the
   * same.
   */
  chosen: Row | null = null;

  /**
   * Returns the rows that pass the filter. If `source` has only grown since the last call, just the new
   * rows are tested.
   */
  filter(source: readonly Row[], filter: Filter): readonly Row[] {
    const key = JSON.stringify(filter);
    if (source !== this.#source || key !== this.#key)
      [this.#source, this.#key, this.#scanned, this.#rows] = [source, key, 0, []];
    const passes = predicateOf(filter);
    for (; this.#scanned < source.length; this.#scanned++) {
      const row = source[this.#scanned];
      if (row !== undefined && passes(row)) this.#rows.push(row);
    }
    return this.#rows;
  }

  /**
   * Returns the index of the chosen row if it has this time, or else of the last row up to `t`. -1 if there
   * is none.
   */
  indexAt(t: number): number {
    const rows = this.#rows;
    const last = firstWhere(rows, (row) => row.t > t) - 1;
    for (let at = last; this.chosen?.t === t && rows[at]?.t === t; at--)
      if (rows[at] === this.chosen) return at;
    return last;
  }
}

function predicateOf({ query, hidden, lane }: Filter): (row: Row) => boolean {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const matches = (row: Row): boolean => {
    const loss = row.isLost ? `lost ${lossText(row)}` : '';
    const full = row.event.kind === 'operation' ? (row.event.fullText ?? '') : '';
    const text = [row.from, row.to, row.connection, row.text, full, loss].join(' ').toLowerCase();
    return words.every((word) => text.includes(word));
  };
  return (row) =>
    !hidden.includes(row.kind) &&
    (lane === null || row.from === lane || row.to === lane || row.from === allLanes) &&
    (words.length === 0 || matches(row));
}
