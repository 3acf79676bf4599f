// A scan yields single entries to programs, and whole pages to the commands of dsys.

import type { Pages } from '../../foundation/pages.ts';
import type { Entries, Entry } from './api.ts';
import { withJson } from './json-values.ts';

/** Its value is a part of the received frame, so whoever keeps it keeps the whole frame in memory. */
export type PagedEntry = Omit<Entry, 'json'>;

type Source = AsyncGenerator<readonly PagedEntry[]>;

const sources = new WeakMap<object, Source>();

/** An option for a second scan that reads the same state as the one with this cursor. */
export const sameState = Symbol('cursor');

export interface SameState {
  readonly [sameState]?: string;
}

export function scanOf(pages: Source, origin: Pick<Entries, 'cursor'>): Entries {
  const scan = withCursor(ownEntries(pages), origin);
  sources.set(scan, pages);
  return scan;
}

export function withCursor(
  entries: AsyncIterable<Entry>,
  origin: Pick<Entries, 'cursor'>,
): Entries {
  return Object.defineProperty(entries, 'cursor', { get: () => origin.cursor }) as Entries;
}

/** The generator that was passed to `scanOf`. */
export function sourceOf(scan: object): Source | undefined {
  return sources.get(scan);
}

/** A scan that is recorded or traced notes each entry that is taken, so each of its pages has one. */
export function pagesOf(scan: AsyncIterable<Entry>): Pages<PagedEntry> {
  return sourceOf(scan) ?? singly(scan);
}

async function* ownEntries(pages: Source): AsyncGenerator<Entry, void, undefined> {
  for await (const page of pages)
    for (const entry of page)
      yield withJson(entry.key, { ...entry, value: new Uint8Array(entry.value) });
}

async function* singly(scan: AsyncIterable<Entry>): Pages<Entry> {
  for await (const entry of scan) yield [entry];
}
