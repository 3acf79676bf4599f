// What the programs of one run share: time, network, machines and cluster, and the record of what has
// happened so far. It does not know the programs.

import { seededRandom } from '../../../core/model/random.ts';
import { faultName } from '../../../foundation/faults/kinds.ts';
import type { NemesisEvent } from '../../../verification/faults/nemesis.ts';
import { type CallFault, isClusterEffect } from '../../../verification/faults/planned-fault.ts';
import { OutsideEffects } from '../../../verification/requests/runs/outside-effects.ts';
import { variantTuning } from '../../../verification/requests/tuning.ts';
import type { Step, Transaction } from '../../../verification/trace/steps.ts';
import { UseLog } from '../../guest/leftover-state.ts';
import { Scheduler } from '../../guest/scheduler.ts';
import { findHttpMock } from '../../network/modules/mocks.ts';
import { Network } from '../../network/network.ts';
import { BackendActivity } from '../../postgres/activity.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { baselineSeed } from '../../search/target.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import type { Chooser, Ending, Excuse, RunOptions, RunRecord } from './contract.ts';
import { Conditions } from './eventually.ts';
import { type Delay, FaultHistory } from './excuses/fault-history.ts';
import { Visits } from './injection/point-visits.ts';
import type { InjectionPoint } from './injection/points.ts';
import { Machines } from './machines.ts';
import { Recovery } from './recovery.ts';
import type { ServiceRun, UsageObserver } from './services/service.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { Tally } from './tally.ts';
import { Watchdog, type WatchdogOptions } from './watchdog.ts';

export interface RunStateOptions extends RunOptions {
  readonly plan: FaultPlan;
  readonly settings: Settings;
  readonly chooser: Chooser;
}

/** What only the owner of the programs can do. */
interface RunOwner extends Pick<WatchdogOptions, 'onHang' | 'onLongFaults'> {
  isClusterAwaited(): boolean;
  stopPrograms(): void;
}

/** The time that the cluster gets after a fault to elect a leader, and that clients get to find it. */
const electionMs = 1000;

export class RunState implements ServiceRun {
  readonly seed: string;
  /** The seed for the random numbers of all programs but the test. */
  readonly programSeed: string;
  readonly variant: number;
  readonly activity = new BackendActivity();
  readonly settings: Settings;
  readonly chooser: Chooser;
  readonly scheduler = new Scheduler();
  readonly network: Network;
  readonly machines: Machines;
  readonly cluster: SimulatedCluster | null;
  readonly history = new FaultHistory(this.scheduler);
  readonly recovery: Recovery;
  readonly conditions = new Conditions();
  readonly watchdog: Watchdog;
  readonly visits: Visits;
  /** True if the steps of the run are recorded with their source locations. */
  readonly isExplained: boolean;
  readonly uses: UseLog | null;
  readonly usages: UsageObserver[] = [];
  readonly transactions: Transaction[] = [];
  /** Null without the option `requests`. */
  readonly outsideEffects: OutsideEffects | null;
  readonly warnings = new Set<string>();
  readonly excuses: Excuse[] = [];
  /** Resolves with null if the run must start over with a cluster. */
  readonly ended: Promise<Ending | null>;
  loggedRefusal: RunRecord['loggedRefusal'] = null;
  startMs = 0;
  aheadMs: number;
  isSetUp = false;
  latestFault: FaultName | null = null;
  lackedRoles = false;
  /** The calls of `heal` that have not been undone. */
  #heals = 0;
  readonly #options: RunStateOptions;
  readonly #owner: RunOwner;
  readonly #tally = new Tally();
  readonly #steps: Step[] = [];
  readonly #clusterFaults = new Map<object, Delay | undefined>();
  readonly #faultEnds: (() => void)[] = [];
  /** Null once the run has ended. */
  #resolve: RunState['end'] | null = null;

  constructor(options: RunStateOptions, owner: RunOwner) {
    const { scheduler } = this;
    const { plan, settings, chooser } = options;
    this.#options = options;
    this.#owner = owner;
    this.seed = plan.seed;
    const variant =
      typeof plan.experiment === 'object' ? plan.experiment.variant?.number : undefined;
    this.programSeed = variant === undefined ? plan.seed : `${plan.seed}/${variant}`;
    this.variant = variant ?? 0;
    this.aheadMs = this.variant * variantTuning.aheadMs;
    this.settings = settings;
    this.chooser = chooser;
    this.isExplained = options.detail !== undefined;
    this.uses = options.isExamined ? new UseLog() : null;
    this.network = new Network(scheduler, seededRandom(`${plan.seed}/network`), variant);
    this.outsideEffects =
      settings.requests && new OutsideEffects(settings.requests, () => this.wallMs());
    this.recovery = new Recovery(this.history, plan);
    this.machines = new Machines(settings.sharedDisk);
    this.visits = new Visits(plan.faults, chooser);
    this.cluster = plan.withoutCluster ? null : this.#createCluster();
    this.watchdog = new Watchdog({ scheduler, timeMs: settings.timeMs, ...owner });
    this.ended = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  get plan(): FaultPlan {
    return this.#options.plan;
  }

  get isHealed(): boolean {
    return this.#heals > 0;
  }

  get hasCluster(): boolean {
    return this.cluster !== null;
  }

  /** If the run has no cluster, returns null and ends the run, so that it can start over with one. */
  needCluster(): SimulatedCluster | null {
    if (this.cluster === null) this.end(null);
    return this.cluster;
  }

  wallMs(): number {
    return this.settings.epochMs + this.scheduler.nowMs + this.aheadMs;
  }

  record(step: Omit<Step, 't'>): void {
    if (this.#resolve === null) return;
    const timed = { t: this.scheduler.nowMs - this.startMs, ...step };
    this.#steps.push(timed);
    this.chooser.onStep(timed);
    const mail = step.event.kind === 'message' && step.event.message.mail;
    if (mail) this.outsideEffects?.onMail(step.who, mail);
    for (const usage of this.usages) usage.onStep(timed);
    this.watchdog.onStep(this.#steps);
    this.#options.onStep?.(this.#steps);
  }

  onFault(kind: FaultName, program: string, durationMs: number, delayMs = durationMs): void {
    if (this.#resolve === null) return;
    this.history.addFault(kind, program, delayMs);
    this.latestFault = kind;
    this.#tally.addFault(kind);
    this.watchdog.onFault(durationMs);
  }

  onOperation(error: unknown): void {
    if (this.#resolve !== null && this.isSetUp) this.#tally.addOperation(error);
  }

  /** Each process has its own global variables, so this is called in their events. */
  lookForMock(): void {
    const mock = this.seed === baselineSeed ? findHttpMock() : null;
    if (mock !== null)
      this.warnings.add(
        `${mock} is active, and mocked calls get no faults;\n  use the option hosts instead`,
      );
  }

  sometimes(label: string, isReached: boolean): void {
    this.#tally.addSituation(label, isReached);
    if (isReached) this.chooser.onBehavior(`sometimes ${label}`);
  }

  /** Visits an injection point, and returns the faults that it triggers. */
  reach(point: InjectionPoint): readonly CallFault[] {
    const faults = this.isHealed || !this.isSetUp ? [] : this.visits.add(point);
    for (const { effect, durationMs } of faults)
      if (isClusterEffect(effect)) this.watchdog.onFault(durationMs);
    return faults;
  }

  atHeal(end: () => void): void {
    this.#faultEnds.push(end);
  }

  /** Ends the faults of the network and the services, and injects no further ones. */
  heal(): void {
    this.#heals += 1;
    this.watchdog.onHeal();
    this.history.onFaultsEnded();
    this.cluster?.nemesis.disarm();
    this.record({ who: '', event: { kind: 'heal' } });
    this.network.heal();
    for (const end of this.#faultEnds.splice(0)) end();
  }

  /** Undoes one call of `heal`. */
  resumeFaults(): void {
    if (--this.#heals === 0) this.cluster?.nemesis.rearm();
  }

  /** Ends the run without a record, for example because a program needs something that is not simulated. */
  abort(error: unknown): void {
    if (this.#resolve !== null) this.end(Promise.reject(error));
  }

  end(ending: Ending | null | Promise<never>): void {
    this.#resolve?.(ending);
    this.#resolve = null;
    this.#owner.stopPrograms();
  }

  toRecord(ending: Ending): Omit<RunRecord, 'path'> {
    const { startMs, transactions, excuses, loggedRefusal, cluster } = this;
    const { points, durationsMs, injected } = this.visits;
    const hasFaults = this.settings.faults.length > 0;
    return {
      plan: { ...this.plan, faults: injected, ...this.recovery.learnedRoles },
      ending,
      lackedRoles: this.lackedRoles,
      startMs,
      elapsedMs: this.scheduler.nowMs - startMs,
      steps: this.#steps,
      transactions,
      clusterEvents: cluster?.timeline?.events ?? null,
      points,
      durationsMs,
      counts: this.#tally.counts(cluster?.nemesis.counts.effective ?? {}),
      situations: this.#tally.situations,
      excuses,
      loggedRefusal,
      warnings: [...this.warnings],
      usageProblems: this.usages.flatMap((usage) => usage.findProblem(hasFaults) ?? []),
      uses: this.uses ?? new UseLog(),
    };
  }

  #createCluster(): SimulatedCluster {
    return new SimulatedCluster({
      scheduler: this.scheduler,
      seed: this.seed,
      nodes: this.settings.nodes,
      epochMs: this.settings.epochMs,
      isRecorded: this.#options.detail === 'recorded',
      isAwaited: () => this.#owner.isClusterAwaited(),
      onFault: (event) => this.#onClusterFault(event),
    });
  }

  #onClusterFault(event: NemesisEvent): void {
    const { kind, effect } = event;
    const name = faultName(effect.kind) as FaultName;
    this.latestFault = name;
    if (kind === 'fault-start')
      this.#clusterFaults.set(effect, this.history.addFault(name, '', Infinity));
    else this.history.endDelay(this.#clusterFaults.get(effect), electionMs);
    this.record({ who: '', event });
  }
}
