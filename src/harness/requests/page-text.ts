// Decides whether a page says something that it does not say without faults. Pages are compared by their
// phrases, each of which begins at a tag or at a line break.

export interface UsualPages {
  /** What differs between these two is generated, like a token or a time. */
  readonly plain: string;
  readonly variant: string;
  readonly others: readonly string[];
  /** The old and new values of the rows that the request changes. */
  readonly stored: readonly string[];
}

/**
 * After a lost write, a page may lack a row, or show an old value or another total. That does not report a
 * failure, so missing phrases, stored words and numbers do not count.
 */
export function hasNewPhrase(
  page: string,
  { plain, variant, others, stored }: UsualPages,
): boolean {
  const storedWords = new Set(stored.flatMap(listLetters));
  const isData = (word: string) =>
    /\d/.test(word) || listLetters(word).every((each) => storedWords.has(each));
  const withoutData = (phrase: string) =>
    phrase
      .split(' ')
      .filter((word) => !isData(word))
      .join(' ');
  const known = new Set(['', ...[plain, variant, ...others].flatMap(listPhrases).map(withoutData)]);
  const isNew = (phrase: string) => !known.has(withoutData(phrase));
  const changed = subtract(page, plain);
  if (!changed.some(isNew)) return false;
  // Each generated phrase explains only one, so that a token cannot explain the word "Error" as well.
  const left = [...changed.filter((each) => !isNew(each)), ...changed.filter(isNew)].map((each) =>
    each.split(' '),
  );
  for (const pattern of listPatterns(plain, variant)) {
    const at = left.findIndex(
      (words) =>
        words.length === pattern.length &&
        pattern.every((word, i) => word === null || word === words[i]),
    );
    if (at >= 0) left.splice(at, 1);
  }
  return left.some((words) => isNew(words.join(' ')));
}

/** Returns the generated phrases, with null for each generated word. The most specific ones come first. */
function listPatterns(plain: string, variant: string): readonly (readonly (string | null)[])[] {
  const fixed = new Set(subtract(variant, plain).flatMap((phrase) => phrase.split(' ')));
  return subtract(plain, variant)
    .map((phrase) => phrase.split(' ').map((word) => (fixed.has(word) ? word : null)))
    .sort((a, b) => b.filter(Boolean).length - a.filter(Boolean).length);
}

function subtract(page: string, other: string): readonly string[] {
  const phrases = new Set(listPhrases(other));
  return listPhrases(page).filter((phrase) => !phrases.has(phrase));
}

function listPhrases(page: string): readonly string[] {
  return page.split(/[<\n]+/).map((phrase) => phrase.replaceAll(/[\s"',;(){}>]+/g, ' ').trim());
}

function listLetters(text: string): readonly string[] {
  return text.toLowerCase().match(/\p{L}+/gu) ?? [];
}
