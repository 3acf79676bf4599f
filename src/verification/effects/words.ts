// Finds the generated words of a text or a name, so that they do not keep the rest from being compared. In
// `Invoice 7: open /pay?token=5f3a`, the token differs between runs, and the invoice number must not.

import { groupBy } from './changes.ts';

/** These characters do not occur in ids, Base64 or numbers. A timestamp counts as one word. */
const separators = /((?:(?!(?<=\d{4}-\d\d-\d\d) \d\d:)[\s"'<>&?,;()])+)/;
const nameSeparators = /([._])/;

/** Learns which words of the texts in one place differ between runs, and replaces them with asterisks. */
export class WordMask {
  /** By the number of parts that a text has. Null if nothing of the texts can be compared. */
  #positions: Map<number, Set<number>> | null = new Map();

  /** `ours` are the texts of the plain run, and `theirs` those of a variant. */
  learn(ours: readonly string[], theirs: readonly string[]): void {
    const split = (texts: readonly string[]) => texts.map((text) => text.split(separators));
    const others = groupBy(split(theirs), ({ length }) => String(length));
    for (const [length, texts] of groupBy(split(ours), ({ length }) => String(length))) {
      const positions = this.#positions?.get(Number(length)) ?? new Set<number>();
      this.#positions?.set(Number(length), positions);
      for (let at = 0; at < Number(length); at++) {
        const words = new Set(others.get(length)?.map((parts) => parts[at]));
        if (texts.some((parts) => !words.has(parts[at]))) positions.add(at);
      }
    }
    // Generated text with separators of its own, such as a password, shifts the words after it.
    const masked = new Set(theirs.map((text) => this.apply(text)));
    const isAligned = ours.every((text) => masked.has(this.apply(text)));
    if (!isAligned || ours.every((text) => !/[^*\s]/.test(this.apply(text) ?? ''))) this.giveUp();
  }

  /** Masks the texts as a whole. */
  giveUp(): void {
    this.#positions = null;
  }

  /** Returns null if the whole text is generated. */
  apply(text: string): string | null {
    if (this.#positions === null) return null;
    const parts = text.split(separators);
    const positions = this.#positions.get(parts.length);
    return parts.map((part, at) => (positions?.has(at) ? '*' : part)).join('');
  }
}

/**
 * Returns a function that turns `tenant_7.settings` into `tenant_*.settings`. A name is generated if the
 * database of a variant has no table of that name. `ours` and `theirs` are the names of all tables.
 */
export function createNameMask(
  ours: readonly string[],
  theirs: readonly (readonly string[])[],
): (table: string) => string {
  const fixed = intersect([ours, ...theirs]);
  if (ours.every((table) => fixed.has(table))) return (table) => table;
  const fixedWords = intersect(
    [ours, ...theirs].map((tables) =>
      tables.flatMap((table) => (fixed.has(table) ? [] : table.split(nameSeparators))),
    ),
  );
  return (table) => {
    if (fixed.has(table)) return table;
    const parts = table.split(nameSeparators);
    const masked = parts.map((part, at) => (at % 2 === 1 || fixedWords.has(part) ? part : '*'));
    // A random name can have underscores of its own.
    return masked.join('').replaceAll(/\*[*_]*\*/g, '*');
  };
}

function intersect([first = [], ...others]: readonly (readonly string[])[]): ReadonlySet<string> {
  const sets = others.map((each) => new Set(each));
  return new Set(first.filter((item) => sets.every((set) => set.has(item))));
}
