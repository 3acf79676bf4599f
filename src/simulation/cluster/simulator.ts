// A deterministic simulator (after FoundationDB, Zhou et al. 2021, and TigerBeetle's VOPR): it runs
// the real nodes and clients in a simulated environment that a plan describes.
//
//   Plan ─► Environment (network, machines, faults, clients) ─► ClusterSimulation ─► Outcome
//             ▲ requests              ▲ everything that happens     (tick by tick)
//          Workload                 Checks (invariants, coverage, checks at the end)

import { seededRandom } from '../../core/model/random.ts';
import { sourceStack } from '../../foundation/stack-traces.ts';
import { type CheckContext, type Checks, createChecks, createPbftChecks } from './checks/checks.ts';
import { startSnapshots } from './clients/snapshot-run.ts';
import { type LastLevel, Workload } from './clients/workload.ts';
import { Environment } from './environment.ts';
import { LastingPhase } from './lasting/lasting.ts';
import { Transfers } from './lasting/transfers.ts';
import type { Observer } from './observers/observers.ts';
import { Trace } from './observers/trace.ts';
import { type Failure, type FailureScope, type Outcome, Violation } from './outcome.ts';
import type { Plan } from './plans/plan.ts';
import { runTick } from './tick.ts';

interface SimulateOptions {
  /** Receives every line of the trace. */
  readonly trace?: (line: string) => void;
  /** Additional observers, called before the checks. */
  readonly observers?: readonly Observer[];
  /** The checks to run. Default: all checks. */
  readonly checks?: Checks | undefined;
  /** Awaited from time to time, so that a program can do other things. An error ends the run. */
  readonly yieldToEventLoop?: () => Promise<void>;
  /** A script to run in the simulated environment. The faults of the plan end when it finishes. */
  readonly script?: (environment: Environment) => Promise<void>;
}

/** Runs a plan to its end or to the first failure. The same plan always has the same outcome. */
export async function simulate(plan: Plan, options: SimulateOptions = {}): Promise<Outcome> {
  const random = seededRandom(`${plan.seed}/run`);
  const trace = new Trace({ now: () => environment.now, write: options.trace });
  const { checks = plan.pbft === undefined ? createChecks(plan) : createPbftChecks() } = options;
  const transfers = new Transfers();
  const observers = [trace, ...(options.observers ?? []), ...checks.observers, transfers];
  const environment: Environment = new Environment({
    plan,
    random: random.stream('world'),
    observers,
  });
  const workload = new Workload({
    plan,
    clients: environment.clients,
    random: random.stream('workload'),
    mayReadLast: (level) => simulation.mayReadLast(level),
  });
  const lasting = new LastingPhase(environment, plan, random.stream('lasting'), transfers);
  const simulation: ClusterSimulation = new ClusterSimulation({
    lasting,
    environment,
    ticks: plan.ticks,
    workload,
    checks,
    yieldToEventLoop: options.yieldToEventLoop,
    script: options.script,
  });
  if (checks.snapshots) startSnapshots(plan, environment.clients, checks.snapshots);
  const failure = await simulation.run();

  return {
    seed: plan.seed,
    ticks: simulation.now,
    failure,
    failureScope: simulation.failureScope,
    coverage: {
      ...checks.coverage(),
      ...lasting.counts.toCoverage(),
      ...environment.clients.usage.toCoverage(),
    },
    traceHash: trace.hash,
    history: workload.history(),
  };
}

// Runs a simulation tick by tick: first with faults that come and go, then with faults that last, and then
// without any, until everything is complete.

/** Half a minute. If no operation completes in this time, none ever will. */
const recoveryTicksMax = 3000;
/** The same limit for runs that change the members. It is longer because partitions move one at a time. */
const elasticRecoveryTicksMax = 6000;
/** How often the state is checked after the first phase, in ticks. */
const checkTicks = 10;
/** How often `yieldToEventLoop` is called, in ticks. */
const yieldTicks = 50;

interface RunOptions {
  readonly lasting?: LastingPhase;
  readonly environment: Environment;
  readonly ticks: number;
  readonly workload: Workload;
  readonly checks: Checks;
  readonly yieldToEventLoop?: (() => Promise<void>) | undefined;
  readonly script?: ((environment: Environment) => Promise<void>) | undefined;
}

export class ClusterSimulation {
  failureScope: FailureScope = {};
  readonly #environment: Environment;
  readonly #options: RunOptions;
  #now = 0;
  /**
   * True once the recovery phase has reached a moment with no pending operations and everything merged and
   * applied.
   */
  #wasComplete = false;
  #isRecovering = false;

  constructor(options: RunOptions) {
    this.#options = options;
    this.#environment = options.environment;
  }

  /**
   * May the final reads at this level start? They must succeed, so reads at `all` wait until every replica
   * is up to date, and all reads wait until membership changes are complete.
   */
  mayReadLast(level: LastLevel): boolean {
    const needsQuorum = level === 'quorum' && !this.#environment.operator.isElastic;
    return this.#wasComplete || (this.#isRecovering && needsQuorum);
  }

  get now(): number {
    return this.#now;
  }

  /** Returns the failure that ended the run, or null. */
  async run(): Promise<Failure | null> {
    try {
      await this.#environment.start();
      const isOver = this.#startScript();
      while (this.#now < this.#options.ticks && !isOver()) await this.#tick();
      await this.#options.lasting?.run(() => this.#advance());
      await this.#recovery();
      return null;
    } catch (error) {
      if (error instanceof Violation) this.failureScope = error.scope;
      return describeFailure(error, this.#now);
    }
  }

  /** Starts the script, if any. Returns a function that says whether it has finished. */
  #startScript(): () => boolean {
    const { script, ticks } = this.#options;
    if (script === undefined) return () => false;
    let isOver = false;
    const { clients } = this.#environment;
    clients.onRecovery();
    clients.loop.start(async () => {
      await script(this.#environment);
      isOver = true;
    });
    return () => {
      if (!isOver && this.#now === ticks - 1)
        throw new Violation('progress', 'the scenario does not end');
      return isOver;
    };
  }

  async #recovery(): Promise<void> {
    const { workload, checks } = this.#options;
    await this.#environment.recovery();
    workload.onRecovery();
    const { isElastic } = this.#environment.operator;
    this.#isRecovering = true;
    const recoveryMax = isElastic ? elasticRecoveryTicksMax : recoveryTicksMax;
    let open: string | null = 'not checked yet';
    let operations = Number.POSITIVE_INFINITY;
    let progressAt = this.#now;
    while (open !== null) {
      // Restart the timeout whenever an operation completes. A client with a long queue may need more time
      // than the timeout to finish, although the cluster works.
      const { length } = workload.openOperations();
      if (length < operations) progressAt = this.#now;
      operations = length;
      if (this.#now >= progressAt + recoveryMax)
        throw new Violation('progress', open, this.#stalled());
      await this.#advance();
      const work = this.#openChanges() ?? checks.openWork(this.#context);
      const running = this.#openOperations();
      this.#wasComplete ||= running === null && work === null;
      open = running ?? work ?? (workload.isDone ? null : 'last reads are missing');
    }
    checks.checkEnd(this.#context);
  }

  async #advance(): Promise<void> {
    for (let i = 0; i < checkTicks; i++) await this.#tick();
  }

  async #tick(): Promise<void> {
    if (this.#now % yieldTicks === 0) await this.#options.yieldToEventLoop?.();
    this.#now += 1;
    await runTick(this.#environment, this.#options.workload);
  }

  get #context(): CheckContext {
    const machines = this.#environment.machines.all;
    return { machines, workload: this.#options.workload };
  }

  /** Returns the key and group that are stuck, for the report of a run that makes no progress. */
  #stalled(): FailureScope {
    const { workload, checks } = this.#options;
    return { key: workload.firstOpenKey(), group: checks.firstLateGroup?.(this.#context) };
  }

  /** Changes of the cluster that are not complete; null: none. */
  #openChanges(): string | null {
    const { open } = this.#environment.operator;
    return open.length === 0 ? null : `${open.length} changes are open: ${open.join('; ')}`;
  }

  /** Operations of clients that are not complete; null: none. */
  #openOperations(): string | null {
    const open = this.#options.workload.openOperations();
    if (open.length === 0) return null;
    return `${open.length} operations are open: ${open.slice(0, 5).join('; ')}`;
  }
}

function describeFailure(error: unknown, now: number): Failure {
  if (error instanceof Violation) {
    const { invariant, message } = error;
    const kind =
      invariant === 'progress' || invariant === 'lasting-progress' ? 'liveness' : 'correctness';
    return { kind, invariant, message, tick: now };
  }
  const message = sourceStack(error);
  return { kind: 'crash', invariant: 'assertion', message, tick: now };
}
