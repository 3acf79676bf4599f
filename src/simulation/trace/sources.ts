// The lines of the user's code that a timeline refers to, so that its page can show them anywhere.

import { readFileSync } from 'node:fs';
import type { Stack } from '../../database/events/node-events.ts';
import { type SourceEvent, shortened } from '../../timeline/program-events.ts';

const codeLengthMax = 200;

export class Sources {
  readonly #files = new Map<string, readonly string[]>();
  readonly #known = new Set<string>();

  /** For the places that no earlier stack has had. */
  eventsFor(t: number, stack: Stack): readonly SourceEvent[] {
    const places = [...new Set(stack)].filter((place) => !this.#known.has(place));
    return places.map((place) => {
      this.#known.add(place);
      const [, path = '', line] = /^(.*):(\d+):\d+$/.exec(place) ?? [];
      const code = this.#linesOf(path)[Number(line) - 1] ?? '';
      return { t, kind: 'source', place, code: shortened(code.trim(), codeLengthMax) };
    });
  }

  #linesOf(path: string): readonly string[] {
    const lines = this.#files.get(path) ?? readLines(path);
    this.#files.set(path, lines);
    return lines;
  }
}

function readLines(path: string): readonly string[] {
  try {
    return readFileSync(path, 'utf8').split(/\r\n?|[\n\u2028\u2029]/);
  } catch {
    // A bundler or a test runner has made the name up. The place alone still helps.
    return [];
  }
}
