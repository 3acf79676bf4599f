// Generated values differ between runs, but the places that share one do not: a foreign key is the id of its
// row, and a mail has the token that was stored. This counts such links within one effect.

import querystring from 'node:querystring';
import { groupBy, placeOf } from './changes.ts';

export interface GeneratedValue {
  readonly table: string;
  readonly column: string;
  readonly value: string;
  /** Two rows have the same time only if no retry falls between them, so times have no links. */
  readonly isTime: boolean;
}

export interface Link {
  readonly table: string;
  readonly column: string;
  /** The other table and column. */
  readonly target: string;
  /** How many different values of the column occur in the target. */
  readonly count: number;
}

const word = /[\w-]+/g;
const dayMs = 86_400_000;

/** Returns the links by their two places. */
export function countLinks(values: readonly GeneratedValue[]): ReadonlyMap<string, Link> {
  const sources = values.filter(({ isTime }) => !isTime);
  const findSources = createFinder(sources.map(({ value }) => trim(value)));
  const targets = new Map<string, Set<string>>();
  // A token in a URL is percent-encoded.
  for (const each of values)
    for (const text of new Set([each.value, querystring.unescape(each.value)]))
      for (const found of findSources(text))
        targets.set(found, (targets.get(found) ?? new Set<string>()).add(placeOf(each)));
  const links = new Map<string, Link>();
  for (const [place, ofPlace] of groupBy(sources, placeOf)) {
    const { table, column } = ofPlace[0] as GeneratedValue;
    const distinct = new Set(ofPlace.map(({ value }) => trim(value)));
    for (const target of [...distinct].flatMap((value) => [...(targets.get(value) ?? [])])) {
      const key = `${place} ${target}`;
      const count = (links.get(key)?.count ?? 0) + 1;
      if (target !== place) links.set(key, { table, column, target, count });
    }
  }
  return links;
}

/**
 * True if a value has followed the clock from one run to another, which was at most `spanMs` later. A random
 * number of ten digits also reads as a time, but differs by years.
 */
export function followsClock(one: string, other: string, spanMs: number): boolean {
  if (!/^[\d.]+$/.test(one)) {
    const parse = (text: string) => Date.parse(text) || Date.parse(`2000-01-01 ${text}`);
    return Math.abs(parse(one) - parse(other)) <= spanMs + dayMs;
  }
  // Since 2001, a time has ten digits in seconds, and three more in each smaller unit.
  const digits = one.split('.', 1).join().length;
  const unitMs = 10 ** (13 - digits);
  return (
    digits >= 10 && digits % 3 === 1 && Math.abs(Number(one) - Number(other)) * unitMs <= spanMs
  );
}

/** Leaves what lies between the first word and the last, so that Base64 matches without its padding. */
function trim(value: string): string {
  return /[\w-](?:.*[\w-])?/s.exec(value)?.[0] ?? '';
}

/**
 * Returns a function that finds the values in a text. A value must begin and end where a word does, so the
 * id 12 is not found in 5123. Its first word and its length say where to look, which keeps this linear.
 */
function createFinder(values: readonly string[]): (text: string) => readonly string[] {
  const all = new Set(values);
  const lengths = new Map<string, Set<number>>();
  for (const value of all) {
    const first = /^[\w-]*/.exec(value)?.[0] ?? '';
    lengths.set(first, (lengths.get(first) ?? new Set<number>()).add(value.length));
  }
  return (text) =>
    [...text.matchAll(word)].flatMap(({ 0: first, index }) =>
      [...(lengths.get(first) ?? [])]
        .filter((length) => !/[\w-]/.test(text.charAt(index + length)))
        .map((length) => text.slice(index, index + length))
        .filter((candidate) => all.has(candidate)),
    );
}
