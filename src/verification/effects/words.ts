// Finds the generated words of a text or a name, so that they do not keep the rest from being compared. In
// `Invoice 7: open /pay?token=5f3a`, the token differs between runs, and the invoice number must not.

import { textTuning } from '../requests/tuning.ts';

/**
 * The finer way also splits URLs, and scripts without spaces. It splits Base64 at random places, so the
 * coarser way remains for that. A timestamp counts as one word.
 */
const waysToSplit = [
  /((?:(?!(?<=\d{4}-\d\d-\d\d) \d\d:)[\s"'<>&?,;()/=\P{ASCII}])+)/u,
  /((?:(?!(?<=\d{4}-\d\d-\d\d) \d\d:)[\s"'<>&?,;()])+)/,
];
const plainWord = /^[\p{L}:-]{5,}$/u;
/** If all words of a list are generated, their number is still compared. */
const list = /^[,; ]*\*([,; ]+\*)+[,; ]*$/;
const nameSeparators = /([._])/;

/** Learns which words of the texts in one place differ between runs, and replaces them with asterisks. */
export class WordMask {
  /** The ways to split that have worked for all variants so far, the best first. */
  #candidates = waysToSplit.map((separators) => new Positions(separators));

  /** `ours` are the texts of the plain run, and `theirs` those of a variant. */
  learn(ours: readonly string[], theirs: readonly string[]): void {
    if (ours.some(({ length }) => length > textTuning.lengthMax)) this.giveUp();
    this.#candidates = this.#candidates.filter((each) => each.learn(ours, theirs));
  }

  /** Masks the texts as a whole. */
  giveUp(): void {
    this.#candidates = [];
  }

  /** Returns null if the whole text is generated. */
  apply(text: string): string | null {
    return this.#candidates[0]?.apply(text) ?? null;
  }
}

/** The positions of the generated words, for one way to split texts. */
class Positions {
  readonly #separators: RegExp;
  /** By the number of parts that a text has. */
  readonly #positions = new Map<number, Set<number>>();
  /** The masked texts of the plain run. */
  #templates: readonly string[] = [];

  constructor(separators: RegExp) {
    this.#separators = separators;
  }

  /** Returns false if the words of the runs do not line up, or if nothing is left to compare. */
  learn(ours: readonly string[], theirs: readonly string[]): boolean {
    const byLength = (texts: readonly string[]) =>
      Map.groupBy(
        texts.map((text) => text.split(this.#separators)),
        ({ length }) => String(length),
      );
    const others = byLength(theirs);
    for (const [length, texts] of byLength(ours)) {
      const positions = this.#positions.get(Number(length)) ?? new Set<number>();
      const counterparts = others.get(length);
      if (counterparts === undefined) return false;
      this.#positions.set(Number(length), positions);
      const allWords = new Set(counterparts.flat());
      for (let at = 0; at < Number(length); at++) {
        const words = new Set(counterparts.map((parts) => parts[at]));
        const different = texts
          .map((parts) => String(parts[at]))
          .filter((word) => !words.has(word));
        // A word that has only moved shows that the order is generated, as that of headers can be.
        if (different.some((word) => plainWord.test(word) && allWords.has(word))) return false;
        if (different.length > 0) positions.add(at);
      }
    }
    const templates = [...new Set(ours.map((text) => this.apply(text)))];
    this.#templates = templates.slice(0, textTuning.templatesMax);
    const masked = new Set(theirs.map((text) => this.apply(text)));
    return (
      templates.every((template) => masked.has(template)) &&
      templates.some((template) => /[\p{L}\p{N}]/u.test(template) || list.test(template))
    );
  }

  apply(text: string): string {
    const parts = text.split(this.#separators);
    const positions = this.#positions.get(parts.length);
    // A generated word such as a password can have a separator in this run, although it had none before.
    if (positions === undefined)
      return this.#templates.find((template) => matchesPattern(template, text)) ?? text;
    return parts.map((part, at) => (positions.has(at) ? '*' : part)).join('');
  }
}

/** An asterisk stands for any text. */
export function matchesPattern(pattern: string, text: string): boolean {
  const [first = '', ...others] = pattern.split('*');
  const last = others.pop();
  if (last === undefined || !text.startsWith(first)) return text === pattern;
  let from = first.length;
  for (const part of others) {
    const at = text.indexOf(part, from);
    if (at < 0) return false;
    from = at + part.length;
  }
  return text.length - last.length >= from && text.endsWith(last);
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
