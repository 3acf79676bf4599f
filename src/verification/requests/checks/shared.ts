// The checks that races and faults have in common.

import { type Change, netChanges } from '../../effects/changes.ts';
import { type Comparison, fingerprint, type MaskedChange } from '../../effects/reference.ts';
import { listDifferentPlaces } from '../../effects/side-by-side.ts';
import { formatOutcome, isServerFailure } from '../plans/survey.ts';
import {
  doubts,
  type Finding,
  type Kind,
  type Match,
  type Serial,
  toDoubt,
  type Verdict,
} from '../report/findings.ts';
import type { Attempt, Limitation } from '../runs/observations.ts';
import { experimentTuning } from '../tuning.ts';
import { allowMail } from './extra-mail.ts';
import {
  type CompareOptions,
  differsOnlyInValues,
  distanceOf,
  effectOf,
  type References,
  type TrialResult,
} from './references.ts';

/** Finds what is wrong with a run whatever its data is. The failures come last, the gravest first. */
export function checkRun(result: TrialResult): readonly Finding[] {
  const { plan, attempts, writes, failure, limitations = [] } = result;
  const severity = 'failure';
  if (attempts.some(({ status }) => status === 'timeout'))
    return [{ kind: 'hang', severity, plan }];
  if (writes === null) return [{ kind: 'error', severity, plan, detail: String(failure) }];
  const details = [
    ['open-transaction', result.openTransaction],
    ['reused-key', result.reusedKey],
  ] as const;
  return [
    ...limitations.map((each) => ({ ...each, severity: severityOf(each), plan })),
    ...details.flatMap(([kind, detail]) =>
      detail === null ? [] : ({ kind, severity, plan, detail } as const),
    ),
  ];
}

/** The user has allowed that server, and so knows that its state is not compared. */
function severityOf({ kind }: Limitation): Finding['severity'] {
  return kind === 'allowed-server' ? 'warning' : 'unknown';
}

/**
 * The final data must be that of one of the controls, and the rest of the path must pass. A difference is
 * not a failure if it is confined to bookkeeping, or if one of the controls could not be completed.
 */
export async function checkData(
  references: References,
  result: TrialResult & Pick<CompareOptions, 'relations'>,
  controls: readonly Serial[],
  classify: (match: Match) => Kind,
): Promise<Verdict[]> {
  const { plan, attempts, relations } = result;
  const effect = effectOf(result);
  const options = { relations, mail: allowMail(result) };
  const closest = await references.match(effect, controls, options);
  if (closest === null) return [{ kind: 'no-control', severity: 'unknown', plan }];
  if (distanceOf(closest) === 0) return checkRestOfPath(references, result, closest);
  const describe = (match: Match): Finding => {
    const kind = classify(match);
    const last = attempts.at(-1) as Attempt;
    const isRetryRefused = attempts.length > 1 && !last.isSuccess;
    const evidence = kind === 'no-recovery' ? { detail: formatOutcome(last) } : { match };
    return { kind, severity: 'failure', plan, ...evidence, isRetryRefused };
  };
  for (const control of controls)
    if ((await references.run(control)).writes === null)
      return [toDoubt(describe(closest), doubts.control)];
  const rest =
    (await references.match(effect, controls, { ...options, omitsBookkeeping: true })) ?? closest;
  // With another control, the difference would include more than the bookkeeping.
  const whole = (await references.match(effect, [rest.serial], options)) ?? closest;
  // A log of all requests also has a row for an attempt that has failed. Anything else could be a loss.
  const logsAttempt = whole.comparison.missing.length === 0 && attempts.some(isServerFailure);
  const ofBookkeeping: Finding = logsAttempt
    ? { ...describe(whole), severity: 'warning' }
    : toDoubt(describe(whole), doubts.bookkeeping);
  if (distanceOf(rest) === 0) {
    // A service may well go on without a log entry after a fault. But none means to lose an update in a
    // race, or to write other rows although all its requests succeed.
    const isRace =
      plan.experiment.kind === 'race' &&
      (differsOnlyInValues(whole.comparison) || attempts.every(({ isSuccess }) => isSuccess));
    const finding = isRace ? describe(whole) : ofBookkeeping;
    return [finding, ...(await checkRestOfPath(references, result, rest))];
  }
  const [ours, all] = [rest, whole].map(({ comparison }) => `${listDifferentPlaces(comparison)}`);
  return [describe(rest), ...(ours === all ? [] : [ofBookkeeping])];
}

/** People often do not retry, so a failed attempt should leave all of the request's effect, or none. */
export async function checkFailedAttempt(
  references: References,
  result: TrialResult,
): Promise<Finding[]> {
  const { once, twice, without } = references;
  const untilRetry = (run: TrialResult) => effectOf(run, run.attempts[1]?.sentMs);
  const compare = async (effect: readonly Change[]) =>
    (await references.compare(effect, once)).comparison;
  const { equal, extra } = await compare(netChanges(without.writes));
  // The work of earlier requests goes on without this one.
  const anyway = new Set([...equal, ...extra].map(fingerprint));
  const isOwn = (change: MaskedChange) => !anyway.has(fingerprint(change));
  // If the retry comes early, even a success has not ended its background work by then.
  const pending = new Set(
    (await compare(untilRetry(await references.run(twice)))).missing.map(fingerprint),
  );
  const match = await references.match(untilRetry(result), [once]);
  if (match === null) return [];
  const comparison = {
    ...match.comparison,
    equal: match.comparison.equal.filter(isOwn),
    extra: match.comparison.extra.filter(isOwn),
    missing: match.comparison.missing.filter((change) => !pending.has(fingerprint(change))),
  };
  if (comparison.missing.length === 0 || !hasEffect(comparison)) return [];
  return [
    {
      kind: 'partial',
      plan: result.plan,
      match: { serial: once, comparison },
      severity: 'warning',
    },
  ];
}

export function hasEffect({ equal, extra }: Comparison): boolean {
  return equal.length + extra.length > 0;
}

/** The path may rely on a literal id, a short-lived token, a rate limit, or one order of its requests. */
export async function checkRestOfPath(
  references: References,
  result: TrialResult,
  { serial, comparison }: Match,
): Promise<Verdict[]> {
  const { plan, failure, attempts, crashed } = result;
  const { order, times = 1 } = plan.experiment;
  if (failure === null)
    return comparison.repeated.map(({ table }) => ({ note: `${table} can get duplicates` }));
  const isSingle = references.target.requests.length === 1;
  if (!isSingle && formatStatuses(await references.run(serial)) !== formatStatuses(result))
    return [];
  const sameSends = {
    order: attempts.flatMap(() => references.once.order),
    ...(times > 1 && { gapMs: experimentTuning.repeatMs }),
    ...(crashed.length > 0 && { restarts: crashed }),
  };
  const passes = (control: TrialResult) => control.hasResumed && control.failure === null;
  for (const control of [serial, ...(isSingle ? [sameSends] : listSerialOrders(order))])
    if (!passes(await references.run(control))) return [];
  const variant = await references.runVariant(isSingle ? references.once : serial);
  return passes(variant) ? [{ kind: 'path', severity: 'failure', plan, detail: failure }] : [];
}

export function formatStatuses(
  { attempts }: TrialResult,
  format = ({ status }: Attempt) => `${status}`,
): string {
  return attempts.map(format).sort().join(' and ');
}

/** All orders of the requests, the shortest first. One that is not required may count as never sent. */
export function listSerialOrders(ids: readonly string[], required = ids.map(() => true)): Serial[] {
  let orders: (readonly string[])[] = [[]];
  for (const [at, id] of ids.entries()) {
    const longer = orders.flatMap((order) =>
      [...order.keys(), order.length].map((i) => order.toSpliced(i, 0, id)),
    );
    orders = required[at] ? longer : [...orders, ...longer];
  }
  const distinct = new Map(orders.map((order) => [order.join(), order]));
  return [...distinct.values()].sort((a, b) => a.length - b.length).flatMap(toSerials);
}

/** A service may treat a request differently if it comes right after another. */
function toSerials(order: readonly string[]): readonly Serial[] {
  if (order.length < 2) return [{ order }];
  return order.length === 2 ? [{ order }, { order, gapMs: 0 }] : [{ order, gapMs: 0 }];
}
