// One run of `simulate`: the test and its programs run on a simulated network, with a simulated cluster if
// they use one, until the test returns or something fails.

import { inspect, stripVTControlCharacters } from 'node:util';
import { nodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { seededRandom } from '../../core/model/random.ts';
import { leaseCheckMs } from '../../database/client/operations/leased-locks.ts';
import { expectAmong } from '../../database/client/validation/arguments.ts';
import type { TimelineEvent } from '../../database/timeline/event.ts';
import { withVerdict } from '../../database/timeline/verdict.ts';
import { DsysError } from '../../foundation/errors.ts';
import { type Evidence, evidenceLines } from '../../verification/checkers/evidence.ts';
import { type CallFault, isClusterEffect } from '../../verification/faults/planned-fault.ts';
import { jumpOf } from '../../verification/time-jump.ts';
import { memberNames } from '../cluster/machines/initial-cluster.ts';
import { globalTimeMs } from '../cluster/machines/machine.ts';
import { Network } from '../network/network.ts';
import { UseLog } from '../runtime/leftover-state.ts';
import { Scheduler } from '../runtime/scheduler.ts';
import { locationIn } from '../runtime/source-locations.ts';
import type { RecordedResult } from '../search/replay-file.ts';
import { baselineSeed, type RunResult, withoutNumbers } from '../search/search.ts';
import type { FaultPlan } from '../search/stored-plan.ts';
import { counterexampleOf, traceOf } from '../trace/counterexample.ts';
import { eventsOfSteps } from '../trace/step-events.ts';
import { roleOf, type Step } from '../trace/steps.ts';
import { comesFromFaults } from './faults/fault-errors.ts';
import { FaultSource, type ProgramPlan } from './faults/fault-source.ts';
import type { InjectionPoint, Observations } from './faults/injection-points.ts';
import { redisGateway, redisHost } from './redis-gateway.ts';
import type { Settings } from './settings.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { type RunContext, SimulatedProgram } from './simulated-program.ts';
import { Tally } from './tally.ts';
import type { FaultName } from './types.ts';
import { Watchdog } from './watchdog.ts';

export interface ProgramRunResult extends RecordedResult, Observations {
  /** With the faults that were chosen. It repeats this run. */
  readonly plan: FaultPlan;
  /** For each label of `sometimes`, whether its condition was true. */
  readonly situations: Readonly<Record<string, boolean>>;
  /** Empty unless the run is compared with another. */
  readonly uses: UseLog;
  /** What the program has thrown. */
  readonly cause?: unknown;
}

export interface RunOptions {
  /** `explained`: steps get their lines in the source. `recorded`: also with the events for the page. */
  readonly detail?: 'explained' | 'recorded';
  readonly isCompared?: boolean;
  readonly onStep?: (steps: readonly Step[]) => void;
}

type Ending = Pick<RunResult, 'verdict' | 'why' | 'symptom'> & { readonly cause?: unknown };

const hang = 'never ends';
const restartMs = 300;
/** After the faults have ended, programs get this time to learn of broken connections. */
const settleMs = 20;
/** One program that exits can make the next one exit. */
const restartsMs = 5000;
const recoveryMsMax = 30_000;

/** A run begins without a cluster, because starting one takes longer than many whole runs. */
export async function play(
  plan: ProgramPlan,
  settings: Settings,
  options: RunOptions = {},
): Promise<ProgramRunResult> {
  const result = await new SimulationRun(plan, settings, options).play();
  return result ?? play({ ...plan, withoutCluster: false }, settings, options);
}

/** Of a run without a cluster. */
function openingOf(seed: string): TimelineEvent {
  const cluster = `seed ${seed}`;
  return { t: 0, kind: 'opening', source: 'simulated', cluster, epochMs: null, partitions: 0 };
}

class SimulationRun implements RunContext {
  readonly seed: string;
  readonly settings: Settings;
  readonly scheduler = new Scheduler();
  readonly network: Network;
  readonly isExplained: boolean;
  readonly uses: UseLog | null;
  aheadMs = 0;
  isHealed = false;
  readonly #options: RunOptions;
  readonly #faults: FaultSource;
  readonly #cluster: SimulatedCluster | null;
  readonly #watchdog: Watchdog;
  readonly #tally = new Tally();
  readonly #setup: SimulatedProgram;
  readonly #test: SimulatedProgram;
  readonly #gateway: SimulatedProgram | null;
  readonly #programs: ReadonlyMap<string, SimulatedProgram>;
  readonly #steps: Step[] = [];
  /** The open calls of `finished`, as steps for the report of a hang. */
  readonly #awaitedPrograms = new Set<Omit<Step, 't'>>();
  #startMs = 0;
  #isSetUp = false;
  #hasFaults = false;
  /** null: the run is over. An ending of null asks for a cluster. */
  #resolve: ((ending: Ending | null | Promise<never>) => void) | null = null;

  constructor(plan: ProgramPlan, settings: Settings, options: RunOptions) {
    const { scheduler } = this;
    this.seed = plan.seed;
    this.settings = settings;
    this.isExplained = options.detail !== undefined;
    this.uses = options.isCompared ? new UseLog() : null;
    this.network = new Network(scheduler, seededRandom(`${plan.seed}/network`));
    this.#options = options;
    this.#faults = new FaultSource(plan, settings);
    this.#cluster = plan.withoutCluster ? null : this.#createCluster();
    this.#watchdog = new Watchdog({
      scheduler,
      timeMs: settings.timeMs,
      onLongFaults: () => scheduler.after(0, () => void this.#endFaults()),
      onHang: (what) => this.#onHang(what),
    });
    this.#setup = new SimulatedProgram('setup', settings.setup, this);
    this.#test = new SimulatedProgram('test', settings.test, this);
    this.#gateway = settings.redis ? new SimulatedProgram(redisHost, redisGateway, this) : null;
    const programs = Object.entries(settings.programs);
    this.#programs = new Map(
      programs.map(([name, program]) => [name, new SimulatedProgram(name, program, this)]),
    );
  }

  /** null: it needs a cluster, and has none. */
  async play(): Promise<ProgramRunResult | null> {
    const over = new Promise<Ending | null>((resolve, reject) => {
      this.#resolve = resolve;
      this.#runPrograms().catch(reject);
    });
    const ending = await this.scheduler.run(over);
    if (ending === null) return null;
    const steps = this.#steps;
    const requested = this.seed === baselineSeed ? [] : this.#faults.requested;
    const evidence = this.#tally.evidence(requested, this.#cluster?.nemesis.counts.effective ?? {});
    return {
      ...ending,
      ...this.#faults.observations,
      elapsedMs: this.scheduler.nowMs - this.#startMs,
      isEndless: ending.symptom === hang,
      plan: this.#faults.plan,
      uses: this.uses ?? new UseLog(),
      situations: this.#tally.situations,
      story: this.isExplained ? counterexampleOf(steps) : [],
      trace: traceOf(steps),
      evidence,
      events: this.#options.detail === 'recorded' ? this.#timeline(ending, evidence) : [],
    };
  }

  needCluster(): SimulatedCluster | null {
    if (this.#cluster === null) this.#end(null);
    return this.#cluster;
  }

  wallMs(): number {
    return globalTimeMs(this.scheduler.nowMs, 1) + this.aheadMs;
  }

  async advance(time: string | number): Promise<void> {
    const byMs = jumpOf(time, this.aheadMs);
    this.aheadMs += byMs;
    this.record({ who: '', event: { kind: 'advance', byMs } });
    await Promise.all([this.#cluster?.advance(byMs), this.scheduler.sleep(2 * leaseCheckMs)]);
  }

  record(step: Omit<Step, 't'>): void {
    if (this.#resolve === null) return;
    this.#hasFaults ||= roleOf(step.event) === 'fault';
    this.#steps.push({ t: this.scheduler.nowMs - this.#startMs, ...step });
    this.#watchdog.onStep(this.#steps);
    this.#options.onStep?.(this.#steps);
  }

  onFault(kind: FaultName, durationMs: number): void {
    if (this.#resolve === null) return;
    this.#tally.addFault(kind);
    this.#watchdog.onFault(durationMs);
  }

  onOperation(error: unknown): void {
    if (this.#resolve !== null && this.#isSetUp) this.#tally.addOperation(error);
  }

  sometimes(label: string, isReached: boolean): void {
    this.#tally.addSituation(label, isReached);
  }

  noteDuration(ms: number): void {
    this.#faults.noteDuration(ms);
  }

  reach(point: InjectionPoint): readonly CallFault[] {
    const faults = this.isHealed || !this.#isSetUp ? [] : this.#faults.at(point);
    for (const { effect, durationMs } of faults)
      if (isClusterEffect(effect)) this.#watchdog.onFault(durationMs);
    return faults;
  }

  onError(program: SimulatedProgram, cause: unknown): void {
    const { message = inspect(cause), stack = '' } = Object(cause) as Partial<Error>;
    const why = stripVTControlCharacters(String(message));
    const isExcused =
      this.#hasFaults && !this.settings.strict && comesFromFaults(cause, this.network.isUsed);
    if (isExcused && this.#programs.has(program.name)) {
      program.crash(restartMs, { kind: 'crash', isUnhandledError: true });
      return;
    }
    const location = locationIn(String(stack));
    // Without its cause, `fetch failed` says nothing.
    const reason: unknown = Object(Object(cause).cause).message;
    const told = typeof reason === 'string' && reason !== why ? `${why}: ${reason}` : why;
    this.record({ who: program.name, event: { kind: 'failure', message: told }, location });
    const symptom = cause instanceof DsysError ? cause.code : (location ?? withoutNumbers(why));
    this.#end({ verdict: isExcused ? 'unknown' : 'invalid', why, symptom, cause });
  }

  /**
   * Many programs exit when they lose a connection, and leave the rest to their supervisor. That does not
   * explain a process that has started well after the faults.
   */
  onBadExit(program: SimulatedProgram, code: number, startMs: number): void {
    const isExcused = this.#hasFaults && startMs < this.#watchdog.faultsUntilMs + restartsMs;
    if (isExcused && !this.settings.strict) program.crash(restartMs, { kind: 'exit', code });
    else this.#fail(program.name, `${program.name} has exited with code ${code}`, 'exits');
  }

  onRefusal(error: DsysError): void {
    if (this.#resolve !== null) this.#end(Promise.reject(error));
  }

  async crash(target: string): Promise<void> {
    const programs = this.#all.filter((each) => each !== this.#setup && each !== this.#test);
    const nodes = ['leader', ...memberNames(this.settings.nodes)];
    expectAmong('program or node', target, [...programs.map(({ name }) => name), ...nodes]);
    const program = programs.find(({ name }) => name === target);
    if (program !== undefined) {
      this.onFault('crash', restartMs);
      return program.crash(restartMs, { kind: 'crash', isUnhandledError: false });
    }
    const cluster = this.needCluster();
    const node = target === 'leader' ? await cluster?.leader() : target;
    if (node) cluster?.nemesis.start({ kind: 'kill', node: nodeId(node) }, restartMs);
  }

  async heal(): Promise<void> {
    await this.#endFaults();
    await this.#cluster?.untilReady();
    if (!this.network.isUsed) return;
    const untilMs = this.scheduler.nowMs + recoveryMsMax;
    do await this.scheduler.sleep(settleMs);
    while (this.scheduler.nowMs < untilMs && this.#all.some(({ isRecovering }) => isRecovering));
  }

  async finished(names: readonly string[], caller: SimulatedProgram): Promise<void> {
    const others = [...this.#programs.keys()].filter((name) => name !== caller.name);
    for (const name of names) expectAmong('program', name, others);
    const wait = async (program: string): Promise<void> => {
      const step = { who: caller.name, event: { kind: 'pending-program', program } } as const;
      this.#awaitedPrograms.add(step);
      await this.#programs.get(program)?.returned;
      this.#awaitedPrograms.delete(step);
    };
    await Promise.all((names.length > 0 ? names : others).map(wait));
  }

  get #all(): readonly SimulatedProgram[] {
    const gateway = this.#gateway === null ? [] : [this.#gateway];
    return [...gateway, this.#setup, ...this.#programs.values(), this.#test];
  }

  #timeline({ verdict, why }: Ending, evidence: Evidence): readonly TimelineEvent[] {
    const programs = [...new Set(['setup', 'test', ...this.#programs.keys(), redisHost])];
    const [opening = openingOf(this.seed), ...ofCluster] = this.#cluster?.timeline?.events ?? [];
    const steps = eventsOfSteps(this.#steps, { programs, startMs: this.#startMs });
    const events = [{ ...opening, programs }, ...ofCluster, ...steps].sort((a, b) => a.t - b.t);
    return withVerdict(events, { verdict, why, evidence: evidenceLines(evidence) });
  }

  #createCluster(): SimulatedCluster {
    return new SimulatedCluster({
      scheduler: this.scheduler,
      seed: this.seed,
      nodes: this.settings.nodes,
      isRecorded: this.#options.detail === 'recorded',
      isAwaited: () => this.#all.some(({ waitsForCluster }) => waitsForCluster),
      onFault: (event) => this.record({ who: '', event }),
    });
  }

  async #runPrograms(): Promise<void> {
    const cluster = this.#cluster;
    if (cluster === null) this.#watchdog.checkRegularly();
    else await cluster.start(() => this.#watchdog.onTimePassed(limits.tickMs, cluster.isDeserted));
    this.#startMs = this.scheduler.nowMs;
    for (const program of [this.#gateway ?? [], this.#setup].flat()) {
      program.start();
      await program.returned;
    }
    this.#isSetUp = true;
    for (const program of [...this.#programs.values(), this.#test]) program.start();
    await this.#test.returned;
    // A rejection that the test has left unhandled is reported first.
    await this.scheduler.sleep(0);
    this.record({ who: 'test', event: { kind: 'return' } });
    this.#end({ verdict: 'valid', why: '', symptom: '' });
  }

  async #endFaults(): Promise<void> {
    this.isHealed = true;
    this.#watchdog.onHeal();
    this.#cluster?.nemesis.disarm();
    this.record({ who: '', event: { kind: 'heal' } });
    this.network.heal();
    for (const program of this.#all) program.heal();
    await this.#cluster?.nemesis.heal();
  }

  #onHang(what: string): void {
    for (const program of this.#all) program.recordWhatItAwaits();
    for (const step of this.#awaitedPrograms) this.record(step);
    this.#fail('', `the test ${what}`, hang);
  }

  #fail(who: string, why: string, symptom: string): void {
    this.record({ who, event: { kind: 'failure', message: why } });
    this.#end({ verdict: 'invalid', why, symptom });
  }

  #end(ending: Ending | null | Promise<never>): void {
    this.#resolve?.(ending);
    this.#resolve = null;
    for (const program of this.#all) program.stop();
  }
}
