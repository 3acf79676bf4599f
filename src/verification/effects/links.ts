// Generated values differ between runs, but the places that share one do not: a foreign key is the id of its
// row, and a mail has the token that was stored. This counts such links within one effect.

import querystring from 'node:querystring';
import { textTuning } from '../requests/tuning.ts';
import { placeOf } from './changes.ts';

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
  /** How many of its cells have such a value. Two rows that refer to one account count twice. */
  readonly cells: number;
}

const word = /[\w-]+/g;
/** A value is found by its first word, or if it has this length, by so many of its first characters. */
const prefixLength = 24;

/** Returns the links by their two places. */
export function countLinks(values: readonly GeneratedValue[]): ReadonlyMap<string, Link> {
  const sources = values.filter(({ isTime }) => !isTime);
  const findSources = createFinder(sources.map(({ value }) => trim(value)).filter(Boolean));
  const targets = new Map<string, Set<string>>();
  // A token in a URL is percent-encoded.
  for (const each of values)
    for (const text of new Set([each.value, querystring.unescape(each.value)]))
      for (const found of findSources(text))
        targets.set(found, (targets.get(found) ?? new Set<string>()).add(placeOf(each)));
  const links = new Map<string, Link>();
  for (const [place, ofPlace] of Map.groupBy(sources, placeOf)) {
    const { table, column } = ofPlace[0] as GeneratedValue;
    for (const [value, { length }] of Map.groupBy(ofPlace, (each) => trim(each.value)))
      for (const target of targets.get(value) ?? []) {
        const key = `${place} ${target}`;
        const { count = 0, cells = 0 } = links.get(key) ?? {};
        if (target !== place)
          links.set(key, { table, column, target, count: count + 1, cells: cells + length });
      }
  }
  return links;
}

/** Leaves what lies between the first word and the last, so that Base64 matches without its padding. */
function trim(value: string): string {
  return /[\w-](?:.*[\w-])?/s.exec(value)?.[0] ?? '';
}

/**
 * Returns a function that finds the values in a text. A value must begin and end where a word does, so the
 * id 12 is not found in 5123. Only a few lengths are tried at each word, instead of all values.
 */
function createFinder(values: readonly string[]): (text: string) => readonly string[] {
  const all = new Set(values);
  const lengths = new Map<string, Set<number>>();
  const endings = new Set<string>();
  const endingOf = (text: string, from: number, length: number) =>
    `${length} ${text.slice(from + Math.max(0, length - prefixLength), from + length)}`;
  for (const value of all) {
    if (value.length > textTuning.containedLengthMax) continue;
    const start =
      value.length < prefixLength ? value.match(word)?.[0] : value.slice(0, prefixLength);
    lengths.set(String(start), (lengths.get(String(start)) ?? new Set<number>()).add(value.length));
    endings.add(endingOf(value, 0, value.length));
  }
  return (text) => {
    const candidates = [...text.matchAll(word)].flatMap(({ 0: first, index }) =>
      [first, text.slice(index, index + prefixLength)]
        .flatMap((start) => [...(lengths.get(start) ?? [])])
        .filter((length) => !/[\w-]/.test(text.charAt(index + length)))
        .filter((length) => endings.has(endingOf(text, index, length)))
        .map((length) => text.slice(index, index + length)),
    );
    return [trim(text), ...candidates].filter((candidate) => all.has(candidate));
  };
}
