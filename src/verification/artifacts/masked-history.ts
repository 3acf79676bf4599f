// Masks the secrets in a history without changing what a checker finds in it. Numbers, structure and the
// words of the format stay, equal texts get equal masks, and different texts get different ones.

import { parseEdn } from '../checkers/history/file-rows.ts';
import { isLog } from '../checkers/history/formats.ts';
import { findSecretItems, isSecretField, isWord, type Secrets } from './secrets.ts';

const literal = String.raw`"[^"\\\n]*(?:\\.[^"\\\n]*)*"`;
/** A string of JSON or EDN, or anything else between their punctuation, such as a keyword. */
const token = new RegExp(String.raw`${literal}|[^\s,()[\]{}";]+`, 'g');
/** A field of JSON or EDN, with its value if that is a string or a keyword. */
const field = new RegExp(
  String.raw`(?:"([\w?.-]+)"\s*:|(?<=[\s,{]):([\w?.-]+))(?=\s*(${literal}|:[\w?-]+)?)`,
  'g',
);
const number = /^:?[+-]?\d[\d.eE+-]*[NM]?$/;
const logEvent = /\s:(invoke|ok|fail|info)\s/;

/** Words that have a meaning in the history formats, so masking them would change what a checker finds. */
const fixedWords = ['append', 'nemesis', 'jepsen.util', 'null', 'true', 'false'];
const fieldsWithWords = ['f', 'type', 'Type'];

export function maskHistory(text: string, secrets: Secrets): string {
  const masker = new HistoryMasker(text, secrets);
  const hasMessages = isLog(text);
  const maskLine = (line: string) =>
    (hasMessages ? !logEvent.test(line) : /^\s*;/.test(line))
      ? secrets.mask(line)
      : line.replace(token, (found) => masker.maskToken(found));
  return text.split('\n').map(maskLine).join('\n');
}

class HistoryMasker {
  readonly #secrets: Secrets;
  /**
   * The words of the history format, such as field names. They are not masked even where they are used as
   * keys or values, because a checker may compare the two.
   */
  readonly #words = new Set(fixedWords);
  /** The texts that are replaced as a whole. */
  readonly #hidden = new Set<string>();
  /**
   * The appended strings. In a history that appends strings, a read returns several of them joined
   * together.
   */
  readonly #pieces = new Set<string>();
  readonly #pieceLengths: readonly number[];
  /** The replacement of each changed piece. No two pieces may get the same one. */
  readonly #replacements = new Map<string, string>();
  readonly #taken = new Set<string>();

  constructor(history: string, secrets: Secrets) {
    this.#secrets = secrets;
    secrets.avoidMasksIn(history);
    if (history.includes('\\u'))
      for (const [found] of history.matchAll(token)) secrets.avoidMasksIn(decode(found));
    for (const { 0: label, 1: jsonName, 2: ednName, 3: value, index } of history.matchAll(field)) {
      const name = jsonName ?? ednName ?? '';
      if (isWord(name)) this.#words.add(name);
      if (value !== undefined && fieldsWithWords.includes(name)) this.#words.add(decode(value));
      if (value?.startsWith('"') && isSecretField(name, decode(value)))
        this.#hidden.add(decode(value));
      for (const item of findSecretItems(name, history, index + label.length))
        this.#hidden.add(decode(`"${item.value}"`));
    }
    const values = findValuesOfAppends(history);
    for (const { text, isWritten } of values) if (isWritten && text !== '') this.#pieces.add(text);
    const lengths = new Set([...this.#pieces].map((piece) => piece.length));
    this.#pieceLengths = [...lengths].sort((a, b) => b - a);
    for (const { text } of values) this.#hideIfSpread(text);
  }

  maskToken(found: string): string {
    const text = decode(found);
    if (number.test(found) || this.#words.has(text)) return found;
    const masked = this.#split(text)
      .map((piece) => this.#maskPiece(piece))
      .join('');
    if (masked === text) return found;
    return found.startsWith('"') ? JSON.stringify(masked) : found.slice(0, -text.length) + masked;
  }

  #maskPiece(text: string): string {
    // If the history has increments, leave numeric strings unmasked. A later increment may add to that value,
    // and the checker must be able to verify the sum.
    const isCount = this.#words.has('incr') && number.test(text);
    if (isCount || this.#words.has(text)) return text;
    const known = this.#replacements.get(text);
    if (known !== undefined) return known;
    let masked = this.#hidden.has(text) ? this.#secrets.maskWhole(text) : this.#secrets.mask(text);
    if (masked === text) return text;
    // Make sure that different texts stay different. For example, one secret followed by `2` could become
    // `REDACTED2`, which may also be the mask of another secret.
    while (this.#taken.has(masked)) masked = this.#secrets.newMask();
    this.#taken.add(masked);
    this.#replacements.set(text, masked);
    return masked;
  }

  /** If a secret appears only when several pieces are joined, hides each of those pieces. */
  #hideIfSpread(text: string): void {
    const masked = this.#secrets.mask(text);
    if (masked === text) return;
    const pieces = this.#split(text);
    if (pieces.map((piece) => this.#secrets.mask(piece)).join('') === masked) return;
    for (const piece of pieces) this.#hidden.add(piece);
  }

  /** Splits a text into known pieces, longest first. A remainder that nobody wrote stays in one piece. */
  #split(text: string): readonly string[] {
    const pieces: string[] = [];
    for (let at = 0; at < text.length;) {
      const known = this.#pieceLengths.find((size) => this.#pieces.has(text.slice(at, at + size)));
      const end = at + (known ?? text.length);
      pieces.push(text.slice(at, end));
      at = end;
    }
    return pieces;
  }
}

const stringValue = new RegExp(String.raw`(?:"value"\s*:|:value)\s*(${literal})`, 'g');

/** Empty unless the history has operations that append to a string. */
function findValuesOfAppends(history: string): { text: string; isWritten: boolean }[] {
  if (!/(?:"f"\s*:\s*"|:f\s+:)append\b/.test(history)) return [];
  return history.split('\n').flatMap((line) => {
    const isWritten = /(?:"f"\s*:\s*"|:f\s+:)(append|write|put|cas)\b/.test(line);
    return [...line.matchAll(stringValue)].map(([, found = '']) => ({
      text: decode(found),
      isWritten,
    }));
  });
}

/** Returns the text of a string, or the name of a keyword. */
function decode(found: string): string {
  if (!found.startsWith('"')) return found.replace(/^:(?=.)/, '');
  if (!found.includes('\\')) return found.slice(1, -1);
  const forms = parseEdn(found);
  return 'kind' in forms ? found : String(forms[0]?.value);
}
