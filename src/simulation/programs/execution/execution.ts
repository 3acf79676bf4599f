// Executes one plan: the test and its programs run on a simulated network, with a simulated cluster if they
// use one, until the test returns or something fails.
//
//   Execution ─► Supervisor ─► SimulatedProgram ─► injection/ ─► RunState ─► RunRecord
//
// Each of these uses only those to its right, and reports to the left through a few callbacks.

import { jumpOf } from '../../../cluster/faults/time-jump.ts';
import { nodeId } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { leaseCheckMs } from '../../../database/client/operations/renewed-lease.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { expectAmong, wrongArgument } from '../../../foundation/input/arguments.ts';
import type { Location, Step } from '../../../verification/trace/steps.ts';
import { memberNames } from '../../cluster/machines/initial-cluster.ts';
import type { ProcessSockets } from '../../network/process-sockets.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { baselineSeed } from '../../search/target.ts';
import { programOf } from '../program-options.ts';
import type { Settings } from '../settings.ts';
import type { Chooser, Ending, RunOptions, RunRecord } from './contract.ts';
import { Deploys } from './deploys.ts';
import { withErrorLogs } from './excuses/error-log.ts';
import type { ProcessEnd } from './process-end.ts';
import { RunState, type RunStateOptions } from './run-state.ts';
import { createHostProgram } from './services/outside-host.ts';
import { type ProgramOwner, SimulatedProgram } from './simulated-program.ts';
import { restartMs, Supervisor } from './supervisor.ts';
import { CallLog } from './trials/call-log.ts';
import { PathDriver } from './trials/path-driver.ts';
import type { Controls } from './world.ts';

/** How long programs get to notice broken connections after the faults have ended. */
const settleMs = 20;
/** How long to wait for ports that a restarted server is not required to reopen. */
const optionalPortsMs = 30_000;
/** How long to wait for a first start, because a program may never listen, or only when the test says so. */
const startMsMax = 30_000;

/** Returns null if a program needs a cluster, and the plan has none. */
export async function execute(
  plan: FaultPlan,
  chooser: Chooser,
  settings: Settings,
  options: RunOptions,
): Promise<RunRecord | null> {
  for (const service of settings.services.values()) await service.reset?.();
  return withErrorLogs(() => new Execution({ ...options, plan, chooser, settings }).run());
}

class Execution implements Controls {
  readonly #run: RunState;
  readonly #supervisor: Supervisor;
  readonly #deploys: Deploys;
  readonly #setup: SimulatedProgram;
  readonly #test: SimulatedProgram;
  readonly #services: readonly SimulatedProgram[];
  readonly #hosts: readonly SimulatedProgram[];
  readonly #programs: ReadonlyMap<string, SimulatedProgram>;
  readonly #driver: PathDriver | null;
  /** The open calls of `finished`, as steps for the report of a hang. */
  readonly #awaitedPrograms = new Set<Omit<Step, 't'>>();

  constructor(options: RunStateOptions) {
    const { setup, test, services, programs } = options.settings;
    const endFaultsSoon = () => void run.scheduler.after(0, () => void this.#endFaults());
    const run: RunState = new RunState(options, {
      onLongFaults: endFaultsSoon,
      onHang: (what) => this.#onHang(what),
      isClusterAwaited: () => this.#all.some(({ waitsForCluster }) => waitsForCluster),
      stopPrograms: () => {
        for (const program of this.#all) program.stop();
      },
    });
    const owner: ProgramOwner = {
      controls: this,
      onEnd: (program, end) => this.#onProcessEnd(program, end),
      onDeploy: (first) => {
        const all = this.#find(programOf(first.name, run.settings));
        void this.#deploys.start([...new Set([first, ...all])], true);
      },
      shutdownOf: (name) => this.#programs.get(name)?.shutdownFault ?? null,
    };
    this.#run = run;
    const { chooser: callLog, settings } = options;
    const writeLog = services.get('postgres')?.createWriteLog?.(run);
    this.#driver =
      settings.requests && writeLog && callLog instanceof CallLog
        ? new PathDriver({ run, controls: this, options: settings.requests, callLog, writeLog })
        : null;
    this.#supervisor = new Supervisor(run, endFaultsSoon);
    this.#deploys = new Deploys(run);
    this.#setup = new SimulatedProgram('setup', setup, run, owner);
    this.#test = new SimulatedProgram('test', test, run, owner);
    this.#services = Array.from(services, ([name, service]) => {
      const program = service.createProgram(run);
      if (program.usage && run.seed === baselineSeed) run.usages.push(program.usage);
      return new SimulatedProgram(name, program, run, owner);
    });
    this.#programs = new Map(
      Object.entries(programs).map(([name, each]) => [
        name,
        new SimulatedProgram(name, each, run, owner),
      ]),
    );
    this.#hosts = Array.from(
      settings.hosts,
      ([name, host]) => new SimulatedProgram(name, createHostProgram(host, run), run, owner),
    );
    for (const [name, instances] of settings.instances)
      run.network.addHost(name).instances = instances.flatMap(
        (each) => run.network.hostNamed(each) ?? [],
      );
  }

  async run(): Promise<RunRecord | null> {
    const run = this.#run;
    this.#runPrograms().catch((error) => run.abort(error));
    const ending = await run.scheduler.run(run.ended);
    const path = this.#driver?.observations ?? { requests: [], trial: null, idle: null };
    return ending && { ...run.toRecord(ending), path };
  }

  async advance(time: string | number): Promise<void> {
    const run = this.#run;
    const byMs = jumpOf(time, run.aheadMs);
    run.aheadMs += byMs;
    run.record({ who: '', event: { kind: 'advance', byMs } });
    for (const service of this.#services) service.onAdvance();
    await Promise.all([run.cluster?.advance(byMs), run.scheduler.sleep(2 * leaseCheckMs)]);
  }

  async crash(target: string): Promise<void> {
    const run = this.#run;
    const { services, instances, nodes } = run.settings;
    const names = [...services.keys(), ...instances.keys(), ...this.#programs.keys()];
    expectAmong('program or node', target, [...names, 'leader', ...memberNames(nodes)]);
    const programs = this.#find(target);
    if (programs.length > 0 && programs.every(({ hasExited }) => hasExited)) {
      const message = `crash has nothing to crash, because ${target} has exited; restart starts it again`;
      // A test may crash a job at a random time, and under faults even a server may have exited by then.
      if (run.visits.injected.length === 0 && programs.some(({ hasListened }) => hasListened))
        throw new DsysError({ code: 'invalid-argument', message });
      run.warnings.add(message);
    }
    for (const program of programs) {
      run.onFault('crash', program.name, restartMs);
      program.crash(restartMs, 'crash', { kind: 'crash', isUnhandledError: false });
    }
    if (programs.length > 0) return;
    const cluster = run.needCluster();
    const node = target === 'leader' ? await cluster?.leader() : target;
    if (node) cluster?.nemesis.start({ kind: 'kill', node: nodeId(node) }, restartMs);
  }

  async restart(target: string): Promise<void> {
    const run = this.#run;
    const { instances, programs } = run.settings;
    expectAmong('program', target, [...instances.keys(), ...this.#programs.keys()]);
    if (typeof programs[target] === 'function' || !run.isSetUp)
      throw wrongArgument('the program to restart', 'a { file } that has started', target);
    run.onFault('deploy', target, restartMs);
    await this.#deploys.start(this.#find(target), false);
  }

  async heal(caller: string): Promise<void> {
    const run = this.#run;
    await this.#endFaults();
    if (this.#deploys.ended !== null) await this.#deploys.ended;
    await run.cluster?.untilReady();
    if (run.network.isUsed) {
      const untilMs = run.scheduler.nowMs + optionalPortsMs;
      do {
        await run.scheduler.sleep(settleMs);
        await run.recovery.untilAllListen(caller);
      } while (run.scheduler.nowMs < untilMs && run.recovery.hasLostPorts(caller));
    }
    run.recovery.onHealed();
    run.history.onHealed();
  }

  async suspendFaults(caller: string): Promise<void> {
    const run = this.#run;
    const { permanentServers: servers } = run.plan;
    const isAwaited = ({ name, hasListened, hasReturned }: SimulatedProgram): boolean =>
      name !== caller && !hasListened && (servers?.includes(name) ?? !hasReturned);
    run.lackedRoles = servers === undefined;
    await this.heal(caller);
    const untilMs = run.isSetUp ? run.scheduler.nowMs + startMsMax : 0;
    while (run.scheduler.nowMs < untilMs && [...this.#programs.values()].some(isAwaited))
      await run.scheduler.sleep(settleMs);
  }

  async finished(names: readonly string[], caller: string): Promise<void> {
    const others = [...this.#programs.keys()].filter((name) => name !== caller);
    const named = names.flatMap((name) => this.#run.settings.instances.get(name) ?? name);
    for (const name of named) expectAmong('program', name, others);
    const wait = async (program: string): Promise<void> => {
      const step = { who: caller, event: { kind: 'pending-program', program } } as const;
      this.#awaitedPrograms.add(step);
      await this.#programs.get(program)?.returned;
      this.#awaitedPrograms.delete(step);
    };
    await Promise.all((names.length > 0 ? named : others).map(wait));
  }

  /** A service, a program, or the instances of a program. */
  #find(target: string): readonly SimulatedProgram[] {
    const names = this.#run.settings.instances.get(target) ?? [target];
    return this.#all.filter(({ name }) => names.includes(name));
  }

  get #all(): readonly SimulatedProgram[] {
    return [...this.#services, ...this.#hosts, this.#setup, ...this.#programs.values(), this.#test];
  }

  async #runPrograms(): Promise<void> {
    const run = this.#run;
    const { cluster, watchdog, conditions, scheduler } = run;
    if (cluster === null) watchdog.checkRegularly();
    else await cluster.start(() => watchdog.onTimePassed(limits.tickMs, cluster.isDeserted));
    run.startMs = scheduler.nowMs;
    for (const program of [...this.#services, ...this.#hosts, this.#setup]) {
      program.start();
      await program.returned;
    }
    run.isSetUp = true;
    for (const program of this.#programs.values()) program.start();
    if (this.#driver !== null) await this.#driver.awaitServers();
    this.#test.start();
    this.#driver?.attach(
      this.#test.sockets as ProcessSockets,
      this.#hosts.flatMap(({ sockets }) => sockets ?? []),
    );
    await this.#test.returned;
    // A condition counts even if nothing awaits it. Otherwise a missing `await` would make the test pass.
    if (conditions.firstOpen !== undefined) await conditions.untilAllClosed();
    // Yield once, so that an unhandled rejection of the test is reported first.
    await scheduler.sleep(0);
    if (this.#driver !== null) await this.#driver.finish();
    run.record({ who: 'test', event: { kind: 'return' } });
    await this.#finish({ kind: 'return' });
  }

  #onProcessEnd(program: SimulatedProgram, end: ProcessEnd): void {
    const ending = this.#supervisor.onEnd(program, end);
    // If a fault has ended the test, leave its sockets open, so that the programs do not see them close.
    if (ending?.isExcused) void this.#finish(ending);
    else if (ending !== null) this.#run.end(ending);
  }

  /** Ends the run. If a server is down, first waits for it to prove that it can recover. */
  async #finish(ending: Ending): Promise<void> {
    const { seed, recovery } = this.#run;
    if (this.#deploys.ended !== null) await this.#endFaults().then(() => this.#deploys.ended);
    if (seed === baselineSeed) recovery.learnRoles();
    if (recovery.describeMissing() !== null) {
      await this.#endFaults();
      await recovery.untilAllListen();
    }
    this.#run.end(ending);
  }

  async #endFaults(): Promise<void> {
    this.#run.heal();
    for (const program of this.#all) program.heal();
    await this.#run.cluster?.nemesis.heal();
  }

  #onHang(what: string): void {
    for (const program of this.#all) program.recordWhatItAwaits();
    for (const step of this.#awaitedPrograms) this.#run.record(step);
    const missing = this.#run.recovery.awaited;
    const open = this.#run.conditions.firstOpen;
    if (missing !== null) {
      const message = `${missing.program} ${missing.what}`;
      this.#fail(missing.program, { kind: 'no-recovery', message });
    } else if (open !== undefined) {
      const message = `"${open.label}" never becomes true; its check ${open.latestCheck}`;
      this.#fail(open.program, { kind: 'hang', message, condition: open.label }, open.location);
    } else this.#fail('', { kind: 'hang', message: `the test ${what}`, condition: null });
  }

  #fail(who: string, ending: Exclude<Ending, { kind: 'return' }>, location: Location = null): void {
    this.#run.record({ who, event: { kind: 'failure', message: ending.message }, location });
    this.#run.end(ending);
  }
}
