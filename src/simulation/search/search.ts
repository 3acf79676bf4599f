// Searches simulated environments for one in which a user's program fails, and makes that world as simple as
// possible.
//
//   a run without faults ─► cues ─┐
//                         seed ───┴─► plan ─► run ─► invalid? ─► fewer faults ─► story
//                                      ▲       │
//                                      └───────┘ one more fault, at a cue that only this run has reached
//
// Cues are the moments of a program at which a fault is likely to matter. What happens with a seed never
// depends on other seeds, so it can be repeated alone.

import { createHash } from 'node:crypto';
import { DsysError } from '../../foundation/errors.ts';
import {
  type Evidence,
  noEvidence,
  sumEvidence,
  withContext,
  withNothingChecked,
} from '../../verification/checkers/evidence.ts';
import { smallest } from '../cluster/plans/shrink-plan.ts';

/** Everything that a run depends on besides the program, as plain JSON. */
export interface WorldPlan {
  readonly seed: string;
  readonly faults: readonly unknown[];
}

export type Cues = Readonly<Record<string, number>>;

export interface Played {
  /** `unknown`: the run has not come far enough to prove anything. */
  readonly verdict: 'valid' | 'invalid' | 'unknown';
  readonly why: string;
  /** The same for runs that fail in the same way. */
  readonly symptom: string;
  readonly story: readonly string[];
  /** Everything that the program has done, one step on each line. */
  readonly trace: string;
  readonly cues: Cues;
  readonly evidence: Evidence;
  /** The system did not recover from its faults. One such run denies the whole search a pass. */
  readonly isUnresponsive?: boolean;
}

export interface Subject<Plan extends WorldPlan, Run extends Played> {
  /** How many runs can be played at the same time. */
  readonly lanes: number;
  /** null: a world without faults. */
  draw(seed: string, cues: Cues | null): Plan;
  play(plan: Plan): Promise<Run>;
  /** A plan that also hits what the run has newly reached. `known`: the cues of earlier runs of its seed. */
  followUp?(attempt: Attempt<Plan, Run>, known: Cues, round: number): Plan | null;
  /** Plans that may fail in the same way, the simplest first. */
  simpler?(failure: Attempt<Plan, Run>): readonly Plan[];
}

export interface Attempt<Plan, Run> {
  readonly plan: Plan;
  readonly run: Run;
}

/** The attempt is the simplest failure, or else the last run that has the verdict. */
export interface Finding<Plan, Run> extends Attempt<Plan, Run> {
  /** Up to the first failure. */
  readonly seeds: number;
  /** Runs with the verdict `unknown`. */
  readonly undecided: number;
  /** Of all these runs. */
  readonly traceHash: string;
  readonly evidence: Evidence;
}

/** It has no faults. */
export const baselineSeed = '0';
const followUpsMax = 3;
/** So often, a run that passes is repeated to see whether it is deterministic. */
const repeatEvery = 25;
const shrinkRunsMax = 100;
/** If fewer runs have a verdict, the search has none. */
const decidedShareMin = 0.1;

/** Rejects with `not-deterministic`, or with what a run rejects. */
export async function search<Plan extends WorldPlan, Run extends Played>(
  subject: Subject<Plan, Run>,
  seeds: readonly string[],
  onSeed: (run: Run) => void = () => undefined,
): Promise<Finding<Plan, Run>> {
  const calm = await attempt(subject, subject.draw(baselineSeed, null), true);
  const latest = { valid: calm, invalid: calm, unknown: calm };
  const hash = createHash('sha256');
  let [played, undecided, evidence] = [0, 0, noEvidence];
  let unresponsive: Attempt<Plan, Run> | undefined;
  const start = (seed: string, at: number) =>
    playSeed(subject, seed, { cues: calm.run.cues, repeats: at % repeatEvery === 0 });
  for await (const attempts of inOrder(seeds, start, 2 * subject.lanes - 1)) {
    for (const each of attempts) {
      latest[each.run.verdict] = each;
      evidence = sumEvidence(evidence, evidenceOf(each.run));
      if (each.run.isUnresponsive) unresponsive ??= each;
      hash.update(each.run.trace);
    }
    const { run } = attempts.find((each) => each.run.verdict === 'invalid') ?? attempts[0];
    played += 1;
    undecided += Number(run.verdict === 'unknown');
    onSeed(run);
    if (run.verdict === 'invalid') break;
  }
  const totals = {
    seeds: played,
    undecided,
    traceHash: hash.digest('hex').slice(0, 16),
    evidence: withContext(evidence, { faults: evidence.faults }),
  };
  if (latest.invalid.run.verdict === 'invalid')
    return { ...totals, ...(await simplest(subject, latest.invalid)) };
  const isDecided = played - undecided >= played * decidedShareMin;
  return { ...totals, ...(unresponsive ?? latest[isDecided ? 'valid' : 'unknown']) };
}

/** The run of the seed, and its follow-ups up to the first failure. */
async function playSeed<Plan extends WorldPlan, Run extends Played>(
  subject: Subject<Plan, Run>,
  seed: string,
  { cues, repeats }: { readonly cues: Cues; readonly repeats: boolean },
): Promise<readonly [Attempt<Plan, Run>, ...Attempt<Plan, Run>[]]> {
  const first = await attempt(
    subject,
    subject.draw(seed, seed === baselineSeed ? null : cues),
    repeats,
  );
  const followUps: Attempt<Plan, Run>[] = [];
  let [last, known] = [first, cues];
  while (last.run.verdict !== 'invalid' && followUps.length < followUpsMax) {
    const plan = subject.followUp?.(last, known, followUps.length) ?? null;
    if (plan === null) break;
    known = { ...known, ...last.run.cues };
    last = await attempt(subject, plan, false);
    followUps.push(last);
  }
  return [first, ...followUps];
}

/** A run without a verdict proves nothing, neither about its operations nor about its faults. */
function evidenceOf({ verdict, evidence }: Played): Evidence {
  if (verdict !== 'unknown') return evidence;
  const faults = { requested: evidence.faults?.requested ?? [], effective: {} };
  return { ...withNothingChecked(evidence, 'in runs without a verdict'), faults };
}

export function hashOf({ trace }: Played): string {
  return createHash('sha256').update(trace).digest('hex').slice(0, 16);
}

/** Starts up to `ahead` at the same time. */
async function* inOrder<Result>(
  seeds: readonly string[],
  start: (seed: string, at: number) => Promise<Result>,
  ahead: number,
): AsyncGenerator<Result> {
  const open: Promise<Result>[] = [];
  for (const [at, seed] of seeds.entries()) {
    const started = start(seed, at);
    // Its error is thrown when its turn has come, or does not matter.
    started.catch(() => undefined);
    open.push(started);
    if (open.length === ahead) yield* open.splice(0, 1);
  }
  yield* open;
}

async function attempt<Plan extends WorldPlan, Run extends Played>(
  subject: Subject<Plan, Run>,
  plan: Plan,
  repeats: boolean,
): Promise<Attempt<Plan, Run>> {
  const run = await subject.play(plan);
  if (repeats || run.verdict === 'invalid') expectSame(plan.seed, run, await subject.play(plan));
  return { plan, run };
}

const shownLengthMax = 120;

function expectSame(seed: string, one: Played, other: Played): void {
  if (one.trace === other.trace) return;
  const [a, b] = [one.trace.split('\n'), other.trace.split('\n')];
  const step = firstDifference(a, b);
  const [first = 'nothing more', second = 'nothing more'] = [a[step], b[step]];
  const from = Math.max(0, firstDifference(first, second) - shownLengthMax + 30);
  const shown = (line: string) =>
    `${from > 0 ? '…' : ''}${line.slice(from, from + shownLengthMax)}`;
  throw new DsysError({
    code: 'not-deterministic',
    message: [
      `the program is not deterministic: two runs of seed ${seed} differ at step ${step + 1}`,
      `  first run   ${shown(first)}`,
      `  second run  ${shown(second)}`,
    ].join('\n'),
    hint: 'look for state that outlives a run, or for a value that comes from the real machine',
    details: { seed, step: step + 1, first, second },
  });
}

function firstDifference(a: ArrayLike<string>, b: ArrayLike<string>): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}

async function simplest<Plan extends WorldPlan, Run extends Played>(
  subject: Subject<Plan, Run>,
  failure: Attempt<Plan, Run>,
): Promise<Attempt<Plan, Run>> {
  let [best, runs] = [failure, 0];
  const fails = async (plan: Plan): Promise<boolean> => {
    if (++runs > shrinkRunsMax) return false;
    const run = await subject.play(plan);
    const isAlike = run.verdict === 'invalid' && run.symptom === failure.run.symptom;
    if (isAlike) best = { plan, run };
    return isAlike;
  };
  for (let before = null; before !== best; ) {
    before = best;
    for (const plan of subject.simpler?.(best) ?? []) if (await fails(plan)) break;
    await smallest(best.plan.faults, (faults) => fails({ ...best.plan, faults }));
  }
  return best;
}
