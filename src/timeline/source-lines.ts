// Embeds the lines of user code that a timeline refers to, so that the web UI can show them on any machine.

import { readFileSync } from 'node:fs';
import type { Stack } from '../database/events/node-events.ts';
import { ifPossible } from '../foundation/if-possible.ts';
import { shortened } from '../foundation/phrases.ts';
import type { SourceEvent } from './program-events.ts';

const codeLengthMax = 200;

export class Sources {
  readonly #files = new Map<string, readonly string[]>();
  readonly #known = new Set<string>();

  /** Returns source events for the locations in `stack` that have not been seen before. */
  eventsFor(t: number, stack: Stack): readonly SourceEvent[] {
    const places = [...new Set(stack)].filter((place) => !this.#known.has(place));
    return places.map((place) => {
      this.#known.add(place);
      const code = this.textFrom(place, 1);
      return { t, kind: 'source', place, code: shortened(code.trim(), codeLengthMax) };
    });
  }

  /** Returns `count` lines of code, from the line of a location such as `shop.js:12:5`. */
  textFrom(place: string, count: number): string {
    const [, path = '', line] = /^(.*):(\d+):\d+$/.exec(place) ?? [];
    const start = Number(line) - 1;
    return this.#linesOf(path)
      .slice(start, start + count)
      .join('\n');
  }

  #linesOf(path: string): readonly string[] {
    const lines = this.#files.get(path) ?? readLines(path);
    this.#files.set(path, lines);
    return lines;
  }
}

export function readLines(path: string): readonly string[] {
  // The file cannot be read, because a bundler or test runner made up its name. The location alone still
  // helps.
  return ifPossible(() => readFileSync(path, 'utf8').split(/\r\n?|[\n\u2028\u2029]/)) ?? [];
}
