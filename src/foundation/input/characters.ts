// Finds the characters that web pages and word processors add to text: spaces that are not U+0020,
// characters without width, and curly quotes. Outside of quotes they change the meaning of a file without
// changing how it looks, so parsers reject them with an error that names the character.

export interface StrayCharacter {
  /** Position in the text that was searched. */
  readonly index: number;
  /** For example `U+200B (zero-width space)`. */
  readonly name: string;
}

const names: readonly (readonly [RegExp, string])[] = [
  [/[\u00A0\u2007\u202F]/, 'no-break space'],
  [/\u00AD/, 'soft hyphen'],
  [/\u200B/, 'zero-width space'],
  [/\u200C/, 'zero-width non-joiner'],
  [/\u200D/, 'zero-width joiner'],
  [/\u2060/, 'word joiner'],
  [/\uFEFF/, 'byte order mark'],
  [/\p{Bidi_Control}/u, 'directional mark'],
  [/\p{Zs}/u, 'special space'],
  [/[\p{Zl}\p{Zp}]/u, 'line separator'],
  [/\p{Cc}/u, 'control character'],
  [/\p{Quotation_Mark}/u, 'curly quote'],
];

const invisible = /(?![ \t\n\r])[\p{Z}\p{Cc}\p{Cf}]/gu;
const curlyQuote = /[\u2018-\u201F]/;
/** Matches emoji and scripts other than Latin, in which some invisible characters are legitimate. */
const otherScript = /(?!\p{Script=Latin})[\p{L}\p{M}\p{So}\p{Sk}\u3001-\u303F]/u;
/** Joiners, and the tags of flag emoji. These may also end a word. */
const joiner = /\u200C|\u200D|[\u{E0020}-\u{E007F}]/u;

/** The first invisible character, except those that belong to a word in another script or an emoji. */
export function findInvisible(text: string): StrayCharacter | null {
  if (/^[ -~]*$/.test(text)) return null;
  for (const { 0: character, index } of text.matchAll(invisible)) {
    const before = [...text.slice(Math.max(0, index - 2), index)].at(-1) ?? '';
    const isInside = index + character.length < text.length && !/[\p{Cc}\uFEFF]/u.test(character);
    const isText = joiner.test(character)
      ? otherScript.test(before) || joiner.test(before)
      : otherScript.test(before) && isInside;
    if (!isText) return strayAt(text, index);
  }
  return null;
}

/**
 * Checks an unquoted key, symbol or value. A curly quote at its start was probably meant as a straight
 * quote.
 */
export function findStrayInWord(word: string): StrayCharacter | null {
  return curlyQuote.test(word.charAt(0)) ? strayAt(word, 0) : findInvisible(word);
}

/** Checks JSON, or a line that a parser has rejected. Text in double quotes is data, and is skipped. */
export function findStrayInSyntax(text: string): StrayCharacter | null {
  const syntax = withoutStrings(text);
  const found = [syntax.search(invisible), syntax.search(curlyQuote)].filter((at) => at >= 0);
  return found.length === 0 ? null : strayAt(text, Math.min(...found));
}

/** Masks the content of JSON strings. All other characters keep their positions. */
export function withoutStrings(text: string): string {
  return text.replace(/"[^"\\\n]*(?:\\.[^"\\\n]*)*"/g, ({ length }) => '"'.repeat(length));
}

function strayAt(text: string, index: number): StrayCharacter {
  const code = text.codePointAt(index) ?? 0;
  const [, kind = 'invisible character'] =
    names.find(([pattern]) => pattern.test(String.fromCodePoint(code))) ?? [];
  return { index, name: `U+${code.toString(16).toUpperCase().padStart(4, '0')} (${kind})` };
}

export const strayHint = 'delete the character, or type a plain space or quote in its place';
