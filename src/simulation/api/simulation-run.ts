// One run of `simulate`: a simulated cluster starts, and the test and its programs play on it until the test
// returns or something fails.

import { inspect, stripVTControlCharacters } from 'node:util';
import { nodeId } from '../../core/model/ids.ts';
import { leaseCheckMs } from '../../database/client/operations/leased-locks.ts';
import { expectAmong } from '../../database/client/validation/arguments.ts';
import { timeOf } from '../../database/faults/fault.ts';
import { DsysError, type ErrorCode } from '../../foundation/errors.ts';
import { exactDuration } from '../../foundation/home/settings.ts';
import {
  countsOf,
  type Evidence,
  noEvidence,
  withContext,
} from '../../verification/checkers/evidence.ts';
import { jumpOf } from '../../verification/time-jump.ts';
import type { SimulatedClients } from '../cluster/clients/clients.ts';
import { globalTimeMs } from '../cluster/machines/machine.ts';
import { Scheduler } from '../runtime/scheduler.ts';
import { locationIn } from '../runtime/source-locations.ts';
import { Nemesis } from '../search/nemesis.ts';
import type { Replayed } from '../search/replay-file.ts';
import { baselineSeed, type Played } from '../search/search.ts';
import { passagesOf, type Step, storyOf, traceOf } from '../search/trace.ts';
import { delayOf, type Mishap, type MishapPlan } from './generate-faults.ts';
import type { Settings } from './settings.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { type RunContext, SimulatedProgram } from './simulated-program.ts';
import type { FaultName } from './types.ts';

export interface ProgramRunResult extends Replayed {
  /** What the program has thrown. */
  readonly cause?: unknown;
  /** True if a call has failed or a program has crashed, so that other code has run than usually. */
  readonly hasRecovered: boolean;
}

type Ending = Pick<Played, 'verdict' | 'why' | 'symptom'> & { readonly cause?: unknown };

const restartMs = 300;
const stepsMax = 200_000;

export class SimulationRun implements RunContext {
  readonly seed: string;
  readonly scheduler = new Scheduler();
  readonly clients: SimulatedClients;
  readonly nemesis: Nemesis;
  isHealed = false;
  aheadMs = 0;
  readonly #mishaps: readonly Mishap[];
  readonly #settings: Settings;
  readonly #cluster: SimulatedCluster;
  readonly #setup: SimulatedProgram;
  readonly #test: SimulatedProgram;
  readonly #programs: ReadonlyMap<string, SimulatedProgram>;
  readonly #steps: Step[] = [];
  readonly #cues: Record<string, number> = {};
  readonly #faults: FaultName[] = [];
  readonly #operations = { all: 0, answered: 0, failed: 0 };
  #startMs = 0;
  #isSetUp = false;
  #hasFaults = false;
  /** null: the run is over. */
  #resolve: ((ending: Ending | Promise<never>) => void) | null = null;

  /** `isRecorded`: with the events for the page. */
  constructor({ seed, faults }: MishapPlan, settings: Settings, isRecorded = false) {
    this.seed = seed;
    this.#mishaps = faults;
    this.#settings = settings;
    const isAwaited = () => this.#actors.some(({ openCalls }) => openCalls.length > 0);
    this.#cluster = new SimulatedCluster({
      scheduler: this.scheduler,
      seed,
      nodes: settings.nodes,
      isRecorded,
      isAwaited,
    });
    this.clients = this.#cluster.environment.clients;
    this.nemesis = new Nemesis(this.#cluster.system, this.scheduler, (text) =>
      this.tell({ who: '', role: 'fault', text }),
    );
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
      this.#perform().catch(reject);
    });
    const ending = await this.scheduler.run(over);
    const steps = this.#steps;
    const events =
      this.#cluster.timeline?.events.concat(
        passagesOf(steps, `Seed ${this.seed}`, this.#startMs),
      ) ?? [];
    return {
      ...ending,
      story: ending.verdict === 'valid' && this.#cluster.timeline === null ? [] : storyOf(steps),
      trace: traceOf(steps),
      cues: this.#cues,
      evidence: this.#evidence(),
      hasRecovered: this.#operations.failed > 0 || this.#faults.includes('crash'),
      events: events.sort((a, b) => a.t - b.t),
    };
  }

  wallMs(): number {
    return globalTimeMs(this.scheduler.nowMs, 1) + this.aheadMs;
  }

  async advance(time: string | number): Promise<void> {
    const byMs = jumpOf(time, this.aheadMs);
    this.aheadMs += byMs;
    this.tell({ who: '', role: 'write', text: `the time jumps by ${exactDuration(byMs)}` });
    await Promise.all([this.#cluster.advance(byMs), this.scheduler.sleep(2 * leaseCheckMs)]);
  }

  tell(step: Omit<Step, 't'>): void {
    if (this.#resolve === null) return;
    this.#hasFaults ||= step.role === 'fault';
    const steps = this.#steps.push({ t: this.scheduler.nowMs - this.#startMs, ...step });
    if (steps === stepsMax) this.#neverEnds(`has not ended after ${stepsMax} steps`);
  }

  onFault(kind: FaultName): void {
    if (this.#resolve !== null) this.#faults.push(kind);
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

  mishapsAt(cue: string): readonly Mishap[] {
    if (this.isHealed || cue.startsWith('setup: ')) return [];
    const call = (this.#cues[cue] ?? 0) + 1;
    this.#cues[cue] = call;
    return this.#mishaps.filter((mishap) => mishap.cue === cue && mishap.call === call);
  }

  onError(actor: SimulatedProgram, cause: unknown): void {
    const { message = inspect(cause), stack = '' } = Object(cause) as Partial<Error>;
    const why = stripVTControlCharacters(String(message));
    const isExcused = this.#hasFaults && !this.#settings.strict && comesFromFaults(cause);
    if (isExcused && this.#programs.has(actor.name)) {
      actor.crash(restartMs, ', because nothing catches that error');
      return;
    }
    const place = locationIn(stack);
    this.tell({ who: actor.name, role: 'failure', text: why, place });
    const symptom = cause instanceof DsysError ? cause.code : (place ?? withoutNumbers(why));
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
      return this.#programs.get(target)?.crash(restartMs);
    }
    const node = target === 'leader' ? await this.#cluster.leader() : target;
    if (node !== null) this.nemesis.start({ kind: 'kill', node: nodeId(node) }, restartMs);
  }

  async heal(): Promise<void> {
    this.isHealed = true;
    this.tell({ who: '', role: 'write', text: 'all faults end' });
    for (const actor of this.#actors) actor.heal();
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

  get #actors(): readonly SimulatedProgram[] {
    return [this.#setup, ...this.#programs.values(), this.#test];
  }

  /** The assertions of the test are the check, so every operation counts as checked. */
  #evidence(): Evidence {
    const { all: operations, answered } = this.#operations;
    const { partition: split, ...ofCluster } = this.nemesis.counts.effective;
    const effective = { ...countsOf(this.#faults), ...ofCluster, ...(split && { split }) };
    const requested = this.seed === baselineSeed ? [] : this.#settings.faults;
    const counts = { ...noEvidence, operations, answered, checked: operations };
    return withContext(counts, { faults: { requested, effective } });
  }

  async #perform(): Promise<void> {
    const { timeMs } = this.#settings;
    const limitMs = timeMs + delayOf(this.#mishaps);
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
    for (const actor of [...this.#programs.values(), this.#test]) actor.start();
    await this.#test.returned;
    // A rejection that the test has left unhandled is reported first.
    await this.scheduler.sleep(0);
    this.tell({ who: 'test', role: 'write', text: 'returns' });
    this.#end({ verdict: 'valid', why: '', symptom: '' });
  }

  #neverEnds(what: string): void {
    const why = `the test ${what}`;
    for (const { name, openCalls } of this.#actors)
      for (const call of openCalls.slice(0, 3))
        this.tell({ who: name, role: 'write', text: `still waits for \`${call}\`` });
    this.tell({ who: '', role: 'failure', text: why });
    this.#end({ verdict: 'invalid', why, symptom: 'never ends' });
  }

  #end(ending: Ending | Promise<never>): void {
    this.#resolve?.(ending);
    this.#resolve = null;
    for (const actor of this.#actors) actor.stop();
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

/** For an error without a place. With fewer faults, the same violation has other counts and times. */
function withoutNumbers(message: string): string {
  return message.split('\n')[0]?.replaceAll(/\d+/g, '#') ?? '';
}
