// One run of `simulate`: the test and its programs run on a simulated network, with a simulated cluster if
// they use one, until the test returns or something fails.

import { nodeId } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { seededRandom } from '../../../core/model/random.ts';
import { leaseCheckMs } from '../../../database/client/operations/leased-locks.ts';
import type { DsysError } from '../../../foundation/errors.ts';
import { faultName } from '../../../foundation/faults/kinds.ts';
import { expectAmong } from '../../../foundation/input/arguments.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import { programTimeline } from '../../../timeline/program-timeline.ts';
import { withVerdict } from '../../../timeline/verdict.ts';
import { type Evidence, evidenceLines } from '../../../verification/checkers/evidence.ts';
import type { NemesisEvent } from '../../../verification/faults/nemesis.ts';
import { type CallFault, isClusterEffect } from '../../../verification/faults/planned-fault.ts';
import { jumpOf } from '../../../verification/time-jump.ts';
import { memberNames } from '../../cluster/machines/initial-cluster.ts';
import { globalTimeMs } from '../../cluster/machines/machine.ts';
import { Network } from '../../network/network.ts';
import { UseLog } from '../../runtime/leftover-state.ts';
import { Scheduler } from '../../runtime/scheduler.ts';
import type { RecordedResult } from '../../search/replay-file.ts';
import type { FaultPlan, ServerRoles } from '../../search/stored-plan.ts';
import { baselineSeed } from '../../search/target.ts';
import { formatCounterexample, formatFullTrace, formatTrace } from '../../trace/counterexample.ts';
import { eventsOfSteps, eventsOfTransactions } from '../../trace/step-events.ts';
import type { Location, Step, Transaction } from '../../trace/steps.ts';
import { FaultSource, type ProgramPlan, type ProposedPlan } from '../plans/search-run.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import { describeEnd, type Excuse } from '../verdicts/excuse-counts.ts';
import { Conditions } from './eventually.ts';
import { withErrorLogs } from './excuses/error-log.ts';
import { type Delay, FaultHistory } from './excuses/fault-history.ts';
import type { InjectionPoint, Observations } from './injection/injection-points.ts';
import { Machines } from './machines.ts';
import { Servers } from './recovery.ts';
import type { ServiceRun, UsageObserver, UsageProblem } from './services/service.ts';
import { serviceNames } from './services/services.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { type ProcessEnd, type RunContext, SimulatedProgram } from './simulated-program.ts';
import { Tally } from './tally.ts';
import { Watchdog } from './watchdog.ts';

export interface ProgramRunResult extends RecordedResult, Observations {
  /** The plan that replays this run, including the faults that were chosen. */
  readonly plan: FaultPlan;
  readonly extensions: readonly ProposedPlan[];
  /** For each label of `sometimes`, whether its condition was true. */
  readonly situations: Readonly<Record<string, boolean>>;
  /** Empty unless the run is examined for leftover state. */
  readonly uses: UseLog;
  /** The crashes of programs that faults have excused, and the end of the test if the run is undecided. */
  readonly excuses: readonly Excuse[];
  /** Empty except in the run without faults. */
  readonly usageProblems: readonly UsageProblem[];
  /** What the user may have to know about the failure. */
  readonly note?: string;
  /** What the program has thrown. */
  readonly cause?: unknown;
}

export interface RunOptions {
  /**
   * How much to collect. `explained` adds source lines to the steps; `recorded` also adds the events for
   * the web UI.
   */
  readonly detail?: 'explained' | 'recorded';
  readonly isExamined?: boolean;
  readonly onStep?: (steps: readonly Step[]) => void;
}

type Ending = Pick<ProgramRunResult, 'verdict' | 'why' | 'symptom' | 'note' | 'cause'>;

const hang = 'never ends';
const restartMs = 300;
/** How long programs get to notice broken connections after the faults have ended. */
const settleMs = 20;
/**
 * How long after the faults programs may keep crashing. One exit can cause the next, but programs that
 * still do this to each other after this time will never recover.
 */
const restartsMs = 30_000;
/** How long to wait for ports that a restarted server is not required to reopen. */
const optionalPortsMs = 30_000;
/** The time that the cluster gets after a fault to elect a leader, and that clients get to find it. */
const electionMs = 1000;

/**
 * Runs the plan. A plan may begin without a cluster, because starting one takes longer than many whole
 * runs. The run then starts over with one if a program needs it.
 */
export async function runProgramPlan(
  plan: ProgramPlan,
  settings: Settings,
  options: RunOptions = {},
): Promise<ProgramRunResult> {
  for (const service of settings.services.values()) await service.reset?.();
  const result = await withErrorLogs(() => new ProgramSimulation(plan, settings, options).run());
  return result ?? runProgramPlan({ ...plan, withoutCluster: false }, settings, options);
}

function createCrashEvent(exitCode: number | null): Step['event'] {
  return exitCode === null
    ? { kind: 'crash', isUnhandledError: true }
    : { kind: 'exit', code: exitCode };
}

/** Creates the first timeline event of a run without a cluster. */
function createOpeningEvent(seed: string): TimelineEvent {
  const cluster = `seed ${seed}`;
  return { t: 0, kind: 'opening', source: 'simulated', cluster, epochMs: null, partitions: 0 };
}

class ProgramSimulation implements RunContext, ServiceRun {
  readonly seed: string;
  readonly settings: Settings;
  readonly scheduler = new Scheduler();
  readonly network: Network;
  readonly history = new FaultHistory(this.scheduler);
  readonly servers: Servers;
  readonly machines: Machines;
  readonly conditions = new Conditions();
  readonly isExplained: boolean;
  readonly uses: UseLog | null;
  readonly usages: readonly UsageObserver[];
  readonly transactions: Transaction[] = [];
  aheadMs = 0;
  isSetUp = false;
  isHealed = false;
  readonly #options: RunOptions;
  readonly #faults: FaultSource;
  readonly #cluster: SimulatedCluster | null;
  readonly #watchdog: Watchdog;
  readonly #tally = new Tally();
  readonly #setup: SimulatedProgram;
  readonly #test: SimulatedProgram;
  readonly #services: readonly SimulatedProgram[];
  readonly #programs: ReadonlyMap<string, SimulatedProgram>;
  readonly #steps: Step[] = [];
  /** The open calls of `finished`, as steps for the report of a hang. */
  readonly #awaitedPrograms = new Set<Omit<Step, 't'>>();
  #startMs = 0;
  /** The note for a failure that has none of its own. */
  #note = '';
  /** The server roles that the fault-free run has learned. The other runs get them from their plan. */
  #learnedRoles: ServerRoles = {};
  readonly #clusterFaults = new Map<object, Delay | undefined>();
  readonly #excuses: Excuse[] = [];
  readonly #faultEnds: (() => void)[] = [];
  /** The programs that are waiting for servers to listen again. The empty name stands for the run itself. */
  readonly #healers = new Set<string>();
  /** Ends the run, and is null once it has ended. Passing null restarts the run with a cluster. */
  #resolve: ((ending: Ending | null | Promise<never>) => void) | null = null;

  constructor(plan: ProgramPlan, settings: Settings, options: RunOptions) {
    const { scheduler } = this;
    this.seed = plan.seed;
    this.settings = settings;
    this.isExplained = options.detail !== undefined;
    this.uses = options.isExamined ? new UseLog() : null;
    this.network = new Network(scheduler, seededRandom(`${plan.seed}/network`));
    this.servers = new Servers(this.history, plan);
    this.machines = new Machines(settings.sharedDisk);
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
    const services = Array.from(settings.services, ([name, service]) => ({
      name,
      program: service.createProgram(this),
    }));
    this.#services = services.map(({ name, program }) => new SimulatedProgram(name, program, this));
    this.usages =
      plan.seed === baselineSeed ? services.flatMap(({ program }) => program.usage ?? []) : [];
    const programs = Object.entries(settings.programs);
    this.#programs = new Map(
      programs.map(([name, program]) => [name, new SimulatedProgram(name, program, this)]),
    );
  }

  /** Runs the test. Returns null if it turns out to need a cluster and was started without one. */
  async run(): Promise<ProgramRunResult | null> {
    const over = new Promise<Ending | null>((resolve, reject) => {
      this.#resolve = resolve;
      this.#runPrograms().catch(reject);
    });
    const ending = await this.scheduler.run(over);
    if (ending === null) return null;
    const steps = this.#steps;
    // Do not warn that no fault has taken effect if the run was not meant to have any, or has failed without.
    const needsNoFault = ending.verdict === 'invalid' && this.#faults.plan.faults.length === 0;
    const requested = this.seed === baselineSeed || needsNoFault ? [] : this.#faults.requested;
    const evidence = this.#tally.evidence(requested, this.#cluster?.nemesis.counts.effective ?? {});
    return {
      note: this.#note,
      ...ending,
      ...this.#faults.observations,
      elapsedMs: this.scheduler.nowMs - this.#startMs,
      isEndless: ending.symptom.startsWith(hang),
      plan: { ...this.#faults.plan, ...this.#learnedRoles },
      extensions: this.#faults.proposeExtensions(ending.verdict === 'unknown'),
      excuses: this.#excuses,
      usageProblems: this.usages.flatMap(
        (usage) => usage.findProblem(this.settings.faults.length > 0) ?? [],
      ),
      uses: this.uses ?? new UseLog(),
      situations: this.#tally.situations,
      story: this.isExplained ? formatCounterexample(steps) : [],
      trace: formatTrace(steps),
      ...(this.#options.detail === 'recorded' && { fullTrace: formatFullTrace(steps) }),
      evidence,
      events: this.#options.detail === 'recorded' ? this.#timeline(ending, evidence) : [],
    };
  }

  get hasCluster(): boolean {
    return this.#cluster !== null;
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
    for (const service of this.#services) service.onAdvance();
    await Promise.all([this.#cluster?.advance(byMs), this.scheduler.sleep(2 * leaseCheckMs)]);
  }

  record(step: Omit<Step, 't'>): void {
    if (this.#resolve === null) return;
    const timed = { t: this.scheduler.nowMs - this.#startMs, ...step };
    this.#steps.push(timed);
    this.#faults.onStep(timed);
    for (const usage of this.usages) usage.onStep(timed);
    this.#watchdog.onStep(this.#steps);
    this.#options.onStep?.(this.#steps);
  }

  onFault(kind: FaultName, program: string, durationMs: number, delayMs = durationMs): void {
    if (this.#resolve === null) return;
    this.history.addFault(kind, program, delayMs);
    this.#tally.addFault(kind);
    this.#watchdog.onFault(durationMs);
  }

  onOperation(error: unknown): void {
    if (this.#resolve !== null && this.isSetUp) this.#tally.addOperation(error);
  }

  sometimes(label: string, isReached: boolean): void {
    this.#tally.addSituation(label, isReached);
    if (isReached) this.onBehavior(`sometimes ${label}`);
  }

  onBehavior(behavior: string): void {
    this.#faults.onBehavior(behavior);
  }

  noteDuration(ms: number): void {
    this.#faults.noteDuration(ms);
  }

  reach(point: InjectionPoint): readonly CallFault[] {
    const faults = this.isHealed || !this.isSetUp ? [] : this.#faults.at(point);
    for (const { effect, durationMs } of faults)
      if (isClusterEffect(effect)) this.#watchdog.onFault(durationMs);
    return faults;
  }

  programNamed(name: string): SimulatedProgram | undefined {
    return this.#programs.get(name);
  }

  onProcessEnd(program: SimulatedProgram, end: ProcessEnd): void {
    const { cause, exitCode, startMs } = end;
    const { name } = program;
    const { ending, step } = describeEnd(name, end);
    // After the test has ended, the run continues only to see whether the missing servers recover. The end of
    // any other program is then no failure, and the program is simply restarted.
    const isOver = this.#healers.has('') && !this.servers.isMissing(name);
    if (isOver) {
      if (this.#programs.has(name)) program.crash(restartMs, 'crash', createCrashEvent(exitCode));
      return;
    }
    const isLate = startMs > this.#watchdog.faultsUntilMs + restartsMs;
    const isEndless = isLate && cause !== null && !this.servers.excuseLateCrash(name, cause);
    if (cause === null || isEndless || this.settings.strict) {
      this.record(step);
      this.#end({ ...ending, verdict: 'invalid' });
      return;
    }
    this.#excuses.push({ program: name, message: step.event.message, fault: cause.fault });
    this.servers.onExcused(cause);
    if (this.#programs.has(name)) {
      this.history.addDelay(cause.fault, name, restartMs);
      program.crash(restartMs, cause.fault, createCrashEvent(exitCode));
    } else {
      // The test itself has ended. Leave its sockets open, so that the programs do not see them close.
      this.record(step);
      void this.#finish({ ...ending, verdict: 'unknown' });
    }
  }

  onBug(program: SimulatedProgram, error: Error): void {
    const { ending, step } = describeEnd(program.name, { error, exitCode: null });
    this.record(step);
    this.#end({ ...ending, verdict: 'invalid' });
  }

  atHeal(end: () => void): void {
    this.#faultEnds.push(end);
  }

  onRefusal(error: DsysError): void {
    if (this.#resolve !== null) this.#end(Promise.reject(error));
  }

  /**
   * A framework may log that it cannot load a module, and then exit or never listen. A package may also log
   * that and fall back to JavaScript. dsys cannot tell these apart, so it only adds a note to a failure.
   */
  onLoggedRefusal({ name }: SimulatedProgram, { message, hint }: DsysError): void {
    this.#note ||= `The reason may be this error, which ${name} has logged: ${message}; ${hint}.`;
  }

  async crash(target: string): Promise<void> {
    const programs = this.#all.filter((each) => each !== this.#setup && each !== this.#test);
    const nodes = ['leader', ...memberNames(this.settings.nodes)];
    expectAmong('program or node', target, [...programs.map(({ name }) => name), ...nodes]);
    const program = programs.find(({ name }) => name === target);
    if (program !== undefined) {
      this.onFault('crash', target, restartMs);
      return program.crash(restartMs, 'crash', { kind: 'crash', isUnhandledError: false });
    }
    const cluster = this.needCluster();
    const node = target === 'leader' ? await cluster?.leader() : target;
    if (node) cluster?.nemesis.start({ kind: 'kill', node: nodeId(node) }, restartMs);
  }

  async heal({ name }: SimulatedProgram): Promise<void> {
    await this.#endFaults();
    await this.#cluster?.untilReady();
    if (this.network.isUsed) {
      const untilMs = this.scheduler.nowMs + optionalPortsMs;
      do {
        await this.scheduler.sleep(settleMs);
        await this.#untilServersListen(name);
      } while (this.scheduler.nowMs < untilMs && this.servers.hasLostPorts(name));
    }
    this.servers.onHealed();
    this.history.onHealed();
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
    return [...this.#services, this.#setup, ...this.#programs.values(), this.#test];
  }

  #timeline({ verdict, why }: Ending, evidence: Evidence): readonly TimelineEvent[] {
    const programs = [...new Set(['setup', 'test', ...this.#programs.keys(), ...serviceNames])];
    const cluster = this.#cluster?.timeline?.events ?? [createOpeningEvent(this.seed)];
    const steps = [
      ...eventsOfSteps(this.#steps, programs),
      ...eventsOfTransactions(this.transactions, this.#startMs, this.scheduler.nowMs),
    ].sort((a, b) => a.t - b.t);
    const events = programTimeline({ cluster, startMs: this.#startMs, programs, steps });
    return withVerdict(events, { verdict, why, evidence: evidenceLines(evidence) });
  }

  #createCluster(): SimulatedCluster {
    return new SimulatedCluster({
      scheduler: this.scheduler,
      seed: this.seed,
      nodes: this.settings.nodes,
      isRecorded: this.#options.detail === 'recorded',
      isAwaited: () => this.#all.some(({ waitsForCluster }) => waitsForCluster),
      onFault: (event) => this.#onClusterFault(event),
    });
  }

  #onClusterFault(event: NemesisEvent): void {
    const { kind, effect } = event;
    const name = faultName(effect.kind) as FaultName;
    if (kind === 'fault-start')
      this.#clusterFaults.set(effect, this.history.addFault(name, '', Infinity));
    else this.history.endDelay(this.#clusterFaults.get(effect), electionMs);
    this.record({ who: '', event });
  }

  async #runPrograms(): Promise<void> {
    const cluster = this.#cluster;
    if (cluster === null) this.#watchdog.checkRegularly();
    else await cluster.start(() => this.#watchdog.onTimePassed(limits.tickMs, cluster.isDeserted));
    this.#startMs = this.scheduler.nowMs;
    for (const program of [...this.#services, this.#setup]) {
      program.start();
      await program.returned;
    }
    this.isSetUp = true;
    for (const program of [...this.#programs.values(), this.#test]) program.start();
    await this.#test.returned;
    // A condition counts even if nothing awaits it. Otherwise a missing `await` would make the test pass.
    if (this.conditions.firstOpen !== undefined) await this.conditions.untilAllClosed();
    // Yield once, so that an unhandled rejection of the test is reported first.
    await this.scheduler.sleep(0);
    this.record({ who: 'test', event: { kind: 'return' } });
    await this.#finish({ verdict: 'valid', why: '', symptom: '' });
  }

  /** Ends the run. If a server is down, first waits for it to prove that it can recover. */
  async #finish(ending: Ending): Promise<void> {
    if (this.seed === baselineSeed) this.#learnedRoles = this.servers.learnRoles();
    if (this.servers.describeMissing() !== null) {
      await this.#endFaults();
      await this.#untilServersListen('');
    }
    this.#end(ending);
  }

  /** Waits until all servers listen again. The watchdog fails the run if this takes too long. */
  async #untilServersListen(healer: string): Promise<void> {
    this.#healers.add(healer);
    while (this.servers.describeMissing(healer) !== null) await this.servers.nextListen();
    this.#healers.delete(healer);
  }

  async #endFaults(): Promise<void> {
    this.isHealed = true;
    this.#watchdog.onHeal();
    this.history.onFaultsEnded();
    this.#cluster?.nemesis.disarm();
    this.record({ who: '', event: { kind: 'heal' } });
    this.network.heal();
    for (const end of this.#faultEnds.splice(0)) end();
    for (const program of this.#all) program.heal();
    await this.#cluster?.nemesis.heal();
  }

  #onHang(what: string): void {
    for (const program of this.#all) program.recordWhatItAwaits();
    for (const step of this.#awaitedPrograms) this.record(step);
    const [healer] = this.#healers;
    const missing = healer === undefined ? null : this.servers.describeMissing(healer);
    const open = this.conditions.firstOpen;
    if (missing !== null)
      this.#fail(missing.program, `${missing.program} ${missing.what}`, 'does not recover');
    else if (open === undefined) this.#fail('', `the test ${what}`, hang);
    else {
      const why = `"${open.label}" never becomes true; its check ${open.latestCheck}`;
      this.#fail(open.program, why, `${hang}: ${open.label}`, open.location);
    }
  }

  #fail(who: string, why: string, symptom: string, location: Location = null): void {
    this.record({ who, event: { kind: 'failure', message: why }, location });
    this.#end({ verdict: 'invalid', why, symptom });
  }

  #end(ending: Ending | null | Promise<never>): void {
    this.#resolve?.(ending);
    this.#resolve = null;
    for (const program of this.#all) program.stop();
  }
}
