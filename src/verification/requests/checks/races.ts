// Checks a race against the serial orders of its requests: first its data, and then its responses.

import { formatStatus, isServerFailure } from '../plans/survey.ts';
import {
  doubts,
  type Finding,
  isFinding,
  type Serial,
  toDoubt,
  type Verdict,
} from '../report/findings.ts';
import type { Attempt } from '../runs/observations.ts';
import { trialTuning, variantTuning } from '../tuning.ts';
import { effectOf, type References, type TrialResult } from './references.ts';
import { checkData, checkFailedAttempt, formatStatuses, listSerialOrders } from './shared.ts';

/** The response that each request gets by itself. */
type UsualResponses = ReadonlyMap<string, Attempt | undefined>;

const withDistinct = { relations: ['amount', 'time', 'distinct'] } as const;

export async function checkRace(references: References, result: TrialResult): Promise<Verdict[]> {
  const { attempts, plan } = result;
  const { order } = plan.experiment;
  const usual = new Map<string, Attempt | undefined>();
  for (const id of order) usual.set(id, (await references.run({ order: [id] })).attempts[0]);
  // A request that gets its usual refusal has happened, like a wrong password that must be counted.
  const happened = attempts.map(({ isSuccess, status }, at) => {
    const alone = usual.get(String(order[at]));
    return isSuccess || (!alone?.isSuccess && status === alone?.status);
  });
  const controls = listSerialOrders(order, happened);
  // A request that is held alone for its webhook or job can fail with a timeout of the service.
  if (order.length === 1)
    return happened[0]
      ? checkData(references, result, controls, () => 'overtaken')
      : checkFailedAttempt(references, result);
  const options = (await repeatsValue(references, result, controls)) && withDistinct;
  const fitting = await selectBySuccesses(references, result, controls);
  const ofData = await checkData(references, { ...result, ...options }, fitting, () => 'race');
  // An accepted difference must not hide two winners.
  const verdicts = [...ofData, ...(await checkWinners(references, result, controls, usual))];
  return verdicts.some(isFinding)
    ? verdicts
    : [...verdicts, ...(await checkStatuses(references, result))];
}

/**
 * A cancellation may miss a payment that succeeds at that time, and refund nothing. The data is then that of
 * the order in which the payment is refused. So a control counts only if the same requests succeed in it.
 */
async function selectBySuccesses(
  references: References,
  result: TrialResult,
  controls: readonly Serial[],
): Promise<readonly Serial[]> {
  const listSuccesses = ({ plan, attempts }: TrialResult) =>
    plan.experiment.order.filter((_, at) => attempts[at]?.isSuccess);
  const fits = async (control: Serial) => {
    const run = await references.run(control);
    const theirs = listSuccesses(run);
    return run.writes === null || listSuccesses(result).every((id) => theirs.includes(id));
  };
  // Four requests have many orders, so these run only if the closest does not fit.
  const closest = await references.match(effectOf(result), controls);
  if (closest === null || (await fits(closest.serial))) return controls;
  const fitting: Serial[] = [];
  for (const control of controls) if (await fits(control)) fitting.push(control);
  // If none fits, the race has two winners.
  return fitting.length > 0 ? fitting : controls;
}

/**
 * True if the requests store one value where the controls store different ones, as with invoice numbers.
 * Chance or the clock can do that too, so it must recur in variants whose steps are a second apart.
 */
async function repeatsValue(
  references: References,
  result: TrialResult,
  controls: readonly Serial[],
): Promise<boolean> {
  const {
    experiment,
    faults: [hold],
  } = result.plan;
  const match = hold && (await references.match(effectOf(result), controls, withDistinct));
  if (!hold || !match?.comparison.relations.includes('distinct')) return false;
  const { confirmations, pauseMs } = variantTuning;
  const faults = [{ ...hold, durationMs: hold.durationMs + 2 * pauseMs }];
  for (let number = 1; number <= confirmations; number++) {
    const usual = (await references.runVariant(match.serial, number)).plan.experiment.variant;
    const variant = { ...usual, number, delayMs: trialTuning.earlyRetryMs };
    const again = await references.runTrial({
      faults,
      experiment: { ...experiment, variant, pauseMs },
    });
    // The longer hold may exceed a timeout of the service. Such a run refutes nothing.
    if (again.hasMissedFault || formatStatuses(again) !== formatStatuses(result)) continue;
    const { comparison } = await references.compare(effectOf(again), match.serial, {
      isThorough: true,
      relations: ['distinct'],
    });
    if (comparison.relations.length === 0) return false;
  }
  return true;
}

/**
 * If two users book the last seat, the second write can hide the first, and only the responses show the bug.
 * Equal requests are no exception, because a voucher must work only once.
 */
async function checkWinners(
  references: References,
  result: TrialResult,
  controls: readonly Serial[],
  usual: UsualResponses,
): Promise<Finding[]> {
  const { plan } = result;
  // A form is refused by a redirect to another page than the one that its request gets by itself.
  const isWinner = (id: string, attempt: Attempt | undefined) =>
    attempt?.isSuccess &&
    (references.survey.options.isSuccess || attempt.redirect === usual.get(id)?.redirect);
  const listWinners = ({ plan, attempts }: TrialResult) =>
    plan.experiment.order.filter((id, at) => isWinner(id, attempts[at]));
  const winners = listWinners(result);
  if (winners.length < 2) return [];
  const outcomes = new Set<string>();
  let lacksControl = false;
  // A long gap would let a reservation expire. The gap of the race itself lets a short lock expire.
  for (const gapMs of new Set([0, plan.faults[0]?.durationMs ?? 0]))
    for (const { order } of controls.toReversed()) {
      const control = await references.run({ order, gapMs });
      const theirs = listWinners(control);
      const hasSameUsers = new Set(theirs).size >= new Set(winners).size;
      if (hasSameUsers && theirs.length >= winners.length) return [];
      lacksControl ||= control.writes === null;
      if (order.length === result.attempts.length)
        outcomes.add(formatStatuses(control, formatStatus));
    }
  const detail = `${formatStatuses(result, formatStatus)} instead of ${[...outcomes].join(', or ')}`;
  const finding: Finding = { kind: 'two-winners', severity: 'failure', plan, detail };
  return [lacksControl ? toDoubt(finding, doubts.control) : finding];
}

async function checkStatuses(references: References, result: TrialResult): Promise<Verdict[]> {
  const { plan, attempts } = result;
  const outcomes = new Set<string>();
  let alwaysSucceeds = true;
  for (const serial of listSerialOrders(plan.experiment.order)) {
    const control = await references.run(serial);
    if (outcomes.add(formatStatuses(control)).has(formatStatuses(result))) return [];
    alwaysSucceeds &&= control.attempts.every(({ isSuccess }) => isSuccess);
  }
  const detail = `${formatStatuses(result)} instead of ${[...outcomes].join(', or ')}`;
  return alwaysSucceeds && attempts.some(isServerFailure)
    ? [{ kind: 'race-error', severity: 'warning', plan, detail }]
    : [{ note: `a race gets ${detail}` }];
}
