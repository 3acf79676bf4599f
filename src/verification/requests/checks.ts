// Gives the verdict on one trial, by comparing it with runs of the same requests without faults.

import type { Finding, Match, Serial } from './findings.ts';
import { matchesAny } from './http-exchange.ts';
import type { Attempt } from './observations.ts';
import { distanceOf, effectOf, type References, type TrialResult } from './references.ts';
import { formatOutcome, isServerFailure } from './survey.ts';

/** A note is reported, but does not fail the test. */
export type Verdict = Finding | { readonly note: string } | null;

export async function checkTrial(references: References, result: TrialResult): Promise<Verdict> {
  const { kind, times = 1 } = result.plan.experiment;
  const checks = {
    serial: checkRepetition,
    race: checkRace,
    fault: times > 1 ? checkRecovery : checkFault,
  };
  return checkLiveness(result) ?? checks[kind](references, result);
}

export function checkLiveness({
  plan,
  attempts,
  writes,
  failure,
  openTransaction,
}: TrialResult): Finding | null {
  if (attempts.some(({ status }) => status === 'timeout')) return { kind: 'hang', plan };
  if (writes === null) return { kind: 'error', plan, detail: String(failure) };
  return openTransaction === null
    ? null
    : { kind: 'open-transaction', plan, detail: openTransaction };
}

export function mustBeIdempotent({ target, survey }: References): boolean {
  return target.requests.some(
    (each) =>
      each.hasIdempotencyKey || each.isWebhook || matchesAny(survey.options.idempotent, each),
  );
}

async function checkRepetition(references: References, result: TrialResult): Promise<Verdict> {
  const { once } = references;
  if (mustBeIdempotent(references)) {
    const match = await references.match(effectOf(result), [once]);
    return match && (findDifference('not-idempotent', result, match) ?? noteDuplicates(match));
  }
  const { extra, repeated } = (await references.reference(once)).compare(effectOf(result));
  const tables = [...new Set([...extra, ...repeated].map(({ table }) => table))];
  if (tables.length === 0) return null;
  return result.attempts[1]?.isSuccess
    ? { note: 'sent twice, it takes effect twice' }
    : { note: `sent again, it fails, but still changes ${tables.join(', ')}` };
}

async function checkRace(references: References, result: TrialResult): Promise<Verdict> {
  const { attempts, plan } = result;
  const { order } = plan.experiment;
  // A timeout of the service has ended the request, and the faults cover what follows from that.
  if (order.length === 1 && !attempts[0]?.isSuccess) return null;
  const match = await references.match(effectOf(result), listSerialOrders(order, attempts));
  if (match === null) return undecided;
  const finding =
    findDifference(order.length === 1 ? 'overtaken' : 'race', result, match) ??
    (await checkRestOfPath(references, result, match));
  if (finding !== null) return finding;
  const whole = match.serial.order.length === order.length ? match.serial : toSerials(order)[0];
  const statusesOf = (each: TrialResult) =>
    each.attempts
      .map(({ status }) => status)
      .sort()
      .join(' and ');
  const usual = statusesOf(await references.run(whole));
  return statusesOf(result) === usual
    ? null
    : { note: `a race gets ${statusesOf(result)} instead of ${usual}` };
}

async function checkFault(references: References, result: TrialResult): Promise<Verdict> {
  const { attempts, crashed } = result;
  const { once, twice } = references;
  const isRetried = attempts.length > 1;
  if (isRetried && result.plan.faults[0]?.effect.kind === 'deploy')
    return { kind: 'dropped', plan: result.plan, detail: formatOutcome(attempts[0] as Attempt) };
  const serials = isRetried ? [once, twice] : [once];
  // A restart may write something, or lose a session that was kept in memory.
  const restarted = crashed.length === 0 ? [] : [{ ...once, restarts: crashed }];
  const match = await references.match(effectOf(result), serials);
  if (match === null) return undecided;
  if (distanceOf(match) === 0) return checkRestOfPath(references, result, match);
  for (const serial of restarted) {
    const isAccepted = (await references.run(serial)).attempts[0]?.isSuccess;
    if (!isAccepted && isRetried)
      return { note: 'crashes are not checked, because a restart alone makes it fail' };
    const other = isAccepted ? await references.match(effectOf(result), [serial]) : null;
    if (other !== null && distanceOf(other) === 0) return null;
  }
  const [incomplete, wrong] = isRetried
    ? (['half-done', 'leftover'] as const)
    : (['lost', 'wrong'] as const);
  const { equal, missing, extra } = match.comparison;
  const last = attempts.at(-1) as Attempt;
  if (equal.length + extra.length === 0)
    return last.isSuccess
      ? findDifference('no-effect', result, match)
      : { kind: 'no-recovery', plan: result.plan, detail: formatOutcome(last) };
  return findDifference(missing.length > extra.length ? incomplete : wrong, result, match);
}

/** After a repeated fault, any number of attempts may have taken effect. */
async function checkRecovery(references: References, result: TrialResult): Promise<Verdict> {
  const { plan, attempts, crashed } = result;
  const last = attempts.at(-1) as Attempt;
  const serial = references.once;
  const comparison = (await references.reference(serial)).compare(effectOf(result));
  const hasEffect = comparison.equal.length + comparison.extra.length > 0;
  const hadAllFaults = attempts.length > Number(plan.experiment.times);
  if (
    isServerFailure(last) &&
    crashed.length === 0 &&
    (!hasEffect || (hadAllFaults && (await repeats(references))))
  )
    return { kind: 'no-recovery', plan, detail: formatOutcome(last) };
  const match = { serial, comparison };
  return distanceOf(match) === 0 ? checkRestOfPath(references, result, match) : null;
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
  const { once, twice } = references;
  if (failure === null) return noteDuplicates(match);
  const controls = [
    await references.run(match.serial),
    await references.runVariant(once),
    ...(attempts.length > 1 ? [await references.run(twice)] : []),
    ...(crashed.length > 0 ? [await references.run({ ...once, restarts: crashed })] : []),
  ];
  if (controls.every((each) => each.hasResumed && each.failure === null))
    return { kind: 'path', plan, detail: failure };
  return null;
}

function noteDuplicates({ comparison: { repeated } }: Match): Verdict {
  return repeated[0] ? { note: `${repeated[0].table} can get duplicates` } : null;
}

const undecided = {
  note: 'some runs are not checked, because it fails when it is repeated or reordered',
};

function findDifference(
  kind: Finding['kind'],
  { plan }: TrialResult,
  match: Match | null,
): Finding | null {
  return match === null || distanceOf(match) === 0 ? null : { kind, plan, match };
}

/** All orders of the requests, the shortest first. A request that has failed may count as never sent. */
function listSerialOrders(ids: readonly string[], attempts: readonly Attempt[]): readonly Serial[] {
  let orders: (readonly string[])[] = [[]];
  for (const [at, id] of ids.entries()) {
    const longer = orders.flatMap((order) =>
      [...order.keys(), order.length].map((i) => order.toSpliced(i, 0, id)),
    );
    orders = attempts[at]?.isSuccess ? longer : [...orders, ...longer];
  }
  const distinct = new Map(orders.map((order) => [order.join(), order]));
  return [...distinct.values()].sort((a, b) => a.length - b.length).flatMap(toSerials);
}

/** A service may treat a request differently if it comes right after another. */
function toSerials(order: readonly string[]): readonly [Serial, ...Serial[]] {
  if (order.length < 2) return [{ order }];
  return order.length === 2 ? [{ order }, { order, gapMs: 0 }] : [{ order, gapMs: 0 }];
}
