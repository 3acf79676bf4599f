// Runs the plans of a search of `requests` in the simulator, and sums up what only the simulator knows about
// them: their traces, evidence and excused crashes.

import { DsysError } from '../../../foundation/errors.ts';
import { noEvidence, sumEvidence } from '../../../verification/checkers/evidence.ts';
import type { Plan, Trial, TrialPlan } from '../../../verification/requests/plans/trial.ts';
import type { SearchObserver } from '../../../verification/requests/requests.ts';
import type { Exchange, PathRun } from '../../../verification/requests/runs/observations.ts';
import { notDeterministic } from '../../search/repetition.ts';
import { hashOf } from '../../search/search.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { Progress } from '../progress.ts';
import { type ProgramRunResult, runProgramPlan, Turns } from '../run-plan.ts';
import { baselinePlan } from '../search-seeds.ts';
import type { Settings } from '../settings.ts';
import { ExcuseCounts } from '../verdicts/excuse-counts.ts';
import { summarize } from '../verdicts/failure-error.ts';
import type { Workers } from '../workers/workers.ts';

/**
 * A line of the trace in which PostgreSQL refuses a write that a publication cannot send. An INSERT with a
 * wrong ON CONFLICT and a SELECT with a wrong ORDER BY get the same SQLSTATE, for which dsys is not to blame.
 */
const identityRefusal = /^(?!.*\b(INSERT|SELECT)\b).*\b42P10\b/m;

export class SimulatedRuns implements SearchObserver {
  readonly settings: Settings;
  readonly excuses = new ExcuseCounts();
  /** For each label of `sometimes`, the number of runs in which its condition was true. */
  readonly situations = new Map<string, number>();
  evidence = noEvidence;
  count = 0;
  /** The hashes of all runs, combined so that their order does not matter. */
  hash = 0n;
  readonly #workers: Workers | null;
  readonly #progress: Progress;
  readonly #turns = new Turns();
  readonly #crashes = new WeakMap<Plan, ProgramRunResult['excuses']>();
  /** The runs that record a request for a trial that moves it, and what they have recorded. */
  readonly #recordings = new Map<string, Promise<ProgramRunResult>>();
  readonly #recorded = new Map<string, Exchange | undefined>();
  /** After the first run, this also says which programs listen, and whether they need a cluster. */
  #baseline: FaultPlan = baselinePlan();
  #hasOwnRefusal = false;

  constructor(settings: Settings, workers: Workers | null) {
    this.settings = settings;
    this.#workers = workers;
    this.#progress = new Progress(settings);
  }

  /** Adds what the simulator needs to a plan of the search. */
  complete(plan: Plan): FaultPlan {
    if (plan.experiment === undefined) return this.#baseline;
    return { ...this.#baseline, seed: String(this.settings.firstSeed), ...plan };
  }

  /** Adds the request that the plan moves. It has the user's tokens, so it stays out of replay files. */
  addRecording(plan: FaultPlan): FaultPlan {
    const { experiment } = plan;
    if (typeof experiment !== 'object' || experiment.moved === undefined) return plan;
    const recorded = this.#recorded.get(identifyRecording(experiment));
    return { ...plan, experiment: { ...experiment, recorded } };
  }

  async run(plan: Plan): Promise<PathRun> {
    const run =
      (await this.#record(plan)) ?? (await this.#execute(this.addRecording(this.complete(plan))));
    const { verdict, path, usageProblems, evidence, excuses } = run;
    if (plan.experiment === undefined) {
      this.#baseline = run.plan;
      this.#hasOwnRefusal = identityRefusal.test(run.trace);
    } else if (plan.experiment === 'survey' && !this.#hasOwnRefusal) expectNoRefusal(run);
    if (path.idle !== null && verdict === 'valid') {
      const { experiment, ...undisturbed } = this.complete(plan);
      expectSamePath(run, await this.#execute(undisturbed));
    }
    const crashes = excuses.filter(({ program }) => program !== 'test');
    this.#crashes.set(plan, crashes);
    return {
      ...path,
      failure: verdict === 'valid' ? null : summarize(run),
      problem: usageProblems[0]?.message ?? null,
      hasRestarted: Boolean(evidence.faults?.effective.crash),
      crashes: crashes.map(({ program }) => program),
    };
  }

  onProgress(parts: readonly string[]): void {
    this.#progress.show(parts);
  }

  onTrial(plan: TrialPlan): void {
    // A replay learns the expected response again, which also keeps its values out of the file.
    const experiment = { ...plan.experiment, expected: undefined };
    this.excuses.add(this.#crashes.get(plan) ?? [], this.complete({ ...plan, experiment }));
  }

  close(): Promise<void> {
    this.#progress.erase();
    return this.#turns.close();
  }

  /** Records the request that the plan moves, if any. Returns that run if it has not got so far. */
  async #record({ experiment }: Plan): Promise<ProgramRunResult | null> {
    if (typeof experiment !== 'object' || experiment.moved === undefined) return null;
    const key = identifyRecording(experiment);
    const recording =
      this.#recordings.get(key) ?? this.#execute(this.complete({ experiment, faults: [] }));
    this.#recordings.set(key, recording);
    const run = await recording;
    this.#recorded.set(key, run.path.recorded);
    return run.path.recorded === undefined ? run : null;
  }

  async #execute(plan: FaultPlan): Promise<ProgramRunResult> {
    // Only the first run and the survey stay here, so the repeated path checks that workers do the same.
    const run = await (this.#workers !== null && this.count > 1
      ? this.#workers.run(plan)
      : this.#executeHere(plan));
    this.count += 1;
    this.#progress.warn(run.warnings);
    this.hash = BigInt.asUintN(64, this.hash + BigInt(`0x${hashOf(run)}`));
    this.evidence = sumEvidence(this.evidence, run.evidence);
    for (const [label, isReached] of Object.entries(run.situations))
      this.situations.set(label, (this.situations.get(label) ?? 0) + Number(isReached));
    return run;
  }

  async #executeHere(plan: FaultPlan): Promise<ProgramRunResult> {
    const run = await this.#turns.take(() => runProgramPlan(plan, this.settings));
    this.#workers?.onBaseline(run);
    return run;
  }
}

/** A variant has other random numbers from its start, and so other tokens and ids. */
function identifyRecording({ moved, variant }: Trial): string {
  return `${moved} ${variant?.number}`;
}

/** Within one request, dsys cannot give a table its own replica identity back. */
function expectNoRefusal({ trace }: ProgramRunResult): void {
  if (identityRefusal.test(trace))
    throw new DsysError({
      code: 'not-simulated',
      message:
        'a request publishes a table and then changes it, which fails (42P10)\n' +
        'because dsys has set REPLICA IDENTITY FULL',
      hint: 'create the publication in the setup of postgres, or in an earlier request',
    });
}

/** `again` has not stayed to watch the idle programs, so its steps are the first ones of the survey. */
function expectSamePath(survey: ProgramRunResult, again: ProgramRunResult): void {
  const changed = survey.path.requests.find(
    ({ hash, isWebhook }, at) => !isWebhook && hash !== again.path.requests[at]?.hash,
  );
  if (changed !== undefined)
    throw new DsysError({
      code: 'not-deterministic',
      message: `the path is not deterministic: ${changed.name} differs between two equal runs`,
      hint: 'create counters, generators and clients inside the function that you pass to simulate',
    });
  const lastStepAt = again.trace.lastIndexOf('\n');
  if (!survey.trace.startsWith(again.trace.slice(0, lastStepAt)))
    throw notDeterministic(survey.plan.seed, survey, again, []);
}
