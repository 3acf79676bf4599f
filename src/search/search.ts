// Searches simulated worlds for one in which a user's program fails, and makes that world as simple as
// possible.
//
//   a run without faults ─► cues ─┐
//                         seed ───┴─► plan ─► run ─► invalid? ─► fewer faults ─► story
//
// Cues are the moments of a program at which a fault is likely to matter.

import { createHash } from 'node:crypto';
import { DsysError } from '../errors.ts';
import { smallest } from '../simulation/shrink.ts';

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
}

export interface Subject<Plan extends WorldPlan, Run extends Played> {
  /** How many runs can be played at the same time. */
  readonly lanes: number;
  /** null: a world without faults. */
  draw(seed: string, cues: Cues | null): Plan;
  play(plan: Plan): Promise<Run>;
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
}

const calmSeed = '0';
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
  const calm = await attempt(subject, subject.draw(calmSeed, null), true);
  const latest = { valid: calm, invalid: calm, unknown: calm };
  const hash = createHash('sha256');
  let [played, undecided] = [0, 0];
  const start = (seed: string, at: number) =>
    attempt(
      subject,
      subject.draw(seed, seed === calmSeed ? null : calm.run.cues),
      at % repeatEvery === 0,
    );
  for await (const each of inOrder(seeds, start, 2 * subject.lanes - 1)) {
    const { verdict, trace } = each.run;
    latest[verdict] = each;
    played += 1;
    undecided += Number(verdict === 'unknown');
    hash.update(trace);
    onSeed(each.run);
    if (verdict === 'invalid') break;
  }
  const totals = { seeds: played, undecided, traceHash: hash.digest('hex').slice(0, 16) };
  if (latest.invalid.run.verdict === 'invalid')
    return { ...totals, ...(await simplest(subject, latest.invalid)) };
  return {
    ...totals,
    ...latest[played - undecided < played * decidedShareMin ? 'unknown' : 'valid'],
  };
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
