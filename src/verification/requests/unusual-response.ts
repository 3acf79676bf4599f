// A command has no `isSuccess`, so on real processes dsys cannot know whether `200 {"ok": false}` is a
// failure. It only sees that a value differs from the runs without faults, and asks the user what that means.

import { identify } from './causes.ts';
import { type Finding, formatFinding } from './findings.ts';
import { isNested, pageField, queryMark, textPath } from './http-exchange.ts';
import type { Attempt } from './observations.ts';
import { hasNewPhrase } from './page-text.ts';
import type { References } from './references.ts';
import type { Wording } from './wording.ts';

type Leaves = Attempt['leaves'];

/**
 * Returns the name of a top-level value in which a success differs from the runs without faults, and from
 * `others`. Nested values do not count, because many services return the object that they have stored.
 * The values in the query of a redirect count too, and so does the text of a page.
 */
export async function findUnusualValue(
  references: References,
  { isSuccess, leaves, fields }: Attempt,
  others: readonly Attempt[] = [],
): Promise<string | undefined> {
  if (!references.survey.settings.real || !isSuccess) return undefined;
  const { once } = references;
  const runs = [await references.run(once), await references.runVariant(once)];
  const [plain = {}, variant = {}] = runs.map(({ attempts }) => attempts[0]?.leaves);
  const nested = new Set(Object.keys(plain).filter(isNested).map(nameOf));
  const hasMarkup = fields?.includes(pageField) && /^\s*</.test(leaves[textPath] ?? '');
  const path = Object.keys(leaves).find((path) => {
    if (path === textPath)
      return hasNewPhrase(leaves[path] ?? '', {
        plain: plain[path] ?? '',
        variant: variant[path] ?? '',
        others: others.map((other) => other.leaves[path] ?? ''),
        stored: (runs[0]?.writes ?? []).flatMap(({ before, after }) =>
          [before, after].flatMap((row) => Object.values(row ?? {})),
        ),
      });
    // In an HTML page, the leaf '' is the start of the markup. It may show stored data, so a change there is
    // no sign of an error.
    if (path === '' && hasMarkup) return false;
    return (
      !nested.has(nameOf(path)) &&
      others.every((other) => other.leaves[path] !== leaves[path]) &&
      differs(path, leaves, plain, variant)
    );
  });
  return path === undefined ? undefined : nameOf(path);
}

export function formatDoubt(finding: Finding, wording: Wording): string {
  const accept = wording.formatAccept(identify([finding]));
  const advice = `If that reports a failure, pass ${accept}; otherwise it is a bug`;
  return `${formatFinding(finding, wording)}. ${advice}`;
}

/** Of a value with a generated part, only the words count that both runs without faults have. */
function differs(path: string, leaves: Leaves, plain: Leaves, variant: Leaves): boolean {
  if (plain[path] === variant[path]) return leaves[path] !== plain[path];
  const [own = [], ours = [], theirs = []] = [leaves, plain, variant].map((each) =>
    each[path]?.split(/\s+/),
  );
  return ours.some((word) => theirs.includes(word) && !own.includes(word));
}

function nameOf(path: string): string {
  if (path.startsWith(queryMark)) return path.slice(queryMark.length);
  return path.split('.')[1] ?? 'body';
}
