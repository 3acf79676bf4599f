// Gives the verdict on one trial, by comparing it with runs of the same requests without faults.

import { differencesIn } from '../effects/reference.ts';
import { type Finding, leavesData, type Match, type Serial } from './findings.ts';
import { replacesField } from './http-exchange.ts';
import type { Attempt } from './observations.ts';
import { distanceOf, effectOf, type References, type TrialResult } from './references.ts';
import { formatOutcome, formatStatus, isServerFailure } from './survey.ts';
import { trialTuning, variantTuning } from './tuning.ts';
import { findUnusualValue } from './unusual-response.ts';

/** A note is reported, but does not fail the test. With a doubt, the test does not pass either. */
export type Verdict = Finding | { readonly note: string; readonly isDoubt?: boolean } | null;

export function isFinding(verdict: Verdict): verdict is Finding {
  return verdict !== null && 'kind' in verdict;
}

/** Laravel uses 419. */
const refusalsOfTokens = [401, 403, 419];

/** The run must have its writes. */
export async function checkTrial(
  references: References,
  result: TrialResult,
): Promise<readonly Verdict[]> {
  const { kind, times = 1 } = result.plan.experiment;
  const checks = {
    serial: checkRepetition,
    race: checkRace,
    fault: times > 1 ? checkRecovery : checkFault,
  };
  return [await checks[kind](references, result), noteAssumedFailures(result)].flat();
}

/** If such a response is meant as a success, the retry that follows it hides a lost write. */
function noteAssumedFailures({ plan, attempts }: TrialResult): readonly Verdict[] {
  const { fields: usual = [] } = plan.experiment;
  return attempts.flatMap(({ status, isSuccess, fields = [] }) =>
    !isSuccess && Number(status) < 400 && replacesField(usual, fields)
      ? { note: `status ${status} counts as a failure if the response has: ${fields.join(', ')}` }
      : [],
  );
}

/** Finds what is wrong with a run whatever its data is. */
export function checkRun({
  plan,
  attempts,
  writes,
  failure,
  openTransaction,
  reusedKey,
}: TrialResult): readonly Finding[] {
  if (attempts.some(({ status }) => status === 'timeout')) return [{ kind: 'hang', plan }];
  if (writes === null) return [{ kind: 'error', plan, detail: String(failure) }];
  const details = [
    ['open-transaction', openTransaction],
    ['reused-key', reusedKey],
  ] as const;
  return details.flatMap(([kind, detail]) => (detail === null ? [] : { kind, plan, detail }));
}

async function checkRepetition(references: References, result: TrialResult): Promise<Verdict> {
  const { once } = references;
  if (references.mustBeIdempotent) {
    const match = await references.match(effectOf(result), [once]);
    return (
      match &&
      (findDifference('not-idempotent', result, match) ??
        noteDuplicates(match) ??
        noteRefusal(references))
    );
  }
  const { extra, repeated } = (await references.compare(effectOf(result), once)).comparison;
  const tables = [...extra, ...repeated].map(({ table }) => table);
  if (!result.attempts[1]?.isSuccess) return noteRefusal(references, tables);
  return tables.length === 0 ? null : { note: 'sent twice, it takes effect twice' };
}

/** Names what a failed repetition changes, even if the comparison takes that for bookkeeping. */
export function noteRefusal(
  { changedByRefusal }: References,
  others: readonly string[] = [],
): Verdict {
  const tables = [...new Set([...changedByRefusal, ...others])].join(', ');
  return tables === '' ? null : { note: `sent again, it fails, but still changes ${tables}` };
}

async function checkRace(
  references: References,
  result: TrialResult,
): Promise<Verdict | Finding[]> {
  const { attempts, plan } = result;
  const { order } = plan.experiment;
  // A request that is held alone for its webhook can fail with a timeout of the service. It may then be half
  // done, but has had no retry. The faults test that case, with a retry.
  if (order.length === 1 && !attempts[0]?.isSuccess)
    return excludeDifferences(
      references,
      await references.compare(effectOf(result), references.once),
    );
  const match = await matchRace(references, result);
  if (match === null) return undecided;
  const difference = findDifference(order.length === 1 ? 'overtaken' : 'race', result, match);
  // Both are reported, because an accepted difference must not hide two winners.
  const findings = [
    difference && ((await explainRace(references, result)) ?? difference),
    await checkWinners(references, result),
  ].filter((each) => each !== null);
  if (findings.length > 0) return findings;
  const verdict = await checkRestOfPath(references, result, match);
  if (verdict !== null) return verdict;
  const whole = match.serial.order.length === order.length ? match.serial : toSerials(order)[0];
  const usual = formatStatuses(await references.run(whole));
  return formatStatuses(result) === usual
    ? null
    : { note: `a race gets ${formatStatuses(result)} instead of ${usual}` };
}

/** Returns null unless the data is right when the responses with unusual values count as failures. */
async function explainRace(references: References, result: TrialResult): Promise<Finding | null> {
  const { plan, attempts } = result;
  if (!references.survey.settings.real || references.target.requests.length > 1) return null;
  const { attempts: usual } = await references.run(references.twice);
  const values: (string | undefined)[] = [];
  for (const attempt of attempts) values.push(await findUnusualValue(references, attempt, usual));
  const detail = values.find((each) => each !== undefined);
  if (detail === undefined) return null;
  const isRequired = (at: number) => attempts[at]?.isSuccess === true && values[at] === undefined;
  const serials = listSerialOrders(plan.experiment.order, isRequired);
  const match = await references.match(effectOf(result), serials);
  return match && distanceOf(match) === 0 ? { kind: 'unusual-response', plan, detail } : null;
}

/** Durations and small random numbers can be equal by chance, so that counts only if it recurs. */
async function matchRace(references: References, result: TrialResult): Promise<Match | null> {
  const { experiment, faults } = result.plan;
  const serials = listSerialOrdersOf(result);
  // Without a hold, both requests may put the same millisecond into a name.
  if (faults.length === 0) return references.match(effectOf(result), serials);
  const match = await references.match(effectOf(result), serials, ['amount', 'time', 'distinct']);
  if (!match?.comparison.relations.includes('distinct')) return match;
  for (let number = 1; number <= variantTuning.confirmations; number++) {
    const usual = (await references.runVariant(match.serial, number)).plan.experiment.variant;
    const variant = { ...usual, number, delayMs: trialTuning.earlyRetryMs };
    const again = await references.runTrial({ faults, experiment: { ...experiment, variant } });
    if (again.hasMissedFault) continue;
    const { comparison } = await references.compare(effectOf(again), match.serial, {
      isThorough: true,
      relations: ['distinct'],
    });
    if (comparison.relations.length === 0) return references.match(effectOf(result), serials);
  }
  return match;
}

/**
 * If two users book the last seat, the second write can hide the first, and only the responses show the bug.
 * Equal requests count once, because a client that deletes something twice does not mind two successes.
 */
async function checkWinners(references: References, result: TrialResult): Promise<Finding | null> {
  const { plan } = result;
  const { order: ids } = plan.experiment;
  if (new Set(ids).size < 2) return null;
  // A form is refused by a redirect to another page than the one that its request gets by itself.
  const pages = new Map<string, string | undefined>();
  for (const id of ids)
    pages.set(id, (await references.run({ order: [id] })).attempts[0]?.redirect);
  const isWinner = (id: string, attempt: Attempt | undefined) =>
    attempt?.isSuccess &&
    (references.survey.options.isSuccess || attempt.redirect === pages.get(id));
  const countWinners = ({ plan, attempts }: TrialResult) =>
    new Set(plan.experiment.order.filter((id, at) => isWinner(id, attempts[at]))).size;
  if (countWinners(result) < 2) return null;
  // A long gap would let a reservation expire. The gap of the race itself lets a short lock expire.
  const gaps = new Set([0, plan.faults[0]?.durationMs ?? 0]);
  const outcomes = new Set<string>();
  for (const gapMs of gaps)
    for (const { order } of listSerialOrdersOf(result).reverse()) {
      const serial = await references.run({ order, gapMs });
      if (serial.writes === null || countWinners(serial) >= countWinners(result)) return null;
      if (order.length === ids.length) outcomes.add(formatStatuses(serial, formatStatus));
    }
  const detail = `${formatStatuses(result, formatStatus)} instead of ${[...outcomes].join(', or ')}`;
  return { kind: 'two-winners', plan, detail };
}

function formatStatuses(
  { attempts }: TrialResult,
  format = ({ status }: Attempt) => `${status}`,
): string {
  return attempts.map(format).sort().join(' and ');
}

/**
 * Checks the data after one fault.
 *
 *   the first attempt   the effect must be that of   if it is mostly less   if it is more, or other
 *   succeeds            one request                  lost                   wrong
 *   fails               one request, or two          half-done              leftover
 *
 * Two are allowed because a COMMIT whose response is lost has committed, and the client cannot know that.
 */
async function checkFault(
  references: References,
  result: TrialResult,
): Promise<Verdict | Verdict[]> {
  const { plan, attempts, crashed } = result;
  const { once, twice } = references;
  const isRetried = attempts.length > 1;
  // A deploy is planned, so the service has had the chance to finish the request.
  if (isRetried && plan.faults[0]?.effect.kind === 'deploy')
    return { kind: 'dropped', plan, detail: formatOutcome(attempts[0] as Attempt) };
  const match = await references.match(effectOf(result), isRetried ? [once, twice] : [once]);
  if (match === null) return undecided;
  if (distanceOf(match) === 0) return checkRestOfPath(references, result, match);
  const isRetryRefused = isRetried && !attempts.at(-1)?.isSuccess;
  const finding = { ...describeWrongEffect(result, match), isRetryRefused };
  if (finding.kind === 'no-recovery' && (await hasSpentToken(references, result)))
    return { note: 'some retries are not checked, because its token seems to work only once' };
  if (crashed.length > 0) return checkAgainstRestart(references, result, finding);
  if (isRetried || finding.kind === 'wrong') return finding;
  const detail = await findUnusualValue(references, attempts[0] as Attempt);
  if (detail === undefined) return finding;
  return [
    ...(await checkAsFailure(references, result)),
    { kind: 'unusual-response', plan, detail },
  ];
}

/** If an unusual response reports a failure, the client retries, and that must complete the request. */
async function checkAsFailure(references: References, { plan }: TrialResult): Promise<Verdict[]> {
  const experiment = { ...plan.experiment, isAlwaysRetried: true };
  const result = await references.runTrial({ ...plan, experiment });
  if (result.hasMissedFault) {
    const why = 'the statement that was to get the fault did not recur';
    return [{ note: `a retry of ${experiment.name} is not checked: ${why}`, isDoubt: true }];
  }
  const failure = checkRun(result).find((each) => !leavesData(each));
  return [failure ?? (await checkFault(references, result))].flat();
}

/** A recorded request cannot fetch a new CSRF token, as a browser would before it tries again. */
async function hasSpentToken(references: References, { attempts }: TrialResult): Promise<boolean> {
  const { status } = attempts.at(-1) as Attempt;
  if (!references.survey.settings.real || !refusalsOfTokens.includes(Number(status))) return false;
  return (await references.run(references.twice)).attempts[1]?.status === status;
}

function describeWrongEffect({ plan, attempts }: TrialResult, match: Match): Finding {
  const { equal, missing, extra } = match.comparison;
  const last = attempts.at(-1) as Attempt;
  const hasNoEffect = equal.length + extra.length === 0;
  const isMostlyLess = missing.length > extra.length;
  // Such as a swallowed error of the only INSERT.
  if (hasNoEffect && last.isSuccess) return { kind: 'no-effect', plan, match };
  // Such as a pool that keeps its broken connection. The data is consistent, but the retry fails too.
  if (hasNoEffect) return { kind: 'no-recovery', plan, detail: formatOutcome(last) };
  // Such as a swallowed error of the second INSERT, or a debit that the service itself repeats.
  if (attempts.length === 1) return { kind: isMostlyLess ? 'lost' : 'wrong', plan, match };
  // Such as a user without a team, whose second sign-up is refused, or an order with its items twice.
  return { kind: isMostlyLess ? 'half-done' : 'leftover', plan, match };
}

/** After a crash, the restart alone can explain a difference. Returns `finding` unless it does. */
async function checkAgainstRestart(
  references: References,
  result: TrialResult,
  finding: Finding,
): Promise<Verdict> {
  const restarted = { ...references.once, restarts: result.crashed };
  const [usual] = (await references.run(references.once)).attempts;
  const [attempt] = (await references.run(restarted)).attempts;
  const isAccepted =
    attempt?.isSuccess &&
    attempt.redirect === usual?.redirect &&
    !replacesField(usual.fields ?? [], attempt.fields ?? []);
  // If sessions are kept in memory, the retry gets 401 or a redirect. A real client would log in again.
  if (!isAccepted && result.attempts.length > 1)
    return { note: 'crashes are not checked, because a restart alone makes it fail' };
  // A service may write something when it starts, such as a row for the new process.
  const match = isAccepted ? await references.match(effectOf(result), [restarted]) : null;
  return match !== null && distanceOf(match) === 0 ? null : finding;
}

/** After a repeated fault, any number of attempts may have taken effect. */
async function checkRecovery(references: References, result: TrialResult): Promise<Verdict> {
  const { plan, attempts, crashed } = result;
  const last = attempts.at(-1) as Attempt;
  const match = await references.compare(effectOf(result), references.once);
  const { comparison } = match;
  const hasEffect = comparison.equal.length + comparison.extra.length > 0;
  const hadAllFaults = attempts.length > Number(plan.experiment.times);
  if (
    isServerFailure(last) &&
    crashed.length === 0 &&
    (!hasEffect || (hadAllFaults && (await repeats(references))))
  )
    return { kind: 'no-recovery', plan, detail: formatOutcome(last), isRetryRefused: true };
  return distanceOf(match) === 0
    ? checkRestOfPath(references, result, match)
    : excludeDifferences(references, match);
}

function excludeDifferences({ exclusions }: References, { comparison }: Match): null {
  const tables = differencesIn(comparison).map(({ table }) => table);
  exclusions.add(tables.map((name) => ({ name, reason: 'no-reference' })));
  return null;
}

async function repeats(references: References): Promise<boolean> {
  return (await references.run(references.twice)).attempts.every(({ isSuccess }) => isSuccess);
}

/** The path may rely on a literal id, a short-lived token or a single attempt. That is not a bug. */
async function checkRestOfPath(
  references: References,
  result: TrialResult,
  match: Match,
): Promise<Verdict> {
  const { plan, failure, attempts, crashed } = result;
  const { once, twice, target } = references;
  if (failure === null) return noteDuplicates(match);
  const isSingle = target.requests.length === 1;
  // After different requests, the path may also rely on one order of them, or on their statuses.
  const usual = await references.run(match.serial);
  if (!isSingle && formatStatuses(usual) !== formatStatuses(result)) return null;
  const serials = isSingle
    ? [
        ...(attempts.length > 1 ? [twice] : []),
        ...(crashed.length > 0 ? [{ ...once, restarts: crashed }] : []),
      ]
    : listSerialOrders(plan.experiment.order, () => true);
  const passes = (control: TrialResult) => control.hasResumed && control.failure === null;
  if (!passes(usual) || !passes(await references.runVariant(isSingle ? once : match.serial)))
    return null;
  for (const serial of serials) if (!passes(await references.run(serial))) return null;
  return { kind: 'path', plan, detail: failure };
}

function noteDuplicates({ comparison: { repeated } }: Match): Verdict {
  return repeated[0] ? { note: `${repeated[0].table} can get duplicates` } : null;
}

export const undecided = {
  note: 'some runs are not checked, because it fails when it is repeated or reordered',
};

function findDifference(
  kind: Finding['kind'],
  { plan }: TrialResult,
  match: Match | null,
): Finding | null {
  return match === null || distanceOf(match) === 0 ? null : { kind, plan, match };
}

/** A request that has failed in a race may count as never sent. */
function listSerialOrdersOf({ plan, attempts }: TrialResult): Serial[] {
  return listSerialOrders(plan.experiment.order, (at) => attempts[at]?.isSuccess === true);
}

/** All orders of the requests, the shortest first. One that is not required may count as never sent. */
function listSerialOrders(ids: readonly string[], isRequired: (at: number) => boolean): Serial[] {
  let orders: (readonly string[])[] = [[]];
  for (const [at, id] of ids.entries()) {
    const longer = orders.flatMap((order) =>
      [...order.keys(), order.length].map((i) => order.toSpliced(i, 0, id)),
    );
    orders = isRequired(at) ? longer : [...orders, ...longer];
  }
  const distinct = new Map(orders.map((order) => [order.join(), order]));
  return [...distinct.values()].sort((a, b) => a.length - b.length).flatMap(toSerials);
}

/** A service may treat a request differently if it comes right after another. */
function toSerials(order: readonly string[]): readonly [Serial, ...Serial[]] {
  if (order.length < 2) return [{ order }];
  return order.length === 2 ? [{ order }, { order, gapMs: 0 }] : [{ order, gapMs: 0 }];
}
