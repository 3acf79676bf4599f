// Generated values differ between runs, but the places that share one do not: a foreign key is the id of its
// row, and a mail has the token that was stored. This counts such links within one effect.

import { groupBy, placeOf } from './changes.ts';

export interface GeneratedValue {
  readonly table: string;
  readonly column: string;
  readonly value: string;
}

export interface Link {
  readonly table: string;
  readonly column: string;
  /** The other table and column. */
  readonly target: string;
  /** How many different values of the column are words of the target. */
  readonly count: number;
}

const word = /[\w-]+/g;
/** A date, or a time since 1970. Two rows have the same one only if no retry falls between them. */
const time = /^[\d-]{10,}$/;

/** Returns the links by their two places. */
export function countLinks(values: readonly GeneratedValue[]): ReadonlyMap<string, Link> {
  const targets = new Map(values.map(({ value }) => [value, new Set<string>()]));
  for (const each of values)
    for (const [text] of each.value.matchAll(word))
      if (!time.test(text)) targets.get(text)?.add(placeOf(each));
  const links = new Map<string, Link>();
  for (const [place, ofPlace] of groupBy(values, placeOf)) {
    const { table, column } = ofPlace[0] as GeneratedValue;
    const distinct = new Set(ofPlace.map(({ value }) => value));
    for (const target of [...distinct].flatMap((value) => [...(targets.get(value) ?? [])])) {
      const key = `${place} ${target}`;
      const count = (links.get(key)?.count ?? 0) + 1;
      if (target !== place) links.set(key, { table, column, target, count });
    }
  }
  return links;
}
