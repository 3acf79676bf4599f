// The rows of the sequence diagram that pass the user's filter, and the current one among them. It knows
// nothing of the browser, so tests can use it.

import { firstWhere } from '../../../../core/model/binary-search.ts';
import { labelOf, lossText, type Row, type RowKind } from '../../../../timeline/diagram.ts';
import type { TimelineHeader } from '../../../../timeline/event.ts';
import { allLanes } from '../../../../timeline/explain/steps.ts';
import { placeText, timeText } from '../descriptions.ts';

export interface Filter {
  /** The search text. Every word must occur, as a whole, in a row's label, lanes or details. */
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
  filter(source: readonly Row[], filter: Filter, opening: TimelineHeader | null): readonly Row[] {
    const key = JSON.stringify(filter);
    if (source !== this.#source || key !== this.#key)
      [this.#source, this.#key, this.#scanned, this.#rows] = [source, key, 0, []];
    const passes = predicateOf(filter, opening);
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

const searchedTexts = new WeakMap<Row, string>();

/** The label and the details of a row. Summarizing is too slow to repeat for every typed letter. */
function searchedText(row: Row): string {
  const known = searchedTexts.get(row);
  if (known !== undefined) return known;
  const loss = row.isLost ? `lost: ${lossText(row)}` : '';
  const full = row.event.kind === 'operation' ? (row.event.fullText ?? '') : '';
  const lanes = row.to === null ? row.from : `${row.from} → ${row.to}`;
  const text = [placeText(row), lanes, labelOf(row), row.text, full, loss].join('\n');
  searchedTexts.set(row, text);
  return text;
}

/** The start or the end of a word. */
const edge = String.raw`(?:(?<![\p{L}\p{N}])|(?![\p{L}\p{N}]))`;

function whole(words: string): string {
  return `${edge}${RegExp.escape(words)}${edge}`;
}

/** Returns a pattern for each word. An arrow joins two words, such as `n2 → n1`. */
function patternsOf(query: string): readonly RegExp[] {
  const words = query.replaceAll(/\s*(→|->)\s*/g, '→').match(/\S+/g) ?? [];
  const sources = words.map((word, at) => {
    const own = whole(word.replaceAll('→', ' → ').trim());
    const name = words[at - 1];
    if (name === undefined || !/^\d+$/.test(word)) return own;
    // `term 3` must not find `term 14, index 3`, but `n2 3` finds any 3.
    return `${whole(`${name} ${word}`)}|^(?!.*${whole(name)} \\d).*${own}`;
  });
  return sources.map((source) => new RegExp(source, 'isu'));
}

function predicateOf(
  { query, hidden, lane }: Filter,
  opening: TimelineHeader | null,
): (row: Row) => boolean {
  const patterns = patternsOf(query);
  // A plain number is not taken for a time, or `1` would find a whole second.
  const time = /^(#|\d+[.:])\d/.test(query) ? query.trim() : null;
  const isAtTime = ({ t }: Row) =>
    time !== null &&
    `${timeText(t, opening, 3)} `.startsWith(time.startsWith('#') ? `${time} ` : time);
  return (row) =>
    !hidden.includes(row.kind) &&
    (lane === null || row.from === lane || row.to === lane || row.from === allLanes) &&
    (isAtTime(row) || patterns.every((pattern) => pattern.test(searchedText(row))));
}
