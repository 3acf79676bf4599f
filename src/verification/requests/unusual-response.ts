// A command has no `isSuccess`, so on real processes dsys cannot know whether `200 {"ok": false}` is a
// failure. It only sees that a value differs from the runs without faults, and asks the user what that means.

import { identify } from './causes.ts';
import { type Finding, formatFinding } from './findings.ts';
import type { Attempt } from './observations.ts';
import type { References } from './references.ts';
import type { Wording } from './wording.ts';

type Leaves = Attempt['leaves'];

/**
 * Returns the name of a top-level value in which a success differs from the runs without faults, and from
 * `others`. Nested values do not count, because many services return the object that they have stored.
 */
export async function findUnusualValue(
  references: References,
  { isSuccess, leaves }: Attempt,
  others: readonly Attempt[] = [],
): Promise<string | undefined> {
  if (!references.survey.settings.real || !isSuccess) return undefined;
  const { once } = references;
  const runs = [await references.run(once), await references.runVariant(once)];
  const [plain = {}, variant = {}] = runs.map(({ attempts }) => attempts[0]?.leaves);
  const nested = new Set(Object.keys(plain).filter(isNested).map(nameOf));
  const path = Object.keys(leaves).find(
    (path) =>
      !nested.has(nameOf(path)) &&
      others.every((other) => other.leaves[path] !== leaves[path]) &&
      differs(path, leaves, plain, variant),
  );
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

function isNested(path: string): boolean {
  return path.split('.').length > 2;
}

function nameOf(path: string): string {
  return path.split('.')[1] ?? 'body';
}
