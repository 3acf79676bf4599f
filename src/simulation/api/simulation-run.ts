// One run of `simulate`: a simulated cluster starts, and the test and its programs run on it until the test
// returns or something fails.

import { inspect, stripVTControlCharacters } from 'node:util';
import { nodeId } from '../../core/model/ids.ts';
import { leaseCheckMs } from '../../database/client/operations/leased-locks.ts';
import { expectAmong } from '../../database/client/validation/arguments.ts';
import { timeOf } from '../../database/faults/description.ts';
import { DsysError, type ErrorCode } from '../../foundation/errors.ts';
import {
  countsOf,
  type Evidence,
  noEvidence,
  withContext,
} from '../../verification/checkers/evidence.ts';
import { Nemesis } from '../../verification/faults/nemesis.ts';
import type { CallFault, PlannedFault } from '../../verification/faults/planned-fault.ts';
import { jumpOf } from '../../verification/time-jump.ts';
import type { SimulatedClients } from '../cluster/clients/clients.ts';
import { globalTimeMs } from '../cluster/machines/machine.ts';
import { Scheduler } from '../runtime/scheduler.ts';
import { locationIn } from '../runtime/source-locations.ts';
import type { RecordedResult } from '../search/replay-file.ts';
import { baselineSeed, type RunResult, withoutNumbers } from '../search/search.ts';
import type { FaultPlan } from '../search/stored-plan.ts';
import { counterexampleOf, passagesOf, traceOf } from '../trace/counterexample.ts';
import { roleOf, type Step } from '../trace/steps.ts';
import { delayOf } from './generate-faults.ts';
import {
  type InjectionPoint,
  nameOfPoint,
  type ReachedPoint,
  type ReachedPoints,
} from './injection-points.ts';
import type { Settings } from './settings.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { type RunContext, SimulatedProgram } from './simulated-program.ts';
import type { FaultName } from './types.ts';

export interface ProgramRunResult extends RecordedResult {
  readonly points: ReachedPoints;
  /** What the program has thrown. */
  readonly cause?: unknown;
  /** True if a call has failed or a program has crashed, so that other code has run than usually. */
  readonly hasRecovered: boolean;
}

type Ending = Pick<RunResult, 'verdict' | 'why' | 'symptom'> & { readonly cause?: unknown };

const restartMs = 300;
const stepsMax = 200_000;

export class SimulationRun implements RunContext {
  readonly seed: string;
  readonly scheduler = new Scheduler();
  readonly clients: SimulatedClients;
  readonly nemesis: Nemesis;
  aheadMs = 0;
  readonly #plannedFaults: readonly PlannedFault[];
  readonly #settings: Settings;
  readonly #cluster: SimulatedCluster;
  readonly #setup: SimulatedProgram;
  readonly #test: SimulatedProgram;
  readonly #programs: ReadonlyMap<string, SimulatedProgram>;
  readonly #steps: Step[] = [];
  readonly #points: Record<string, ReachedPoint> = {};
  readonly #programFaults: FaultName[] = [];
  readonly #operations = { all: 0, answered: 0, failed: 0 };
  #startMs = 0;
  #isSetUp = false;
  #hasFaults = false;
  /** null: the run is over. */
  #resolve: ((ending: Ending | Promise<never>) => void) | null = null;

  /** `isRecorded`: with the events for the page. */
  constructor({ seed, faults }: FaultPlan, settings: Settings, isRecorded = false) {
    this.seed = seed;
    this.#plannedFaults = faults;
    this.#settings = settings;
    const isAwaited = () => this.#all.some(({ openCalls }) => openCalls.length > 0);
    this.#cluster = new SimulatedCluster({
      scheduler: this.scheduler,
      seed,
      nodes: settings.nodes,
      isRecorded,
      isAwaited,
    });
    this.clients = this.#cluster.environment.clients;
    this.nemesis = new Nemesis(this.#cluster.system, this.scheduler, (event) =>
      this.record({ who: '', event }),
    );
    this.nemesis.arm(faults);
    this.#setup = new SimulatedProgram('setup', settings.setup, this);
    this.#test = new SimulatedProgram('test', settings.test, this);
    const programs = Object.entries(settings.programs);
    this.#programs = new Map(
      programs.map(([name, program]) => [name, new SimulatedProgram(name, program, this)]),
    );
  }

  async play(): Promise<ProgramRunResult> {
    const over = new Promise<Ending>((resolve, reject) => {
      this.#resolve = resolve;
      this.#runPrograms().catch(reject);
    });
    const ending = await this.scheduler.run(over);
    const steps = this.#steps;
    const events =
      this.#cluster.timeline?.events.concat(
        passagesOf(steps, `Seed ${this.seed}`, this.#startMs),
      ) ?? [];
    return {
      ...ending,
      story:
        ending.verdict === 'valid' && this.#cluster.timeline === null
          ? []
          : counterexampleOf(steps),
      trace: traceOf(steps),
      points: this.#points,
      evidence: this.#evidence(),
      hasRecovered: this.#operations.failed > 0 || this.#programFaults.includes('crash'),
      events: events.sort((a, b) => a.t - b.t),
    };
  }

  wallMs(): number {
    return globalTimeMs(this.scheduler.nowMs, 1) + this.aheadMs;
  }

  async advance(time: string | number): Promise<void> {
    const byMs = jumpOf(time, this.aheadMs);
    this.aheadMs += byMs;
    this.record({ who: '', event: { kind: 'advance', byMs } });
    await Promise.all([this.#cluster.advance(byMs), this.scheduler.sleep(2 * leaseCheckMs)]);
  }

  record(step: Omit<Step, 't'>): void {
    if (this.#resolve === null) return;
    this.#hasFaults ||= roleOf(step.event) === 'fault';
    const steps = this.#steps.push({ t: this.scheduler.nowMs - this.#startMs, ...step });
    if (steps === stepsMax) this.#neverEnds(`has not ended after ${stepsMax} steps`);
  }

  onFault(kind: FaultName): void {
    if (this.#resolve !== null) this.#programFaults.push(kind);
  }

  onOperation(error: unknown): void {
    const isRefused = error instanceof DsysError && error.code === 'invalid-argument';
    if (this.#resolve === null || !this.#isSetUp || isRefused) return;
    this.#operations.all += 1;
    this.#operations.failed += Number(error !== null);
    this.#operations.answered += Number(
      !(error instanceof DsysError && error.outcome === 'unknown'),
    );
  }

  reach(point: InjectionPoint): readonly CallFault[] {
    if (this.nemesis.isDisarmed || point.program === 'setup') return [];
    const name = nameOfPoint(point);
    const count = (this.#points[name]?.count ?? 0) + 1;
    this.#points[name] = { ...point, count };
    return this.nemesis.faultsAt(name, count);
  }

  onError(program: SimulatedProgram, cause: unknown): void {
    const { message = inspect(cause), stack = '' } = Object(cause) as Partial<Error>;
    const why = stripVTControlCharacters(String(message));
    const isExcused = this.#hasFaults && !this.#settings.strict && comesFromFaults(cause);
    if (isExcused && this.#programs.has(program.name)) {
      program.crash(restartMs, { kind: 'crash', isUnhandledError: true });
      return;
    }
    const location = locationIn(stack);
    this.record({ who: program.name, event: { kind: 'failure', message: why }, location });
    const symptom = cause instanceof DsysError ? cause.code : (location ?? withoutNumbers(why));
    this.#end({ verdict: isExcused ? 'unknown' : 'invalid', why, symptom, cause });
  }

  onRefusal(error: DsysError): void {
    if (this.#resolve !== null) this.#end(Promise.reject(error));
  }

  async crash(target: string): Promise<void> {
    const { system } = this.#cluster;
    expectAmong('program or node', target, [...this.#programs.keys(), 'leader', ...system.nodes]);
    if (this.#programs.has(target)) {
      this.onFault('crash');
      return this.#programs
        .get(target)
        ?.crash(restartMs, { kind: 'crash', isUnhandledError: false });
    }
    const node = target === 'leader' ? await this.#cluster.leader() : target;
    if (node !== null) this.nemesis.start({ kind: 'kill', node: nodeId(node) }, restartMs);
  }

  async heal(): Promise<void> {
    this.nemesis.disarm();
    this.record({ who: '', event: { kind: 'heal' } });
    for (const program of this.#all) program.heal();
    await this.nemesis.heal();
    await this.#cluster.untilReady();
  }

  async finished(names: readonly string[], caller: SimulatedProgram): Promise<void> {
    const others = [...this.#programs.keys()].filter((name) => name !== caller.name);
    for (const name of names) expectAmong('program', name, others);
    await Promise.all(
      (names.length > 0 ? names : others).map((name) => this.#programs.get(name)?.returned),
    );
  }

  get #all(): readonly SimulatedProgram[] {
    return [this.#setup, ...this.#programs.values(), this.#test];
  }

  /** The assertions of the test are the check, so every operation counts as checked. */
  #evidence(): Evidence {
    const { all: operations, answered } = this.#operations;
    const { partition: split, ...ofCluster } = this.nemesis.counts.effective;
    const effective = { ...countsOf(this.#programFaults), ...ofCluster, ...(split && { split }) };
    const requested = this.seed === baselineSeed ? [] : this.#settings.faults;
    const counts = { ...noEvidence, operations, answered, checked: operations };
    return withContext(counts, { faults: { requested, effective } });
  }

  async #runPrograms(): Promise<void> {
    const { timeMs } = this.#settings;
    const limitMs = timeMs + delayOf(this.#plannedFaults);
    await this.#cluster.start(() => {
      if (this.#cluster.isDeserted)
        this.#neverEnds('waits for a promise that nothing in the simulation will settle');
      else if (this.#cluster.tickedMs - this.#startMs > limitMs)
        this.#neverEnds(`has not ended after ${timeOf(timeMs)} of simulated time (timeMs)`);
    });
    this.#startMs = this.scheduler.nowMs;
    this.#setup.start();
    await this.#setup.returned;
    this.#isSetUp = true;
    for (const program of [...this.#programs.values(), this.#test]) program.start();
    await this.#test.returned;
    // A rejection that the test has left unhandled is reported first.
    await this.scheduler.sleep(0);
    this.record({ who: 'test', event: { kind: 'return' } });
    this.#end({ verdict: 'valid', why: '', symptom: '' });
  }

  #neverEnds(what: string): void {
    const why = `the test ${what}`;
    for (const { name, openCalls } of this.#all)
      for (const call of openCalls.slice(0, 3))
        this.record({ who: name, event: { kind: 'pending-call', call } });
    this.record({ who: '', event: { kind: 'failure', message: why } });
    this.#end({ verdict: 'invalid', why, symptom: 'never ends' });
  }

  #end(ending: Ending | Promise<never>): void {
    this.#resolve?.(ending);
    this.#resolve = null;
    for (const program of this.#all) program.stop();
  }
}

/** Besides those that can be retried, or whose outcome is unknown. */
const faultCodes: readonly ErrorCode[] = ['lock-lost', 'fenced', 'not-at-all'];

/** Programs wrap errors in their own, and `Promise.any` collects them. */
function comesFromFaults(error: unknown, seen = new Set<unknown>()): boolean {
  if (typeof error !== 'object' || error === null || seen.has(error)) return false;
  if (error instanceof DsysError)
    return error.retryable || error.outcome === 'unknown' || faultCodes.includes(error.code);
  const path = new Set([...seen, error]);
  const { cause, errors } = error as Partial<AggregateError>;
  const inner = Array.isArray(errors) && errors.length > 0 ? errors : [cause];
  return inner.every((each) => comesFromFaults(each, path));
}
