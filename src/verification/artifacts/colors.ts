// Searches a text as if it had no color codes, because those may stand between a name and its value.

/** A part of a text. */
export interface Span {
  readonly at: number;
  readonly value: string;
}

/**
 * Matches a color code. Its escape character may be escaped itself, as in JSON, or replaced by a space in
 * a quoted log.
 */
const colorCode = new RegExp(
  [
    String.raw`(?:\x1b|\^\[|\\{1,8}(?:u001[bB]|x1[bB]|033|e))\[[\d;:]{0,64}[mK]`,
    String.raw` \[[\d;]{1,64}m`,
  ].join('|'),
  'g',
);

/**
 * Replaces the spans that `find` returns, in order, for the text without color codes. The codes around
 * them are kept.
 */
export function replaceSpans(
  text: string,
  find: (plain: string) => Iterable<Span>,
  replace: (value: string) => string,
): string {
  const codes = text.matchAll(colorCode);
  let code: RegExpMatchArray | undefined;
  let skipped = 0;
  const placeInText = (at: number) => {
    code ??= codes.next().value;
    while (code?.index !== undefined && code.index <= at + skipped) {
      skipped += code[0].length;
      code = codes.next().value;
    }
    return at + skipped;
  };
  let result = '';
  let copied = 0;
  for (const { at, value } of find(text.replace(colorCode, ''))) {
    const start = placeInText(at);
    const end = placeInText(at + value.length - 1) + 1;
    result += text.slice(copied, start) + replace(text.slice(start, end));
    copied = end;
  }
  return result + text.slice(copied);
}
