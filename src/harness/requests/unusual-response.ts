// A command has no `isSuccess`, so on real processes dsys cannot know whether `200 {"ok": false}` is a
// failure. It only sees that a value differs from the runs without faults, and asks the user what that means.

import { allowMail } from '../../verification/requests/checks/extra-mail.ts';
import {
  distanceOf,
  effectOf,
  type References,
  type TrialResult,
} from '../../verification/requests/checks/references.ts';
import { listSerialOrders } from '../../verification/requests/checks/shared.ts';
import type { Finding } from '../../verification/requests/report/findings.ts';
import {
  isNested,
  pageField,
  queryMark,
  textPath,
} from '../../verification/requests/runs/http-exchange.ts';
import type { Attempt } from '../../verification/requests/runs/observations.ts';
import { hasNewPhrase } from './page-text.ts';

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
  if (!isSuccess) return undefined;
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

/** Returns null unless the data is right when the responses with unusual values count as failures. */
export async function explainRace(
  references: References,
  result: TrialResult,
): Promise<Finding | null> {
  const { plan, attempts } = result;
  if (references.target.requests.length > 1) return null;
  const { attempts: usual } = await references.run(references.twice);
  const values: (string | undefined)[] = [];
  for (const attempt of attempts) values.push(await findUnusualValue(references, attempt, usual));
  const detail = values.find((each) => each !== undefined);
  if (detail === undefined) return null;
  const happened = attempts.map(({ isSuccess }, at) => isSuccess && values[at] === undefined);
  const controls = listSerialOrders(plan.experiment.order, happened);
  const match = await references.match(effectOf(result), controls, {
    omitsBookkeeping: true,
    mail: allowMail(result),
  });
  return match && distanceOf(match) === 0
    ? { kind: 'unusual-response', severity: 'unknown', plan, detail }
    : null;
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
