// Searches for a seed with which a user's program fails, and shrinks the faults of that run.
//
//   baseline run ─► injection points, timers ─┐
//                                     seed ───┴─► plan ─► run ─► invalid? ─► shrink ─► counterexample
//
// Injection points are the moments of a program at which a fault is likely to matter. What happens with a
// seed never depends on other seeds, so it can be repeated alone.

import { createHash } from 'node:crypto';
import { DsysError } from '../../foundation/errors.ts';
import {
  type Evidence,
  noEvidence,
  sumEvidence,
  withContext,
  withNothingChecked,
} from '../../verification/checkers/evidence.ts';
import { shortHash } from './fingerprints.ts';
import { runSeeds } from './run-seeds.ts';
import { fewerFaults, type Reducer, shrink } from './shrink.ts';

/** Everything that a run depends on besides the program, as plain JSON. */
export interface SearchPlan {
  readonly seed: string;
  readonly faults: readonly unknown[];
}

export interface RunResult {
  /** `unknown` means that the run did not get far enough to prove anything. */
  readonly verdict: 'valid' | 'invalid' | 'unknown';
  readonly why: string;
  /** Identifies the failure: it is equal for runs that fail in the same way. */
  readonly symptom: string;
  /** The counterexample: the steps that matter, as lines for people. */
  readonly story: readonly string[];
  /** Everything that the program has done, one step on each line. */
  readonly trace: string;
  readonly evidence: Evidence;
  /** True if the system did not recover from its faults. One such run keeps the whole search from passing. */
  readonly isUnresponsive?: boolean;
  /**
   * True if the run was stopped in an endless loop. If that happens without faults, further runs would only
   * waste time.
   */
  readonly isEndless?: boolean;
}

export interface SearchTarget<Plan extends SearchPlan, Run extends RunResult> {
  /** How many runs can be in progress at the same time. */
  readonly concurrency: number;
  /**
   * Generates the plan for a seed. `baseline` is the fault-free run, or null when generating that run's own
   * plan.
   */
  generate(seed: string, baseline: Run | null): Plan;
  /** Runs a plan. If `isExamined` is true, the run collects what `suspects` needs. */
  run(plan: Plan, isExamined: boolean): Promise<Run>;
  /** Names the modules that probably made two runs of one plan differ. Absent if runs share no modules. */
  suspects?(one: Run, other: Run): readonly string[];
  /** For a run that chooses its faults while it happens: the plan that repeats it. */
  planOf?(run: Run): Plan;
  /** Plans that may fail in the same way, the simplest first. */
  simpler?(failure: Attempt<Plan, Run>): readonly Plan[];
  /** Like `simpler`, but tried only after faults have been left out. */
  variants?(failure: Attempt<Plan, Run>, baseline: Run): readonly Plan[];
}

export interface Attempt<Plan, Run> {
  readonly plan: Plan;
  readonly run: Run;
}

/**
 * The result of a search. Its plan and run are those of the simplest failure, or else of a run that shows the
 * overall verdict.
 */
export interface SearchResult<Plan, Run> extends Attempt<Plan, Run> {
  /** The number of seeds that were run, up to the failure that has ended the search. */
  readonly seeds: number;
  /** Runs with the verdict `unknown`. */
  readonly undecided: number;
  /** A hash over the traces of all runs. */
  readonly traceHash: string;
  readonly evidence: Evidence;
  /** The run without faults. */
  readonly baseline: Run;
  /** One shrunk example of each kind of failure, in the order in which they were found. */
  readonly failures: readonly FailureKind<Plan, Run>[];
}

export interface FailureKind<Plan, Run> extends Attempt<Plan, Run> {
  /** How many seeds have failed in this way. */
  count: number;
}

export interface SearchOptions<Run> {
  readonly onSeed?: (run: Run) => void;
  /** If true, a failure does not end the search. */
  readonly keepGoing?: boolean;
}

/** The seed of the run without faults. */
export const baselineSeed = '0';
/** Every this many seeds, a passing run is repeated to check that it is deterministic. */
const repeatEvery = 25;
const shrinkRunsMax = 100;
/** A search that keeps going ends when it has found this many kinds of failures. */
const failureKindsMax = 20;
/** The share of runs that must reach a verdict for the search to have one. */
const decidedShareMin = 0.1;

/**
 * Runs the seeds until one fails, and shrinks that failure. Rejects with `not-deterministic`, or with the
 * error of a run.
 */
export async function search<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  seeds: Iterable<string>,
  { onSeed, keepGoing = false }: SearchOptions<Run> = {},
): Promise<SearchResult<Plan, Run>> {
  const baseline = await attempt(target, target.generate(baselineSeed, null), true);
  const latest = { valid: baseline, invalid: baseline, unknown: baseline };
  const failures: FailureKind<Plan, Run>[] = [];
  const hash = createHash('sha256');
  let completed = 0;
  let undecided = 0;
  let evidence = noEvidence;
  let unresponsive: Attempt<Plan, Run> | undefined;
  const start = (seed: string, at: number) =>
    attempt(
      target,
      target.generate(seed, seed === baselineSeed ? null : baseline.run),
      at % repeatEvery === 0,
    );
  for await (const each of runSeeds(
    baseline.run.isEndless ? [] : seeds,
    start,
    2 * target.concurrency - 1,
  )) {
    const { run } = each;
    latest[run.verdict] = each;
    evidence = sumEvidence(evidence, evidenceOf(run));
    if (run.isUnresponsive) unresponsive ??= each;
    hash.update(run.trace);
    completed += 1;
    undecided += Number(run.verdict === 'unknown');
    onSeed?.(run);
    if (run.verdict !== 'invalid') continue;
    await addFailure(target, failures, each, baseline);
    if (!keepGoing || failures.length === failureKindsMax) break;
  }
  const totals = {
    baseline: baseline.run,
    failures,
    seeds: completed,
    undecided,
    traceHash: hash.digest('hex').slice(0, 16),
    evidence: withContext(evidence, { faults: evidence.faults }),
  };
  // The run without faults can fail although no seed does. If it was endless, no seed has been tried.
  if (baseline.run.verdict === 'invalid' && failures.length === 0) {
    const example = baseline.run.isEndless
      ? baseline
      : await shrinkFailure(target, baseline, baseline.run);
    failures.push({ ...example, count: 0 });
  }
  const [{ plan, run } = baseline] = failures;
  if (failures.length > 0 || run.isEndless) return { ...totals, plan, run };
  const isDecided = completed - undecided >= completed * decidedShareMin;
  return { ...totals, ...(unresponsive ?? latest[isDecided ? 'valid' : 'unknown']) };
}

/**
 * Returns the run's evidence. If the run has no verdict, none of its operations count as checked and none of
 * its faults as effective.
 */
function evidenceOf({ verdict, evidence }: RunResult): Evidence {
  if (verdict !== 'unknown') return evidence;
  const faults = { requested: evidence.faults?.requested ?? [], effective: {} };
  return { ...withNothingChecked(evidence, 'in runs without a verdict'), faults };
}

export function hashOf({ trace }: RunResult): string {
  return shortHash(trace, 16);
}

async function attempt<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  given: Plan,
  repeats: boolean,
): Promise<Attempt<Plan, Run>> {
  const run = await target.run(given, given.seed === baselineSeed);
  const result = { plan: target.planOf?.(run) ?? given, run };
  // The failure of a seed is repeated by `addFailure`.
  if (repeats && (run.verdict !== 'invalid' || given.seed === baselineSeed))
    await expectRepeatable(target, result);
  return result;
}

/** The kinds of faults that have taken effect in a run. */
export function faultKindsOf({ evidence }: RunResult): readonly string[] {
  const counts = Object.entries(evidence.faults?.effective ?? {});
  return counts.filter(([, count]) => count > 0).map(([kind]) => kind);
}

/**
 * Counts a failure, and shrinks it if it is of a new kind. One assertion can fail for several reasons, so a
 * failure is of a known kind only if it also has all the kinds of faults that the shrunk example needs.
 */
async function addFailure<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  known: FailureKind<Plan, Run>[],
  failure: Attempt<Plan, Run>,
  baseline: Attempt<Plan, Run>,
): Promise<void> {
  const countIfKnown = ({ run }: Attempt<Plan, Run>): boolean => {
    const faults = faultKindsOf(run);
    const kind = known.find(
      (each) =>
        each.run.symptom === run.symptom &&
        faultKindsOf(each.run).every((name) => faults.includes(name)),
    );
    if (kind !== undefined) kind.count += 1;
    return kind !== undefined;
  };
  if (countIfKnown(failure)) return;
  // Repeat the fault-free run too, because a crash can leave a module in a state that fails every later run.
  if (target.suspects) await expectRepeatable(target, baseline);
  await expectRepeatable(target, failure);
  const shrunk = await shrinkFailure(target, failure, baseline.run);
  if (!countIfKnown(shrunk)) known.push({ ...shrunk, count: 1 });
}

async function expectRepeatable<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  { plan, run }: Attempt<Plan, Run>,
): Promise<void> {
  const isBaseline = plan.seed === baselineSeed;
  const again = await target.run(plan, isBaseline);
  if (again.trace === run.trace) return;
  // The two runs differ, so find the modules that may be to blame. That needs data which is slow to collect,
  // so run the plan twice more to collect it. The fault-free run has already collected it.
  const examined = async (known: Run) => (isBaseline ? known : target.run(plan, true));
  const suspects = target.suspects?.(await examined(run), await examined(again)) ?? [];
  throw notDeterministic(plan.seed, run, again, suspects);
}

const shownLengthMax = 120;

function notDeterministic(
  seed: string,
  one: RunResult,
  other: RunResult,
  suspects: readonly string[],
): DsysError {
  const a = one.trace.split('\n');
  const b = other.trace.split('\n');
  const step = firstDifference(a, b);
  const first = a[step] ?? 'nothing more';
  const second = b[step] ?? 'nothing more';
  const from = Math.max(0, firstDifference(first, second) - shownLengthMax + 30);
  const shown = (line: string) =>
    `${from > 0 ? '…' : ''}${line.slice(from, from + shownLengthMax)}`;
  return new DsysError({
    code: 'not-deterministic',
    message: [
      `the program is not deterministic: two runs of seed ${seed} differ at step ${step + 1}`,
      `  first run   ${shown(first)}`,
      `  second run  ${shown(second)}`,
      ...(suspects.length > 0
        ? [`  state probably outlives a run in: ${suspects.join(', ')}`]
        : []),
    ].join('\n'),
    hint:
      suspects.length > 0
        ? 'create that state inside the program, or make it a file ({ file }), which gets fresh modules'
        : 'look for state that outlives a run, or for a value that comes from the real machine',
    details: { seed, step: step + 1, first, second, suspects },
  });
}

function firstDifference(a: ArrayLike<string>, b: ArrayLike<string>): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}

async function shrinkFailure<Plan extends SearchPlan, Run extends RunResult>(
  target: SearchTarget<Plan, Run>,
  failure: Attempt<Plan, Run>,
  baseline: Run,
): Promise<Attempt<Plan, Run>> {
  let best = failure;
  const fails = async (plan: Plan): Promise<boolean> => {
    const run = await target.run(plan, false);
    const isAlike = run.verdict === 'invalid' && run.symptom === failure.run.symptom;
    if (isAlike) best = { plan, run };
    return isAlike;
  };
  const firstOf =
    (candidates: () => readonly Plan[] | undefined): Reducer<Plan> =>
    async (shrinker) => {
      for (const plan of candidates() ?? []) if (await shrinker.try(plan)) return;
    };
  const reducers = [
    firstOf(() => target.simpler?.(best)),
    fewerFaults,
    firstOf(() => target.variants?.(best, baseline)),
  ];
  await shrink(failure.plan, reducers, { fails, runsMax: shrinkRunsMax });
  return best;
}

/** The first line of a message without its numbers, which differ between runs with the same violation. */
export function withoutNumbers(message: string): string {
  return message.split('\n')[0]?.replaceAll(/\d+/g, '#') ?? '';
}
