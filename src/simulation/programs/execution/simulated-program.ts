// One program of a simulation through all its starts: its host and its machine, which survive a crash, and
// the faults that hit its process.

import { seededRandom } from '../../../core/model/random.ts';
import type { Db } from '../../../database/client/api.ts';
import type { DsysError } from '../../../foundation/errors.ts';
import { wrongArgument } from '../../../foundation/input/arguments.ts';
import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { Host } from '../../network/host.ts';
import type { Network } from '../../network/network.ts';
import { ProcessSockets } from '../../network/process-sockets.ts';
import { type Guest, outside } from '../../runtime/guest.ts';
import type { UseLog } from '../../runtime/leftover-state.ts';
import { originHere, trackOrigins, waitingAt } from '../../runtime/origins.ts';
import type { Scheduler } from '../../runtime/scheduler.ts';
import type { FaultSite, Location, ProgramEvent, Step } from '../../trace/steps.ts';
import { clockReadBy } from '../plans/behavior.ts';
import type { FileProgram, Settings } from '../settings.ts';
import type { FaultName, Program, World } from '../types.ts';
import { setWorld } from './current-world.ts';
import type { Conditions } from './eventually.ts';
import { bugInLog } from './excuses/bugs.ts';
import { type Decision, Excuses } from './excuses/excuses.ts';
import type { FaultHistory } from './excuses/fault-history.ts';
import { LoggedBugs } from './excuses/logged-bugs.ts';
import { ClientSite, retiredClient } from './injection/client-site.ts';
import { FileSite } from './injection/file-site.ts';
import { classOf, type InjectionPoint } from './injection/injection-points.ts';
import { NetworkSite } from './injection/network-site.ts';
import type { SiteContext } from './injection/site.ts';
import { launch } from './launch.ts';
import type { Machine, Machines, Resident } from './machines.ts';
import type { Servers } from './recovery.ts';
import type { ServiceProgram, UsageObserver } from './services/service.ts';
import { type ServiceName, serviceNames, services } from './services/services.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

/** What the programs of a run share. */
export interface RunContext extends Pick<SiteContext, 'onOperation' | 'noteDuration'> {
  readonly seed: string;
  readonly settings: Settings;
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly history: FaultHistory;
  readonly servers: Servers;
  readonly machines: Machines;
  readonly conditions: Conditions;
  readonly aheadMs: number;
  /** True if the steps of the run are recorded with their source locations. */
  readonly isExplained: boolean;
  readonly isHealed: boolean;
  readonly uses: UseLog | null;
  readonly usages: readonly UsageObserver[];
  /**
   * Returns the cluster. If the run has none, returns null and ends the run so that it can restart with
   * one.
   */
  needCluster(): SimulatedCluster | null;
  wallMs(): number;
  advance(time: string | number): Promise<void>;
  record(step: Omit<Step, 't'>): void;
  /** Counts a visit, and returns the faults that it triggers. */
  reach(point: InjectionPoint): readonly CallFault[];
  /** Notes something that a program has done, and that no step shows. */
  onBehavior(behavior: string): void;
  sometimes(label: string, isReached: boolean): void;
  onFault(kind: FaultName, program: string, durationMs: number, delayMs?: number): void;
  /** Called when a process has ended. The run decides whether to fail or to restart it. */
  onProcessEnd(program: SimulatedProgram, end: ProcessEnd): void;
  /** Called for a bug that did not end the process, such as a logged assertion failure. */
  onBug(program: SimulatedProgram, error: Error): void;
  programNamed(name: string): SimulatedProgram | undefined;
  onRefusal(error: DsysError): void;
  onLoggedRefusal(program: SimulatedProgram, error: DsysError): void;
  crash(target: string): Promise<void>;
  heal(caller: SimulatedProgram): Promise<void>;
  finished(names: readonly string[], caller: SimulatedProgram): Promise<void>;
}

/** An error that nothing has caught, or an exit with a code other than 0. */
export interface ProcessEnd extends Decision {
  /** The exit code, or null for an uncaught error. */
  readonly exitCode: number | null;
  readonly startMs: number;
}

interface Process {
  readonly startMs: number;
  readonly guest: Guest;
  readonly site: SiteContext;
  readonly sockets: ProcessSockets;
  /** Made by the first `connect`. */
  clients: ClientSite | null;
  isLoaded: boolean;
  hasListened: boolean;
}

const awaitedMax = 3;

const serviceUrls = Object.fromEntries(
  serviceNames.map((name) => [`${name}Url`, services[name].url]),
) as Record<`${ServiceName}Url`, string>;

export class SimulatedProgram implements Resident {
  readonly name: string;
  /** Resolves when its function has first returned, or its file has first listened or exited. */
  readonly returned: Promise<void>;
  readonly #program: Program | FileProgram;
  readonly #context: RunContext;
  readonly #service: ServiceProgram | null;
  readonly #host: Host;
  readonly #machine: Machine;
  #onReturn = (): void => undefined;
  #process: Process | null = null;
  #starts = 0;
  #clients = 0;
  /** Resumes the paused program, or restarts the crashed one. Null while it is running. */
  #recover: (() => void) | null = null;

  constructor(name: string, program: Program | FileProgram | ServiceProgram, context: RunContext) {
    this.name = name;
    this.#program =
      'serve' in program
        ? (world) => program.serve(world, (this.#process as Process).site)
        : program;
    this.#context = context;
    this.#service = 'serve' in program ? program : null;
    this.#host = context.network.addHost(name);
    context.servers.add(this.#host);
    this.#machine = context.machines.place(name, this);
    this.returned = new Promise((resolve) => {
      this.#onReturn = resolve;
    });
  }

  get waitsForCluster(): boolean {
    return (this.#process?.clients?.openCalls.length ?? 0) > 0;
  }

  /** The fault that made the program stop listening and begin a graceful shutdown, if any. */
  get shutdownFault(): FaultName | null {
    return this.#process?.site.excuses.shutdown?.fault ?? null;
  }

  /** True for a built-in service. It can crash, but its timers, calls and errors are not under test. */
  get #isService(): boolean {
    return this.#service !== null;
  }

  start(): void {
    const context = this.#context;
    this.#starts += 1;
    if (this.#starts > 1) this.#record({ kind: 'restart' });
    const excuses = new Excuses({
      program: this.name,
      scheduler: context.scheduler,
      history: context.history,
      canExit: typeof this.#program !== 'function',
      onShutdown: (fault) => context.servers.onDown(this.name, fault),
      isListening: () => this.#host.isListening,
    });
    const loggedBugs = new LoggedBugs(context.scheduler, (error) => context.onBug(this, error));
    const pid = this.#machine.processes?.createPid();
    const guest = this.#launch(excuses, loggedBugs, pid);
    const site = this.#siteOf(guest, excuses);
    const observer = new NetworkSite(site, {
      network: context.network,
      host: this.name,
      servers: context.servers,
      onListen: (port) => this.#onListen(site, port),
      onOpen: (target) => {
        for (const usage of context.usages) usage.onConnect(this.name, target);
      },
      onServerError: (status) => loggedBugs.onServerError(status),
      shutdownOf: (name) =>
        context.history.isHealed ? null : (context.programNamed(name)?.shutdownFault ?? null),
    });
    const process: Process = {
      startMs: context.scheduler.nowMs,
      guest,
      site,
      sockets: new ProcessSockets(guest, context.network, this.#host, observer),
      clients: null,
      isLoaded: false,
      hasListened: false,
    };
    this.#process = process;
    excuses.errors.attach(guest);
    excuses.errors.onAssertion = (error) => loggedBugs.onAssertion(error);
    if (pid !== undefined) this.#machine.processes?.add(guest, pid, () => this.#isRunning);
    this.#machine.disk.mount(guest, new FileSite(site, this.#machine, this.name));
    setWorld(guest, this.#worldOf(process));
    if (context.isExplained && !this.#isService) trackOrigins(guest);
  }

  /**
   * Kills the process for `forMs`. `event` is shown to the user, and `fault` excuses the errors of other
   * programs.
   */
  crash(forMs: number, fault: FaultName, event: ProgramEvent, location: Location = null): void {
    const { history, network, servers } = this.#context;
    if (this.#process === null) return;
    this.#record(event, location);
    history.markBroken(network.connectionsOf(this.name), fault);
    servers.onDown(this.name, fault);
    this.stop();
    this.#recoverAfter(forMs, () => this.start());
  }

  onSharedPowerCut(durationMs: number): void {
    if (this.name === 'test' || !this.#process?.guest.isAlive) return;
    if (this.#isRunning) {
      this.#process.sockets.cutPower(durationMs);
      this.crash(durationMs, 'power-cut', { kind: 'shared-power-cut' });
    } else this.stop();
  }

  stop(): void {
    const process = this.#process;
    this.#process = null;
    process?.guest.kill();
    process?.site.excuses.errors.ignorePromises();
    process?.clients?.close();
    process?.sockets.closeAll();
  }

  heal(): void {
    this.#machine.clockOffMs = 0;
    this.#process?.clients?.heal();
    this.#recover?.();
  }

  onAdvance(): void {
    this.#service?.onAdvance?.();
  }

  /** Records what the program is waiting for, for the report of a hang. */
  recordWhatItAwaits(): void {
    if (this.#process === null || this.#isService) return;
    const { guest, clients, sockets } = this.#process;
    const requests = this.#context.network
      .connectionsOf(this.name)
      .flatMap(({ hosts, unanswered }) => (hosts[0] === this.name ? unanswered : []));
    for (const call of clients?.openCalls.slice(0, awaitedMax) ?? [])
      this.#record({ kind: 'pending-call', call });
    for (const message of requests.slice(0, awaitedMax))
      this.#record({ kind: 'pending', site: { message } }, message.origin);
    for (const peer of new Set(sockets.dialing.values()))
      this.#record({ kind: 'pending', site: { peer } });
    if (this.name === 'test') this.#record({ kind: 'waiting' }, waitingAt(guest));
  }

  /** False for a function that has returned and waits for nothing, because a file would have exited. */
  get #isRunning(): boolean {
    if (this.#process === null) return false;
    const { guest, isLoaded, clients } = this.#process;
    return typeof this.#program !== 'function' || !isLoaded || guest.isHeld || clients !== null;
  }

  /** Starts a process. The callbacks that are passed here are not called before its first event. */
  #launch(excuses: Excuses, loggedBugs: LoggedBugs, pid: number | undefined): Guest {
    const context = this.#context;
    const usesHostModules = typeof this.#program === 'function' && !this.#isService;
    return launch(this.#program, {
      scheduler: context.scheduler,
      random: seededRandom(`${context.seed}/program/${this.name}/${this.#starts}`),
      env: Object.assign(
        { DSYS_DIR: this.#machine.disk.directory },
        ...Array.from(context.settings.services.keys(), (name) => services[name].variables),
      ),
      ...(context.uses && usesHostModules && { uses: context.uses }),
      ...(pid !== undefined && { pid }),
      addons: context.settings.addons,
      wallMs: () => context.wallMs() + this.#machine.clockOffMs,
      log: (line) => {
        this.#record({ kind: 'log', line }, originHere());
        const refusal = this.#process?.guest.findRefusalIn(line);
        if (refusal !== undefined) context.onLoggedRefusal(this, refusal);
        const bug = bugInLog(line);
        if (bug === null) return;
        const isAfterFault = excuses.events.current !== null;
        // Remember the logged error. If the program has caught it with `catch` and now exits, the log is the
        // only place where we can see why.
        if (isAfterFault) excuses.errors.add(bug);
        loggedBugs.onLog(bug, isAfterFault);
      },
      onSchedule: (ms) => excuses.events.watch(ms),
      onUncaught: (error) => excuses.errors.add(error, true),
      onError: (error) => this.#onEnd(null, () => excuses.decideError(error)),
      onRefusal: (error) => context.onRefusal(error),
      onFirstClockRead: () => context.onBehavior(clockReadBy(this.name)),
      onTimerSet: (ms) => this.#isService || context.noteDuration(ms),
      onTimer: (ms) => this.#onTimer(ms),
      onLoaded: () => this.#onProgress('isLoaded'),
      onExitCode: () => excuses.onExitCode(),
      onExit: (code) =>
        code === 0 ? this.#onFinish() : this.#onEnd(code, () => excuses.decideExit(code)),
    });
  }

  #onProgress(what: 'isLoaded' | 'hasListened'): void {
    const process = this.#process;
    if (process === null) return;
    process[what] = true;
    if (process.isLoaded && (process.hasListened || typeof this.#program === 'function'))
      this.#onReturn();
  }

  /**
   * Called when the program starts to listen, which is a point at which it may be crashed. A server that gets
   * no requests may have no other such point, so its restart would never be tested.
   */
  #onListen(site: SiteContext, port: number | string): void {
    this.#context.servers.onListen(this.name);
    this.#onProgress('hasListened');
    if (this.#isService || this.name === 'test' || this.name === 'setup') return;
    // Leave the port out of the name, because it may differ between runs.
    const name = `${this.name}: listen`;
    // Crash in a separate event, so that the program can finish starting first.
    for (const fault of this.#context.reach({
      name,
      kinds: this.#crashes,
      site: { kind: 'listen' },
    }))
      site.guest.after(0, () => site.hitProcess(fault, { port }, null));
  }

  #onFinish(): void {
    if (this.#process?.site.excuses.pendingFailure) this.#context.servers.onGiveUp(this.name);
    this.#record({ kind: 'exit', code: 0 });
    this.stop();
    this.#onReturn();
  }

  /**
   * Kills the process and reports its end. `decide` only awaits promises, so it finishes before the next
   * event.
   */
  #onEnd(exitCode: number | null, decide: () => Promise<Decision>): void {
    const process = this.#process;
    if (process === null) return;
    const decided = decide();
    process.guest.kill();
    void decided.then((decision) => {
      if (this.#process === process)
        this.#context.onProcessEnd(this, { ...decision, exitCode, startMs: process.startMs });
    });
  }

  #recoverAfter(ms: number, work: () => void): void {
    const recover = (): void => {
      if (this.#recover !== recover) return;
      this.#recover = null;
      work();
    };
    this.#recover = recover;
    this.#context.scheduler.after(ms, recover);
  }

  #siteOf(guest: Guest, excuses: Excuses): SiteContext {
    const context = this.#context;
    return {
      guest,
      history: context.history,
      excuses,
      reach: (point) => this.#reach(point),
      hitProcess: (fault, site, location) => {
        if (guest.isAlive && !context.isHealed) outside(() => this.#hit(fault, site, location));
      },
      onFault: (kind, durationMs, delayMs) => context.onFault(kind, this.name, durationMs, delayMs),
      onOperation: (error) => this.#isService || context.onOperation(error),
      noteDuration: (ms) => this.#isService || context.noteDuration(ms),
      record: (event, location = null, who = this.name) => {
        const isHidden = who === this.name && this.#isService && event.kind === 'network-failure';
        if (!isHidden) context.record({ who, event, location });
      },
    };
  }

  #worldOf(process: Process): World {
    const context = this.#context;
    const { guest } = process;
    // Runs `work` outside the guest, and then returns to the program in one of the guest's events. That way,
    // the program does not continue while it is paused or after it has crashed.
    const ask = (work: () => Promise<void>) => outside(work).then(() => guest.sleep(0));
    const world: World = {
      seed: Number(context.seed),
      name: this.name,
      starts: this.#starts,
      dir: this.#machine.disk.directory,
      ...serviceUrls,
      connect: () => this.#connect(process),
      async sleep(ms) {
        if (typeof ms !== 'number' || Number.isNaN(ms))
          throw wrongArgument('the time to sleep', 'a number', ms);
        await new Promise<void>((resolve) => guest.setTimer(Math.max(1, Math.ceil(ms)), resolve));
      },
      crash: (target = this.name === 'test' ? 'leader' : this.name) =>
        ask(() => context.crash(target)),
      advance: (time) => ask(() => context.advance(time)),
      heal: () => ask(() => context.heal(this)),
      finished: (...names) => ask(() => context.finished(names, this)),
      eventually: (label, condition) =>
        context.conditions.waitFor(guest, this.name, label, condition),
      sometimes(label, condition) {
        if (typeof label !== 'string') throw wrongArgument('the label', 'a string', label);
        if (guest.isAlive) context.sometimes(label, Boolean(condition));
      },
    };
    for (const name of serviceNames) {
      if (context.settings.services.has(name)) continue;
      const get = (): never => {
        throw guest.refuse(services[name].title, `pass the option ${name}: true`);
      };
      Object.defineProperty(world, `${name}Url`, { get, enumerable: false });
    }
    return world;
  }

  async #connect(process: Process): Promise<Db> {
    const context = this.#context;
    const cluster = context.needCluster();
    if (cluster === null) return retiredClient;
    process.clients ??= new ClientSite(process.site, cluster, context.scheduler);
    this.#clients += 1;
    // Client names must be short and have no special characters.
    const id = process.guest.random.stream('client').below(2 ** 32);
    const name = `${this.name.replaceAll(/\W/g, '').slice(0, 20)}-${id}-${this.#clients}`;
    const aheadMs = () => context.aheadMs;
    return process.clients[this.#isService ? 'connectUntraced' : 'connect'](name, aheadMs);
  }

  #reach({ name, group = name, kinds, ...others }: InjectionPoint): readonly CallFault[] {
    if (this.name === 'setup') return [];
    return this.#context.reach({
      name: `${this.name}: ${name}`,
      group: `${this.name}: ${group}`,
      kinds: [...kinds, ...this.#processFaults()],
      ...others,
    });
  }

  #processFaults(): readonly FaultName[] {
    if (this.#service?.replication?.hasJustWritten) return ['crash', 'failover'];
    if (this.#isService) return ['crash'];
    if (this.name === 'test') return ['pause', 'skew'];
    return ['pause', 'skew', ...this.#crashes];
  }

  get #crashes(): readonly FaultName[] {
    const { hasChangedDisk, canLosePower } = this.#machine;
    return hasChangedDisk && canLosePower ? ['crash', 'power-cut'] : ['crash'];
  }

  #onTimer(timerMs: number): void {
    const site = this.#process?.site;
    if (this.#isService || site === undefined) return;
    site.onOperation(null);
    const point = { name: 'timer', group: `timer ${classOf(timerMs)}`, kinds: [] };
    for (const fault of site.reach({ ...point, site: { kind: 'timer' } }))
      site.hitProcess(fault, { timerMs }, null);
  }

  #hit(fault: CallFault, site: FaultSite, location: Location): void {
    const { effect, durationMs } = fault;
    const { guest, sockets } = this.#process as Process;
    const event = { kind: 'program-fault', fault, site } as const;
    const kind = processFaultNames[effect.kind];
    if (kind === undefined || (kind === 'power-cut' && !this.#machine.canLosePower)) return;
    this.#context.onFault(kind, this.name, durationMs);
    if (kind === 'power-cut') sockets.cutPower(durationMs);
    if (kind === 'pause' || kind === 'skew') this.#record(event, location);
    else this.crash(durationMs, kind, event, location);
    if (effect.kind === 'failover') this.#loseLatestWrites(effect.lagMs);
    if (effect.kind === 'power-cut') this.#cutPower(durationMs, effect.seed, effect.hitsOneFile);
    if (effect.kind === 'skew-program') this.#machine.clockOffMs += effect.offsetMs;
    if (kind === 'pause') {
      guest.pause();
      this.#recoverAfter(durationMs, () => guest.resume());
    }
  }

  /** Stops the other programs of the machine too, and then drops what was not synced. */
  #cutPower(durationMs: number, seed: number, hitsOneFile = false): void {
    for (const other of this.#machine.residents) other.onSharedPowerCut(durationMs);
    const { directory } = this.#machine.disk;
    for (const loss of this.#machine.disk.cutPower(seededRandom(seed), hitsOneFile))
      this.#record({ kind: 'data-loss', loss, directory });
  }

  #loseLatestWrites(lagMs: number): void {
    const lost = this.#service?.replication?.failOver(lagMs);
    if (lost?.keys.length) this.#record({ kind: 'lost-writes', ...lost });
  }

  #record(event: ProgramEvent, location: Location = null): void {
    this.#context.record({ who: this.name, event, location });
  }
}

const processFaultNames: Partial<Record<CallFault['effect']['kind'], FaultName>> = {
  crash: 'crash',
  'power-cut': 'power-cut',
  failover: 'failover',
  'pause-program': 'pause',
  'skew-program': 'skew',
};
