// One program of a simulation through all its starts: its host and its machine, which survive a crash, and
// the faults that hit its process.

import { seededRandom } from '../../../core/model/random.ts';
import type { ConnectOptions, Db } from '../../../database/client/api.ts';
import {
  readDefaultLevel,
  withDefaultLevel,
} from '../../../database/client/default-consistency.ts';
import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { FaultSite, Location, ProgramEvent } from '../../../verification/trace/steps.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import { originHere, trackOrigins, waitingAt } from '../../guest/origins.ts';
import type { Host } from '../../network/host.ts';
import { ProcessSockets } from '../../network/process-sockets.ts';
import type { FileProgram } from '../program-options.ts';
import type { FaultName, Program } from '../types.ts';
import { setWorld } from './current-world.ts';
import { bugInLog, isUsersBug } from './excuses/bugs.ts';
import { LoggedBugs } from './excuses/caught-errors.ts';
import { type Decision, Excuses } from './excuses/excuses.ts';
import { ClientSite, retiredClient } from './injection/client-site.ts';
import { FileSite } from './injection/file-site.ts';
import { NetworkSite } from './injection/network-site.ts';
import { classOf, clockReadBy, type InjectionPoint } from './injection/points.ts';
import type { SiteContext } from './injection/site.ts';
import { type Launched, launch } from './launch.ts';
import type { Machine, Resident } from './machines.ts';
import { describeEnd, type ProcessEnd } from './process-end.ts';
import type { RunState } from './run-state.ts';
import type { ServiceProgram } from './services/service.ts';
import { services } from './services/services.ts';
import { type Controls, createWorld } from './world.ts';

/** All that a program needs from the execution that has started it. */
export interface ProgramOwner {
  /** Passed on to the user's code. */
  readonly controls: Controls;
  onEnd(program: SimulatedProgram, end: ProcessEnd): void;
  onDeploy(program: SimulatedProgram): void;
  /** The `shutdownFault` of another program. */
  shutdownOf(name: string): FaultName | null;
}

interface Process {
  readonly guest: Guest;
  readonly launched: Launched;
  readonly site: SiteContext;
  readonly sockets: ProcessSockets;
  /** Made by the first `connect`. */
  clients: ClientSite | null;
  isLoaded: boolean;
  hasListened: boolean;
  /** Set once it has been sent SIGTERM. */
  onStop?: () => void;
}

const awaitedMax = 3;
/** The faults that a reliable program does not get. */
const machineFaults: readonly FaultName[] = [
  'crash',
  'power-cut',
  'pause',
  'skew',
  'disk-full',
  'disk-error',
  'failover',
  'deploy',
];

export class SimulatedProgram implements Resident {
  readonly name: string;
  /** Resolves when its function has first returned, or its file has first listened or exited. */
  readonly returned: Promise<void>;
  /** When its latest process started. */
  startMs = 0;
  hasReturned = false;
  readonly #program: Program | FileProgram;
  readonly #run: RunState;
  readonly #owner: ProgramOwner;
  readonly #service: ServiceProgram | null;
  readonly #host: Host;
  readonly #machine: Machine;
  #onReturn = (): void => undefined;
  #process: Process | null = null;
  #starts = 0;
  #clients = 0;
  /** Resumes the paused program, or restarts the crashed one. Null while it is running. */
  #recover: (() => void) | null = null;

  constructor(
    name: string,
    program: Program | FileProgram | ServiceProgram,
    run: RunState,
    owner: ProgramOwner,
  ) {
    this.name = name;
    this.#program =
      'serve' in program
        ? (world) => program.serve(world, (this.#process as Process).site)
        : program;
    this.#run = run;
    this.#owner = owner;
    this.#service = 'serve' in program ? program : null;
    this.#host = run.network.addHost(name);
    this.#host.isOutside = this.#service?.isOutside === true;
    run.recovery.add(this.#host);
    this.#machine = run.machines.place(name, this);
    this.returned = new Promise((resolve) => {
      this.#onReturn = () => {
        this.hasReturned = true;
        resolve();
      };
    });
  }

  get sockets(): ProcessSockets | undefined {
    return this.#process?.sockets;
  }

  /** True if it has ended by itself, so that nothing will start it again. */
  get hasExited(): boolean {
    return this.#starts > 0 && this.#process === null && this.#recover === null;
  }

  get hasListened(): boolean {
    return this.#host.hasListened;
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
    const run = this.#run;
    this.#starts += 1;
    this.startMs = run.scheduler.nowMs;
    if (this.#starts > 1) this.#record({ kind: 'restart' });
    const excuses = new Excuses({
      program: this.name,
      scheduler: run.scheduler,
      history: run.history,
      canExit: typeof this.#program !== 'function',
      onShutdown: (fault) => run.recovery.onDown(this.name, fault),
      isStarting: () =>
        run.plan.permanentServers?.includes(this.name) === true && !this.#process?.hasListened,
      isListening: () => this.#host.isListening,
    });
    const loggedBugs = new LoggedBugs(
      run.scheduler,
      (ms) => excuses.isHitSince(ms),
      (error) => this.#onBug(error),
    );
    const pid = this.#machine.processes?.createPid();
    const launched = this.#launch(excuses, loggedBugs, pid);
    const { guest } = launched;
    const site = this.#siteOf(guest, excuses);
    const observer = new NetworkSite(site, {
      network: run.network,
      host: this.name,
      recovery: run.recovery,
      onListen: (port) => this.#onListen(site, port),
      onOpen: (target) => {
        for (const usage of run.usages) usage.onConnect(this.name, target);
      },
      onRequest: (sender) => {
        run.lookForMock();
        run.recovery.onRequest(this.name);
        if (sender === 'test' && !this.#isService) run.visits.onRequest();
      },
      onServerError: (status) => loggedBugs.onServerError(status),
      shutdownOf: (name) => (run.history.isHealed ? null : this.#owner.shutdownOf(name)),
    });
    const process: Process = {
      guest,
      launched,
      site,
      sockets: new ProcessSockets(guest, run.network, this.#host, observer),
      clients: null,
      isLoaded: false,
      hasListened: false,
    };
    this.#process = process;
    excuses.errors.attach(guest);
    excuses.errors.onAssertion = (error) => loggedBugs.onAssertion(error);
    if (pid !== undefined) this.#machine.processes?.add(guest, pid, () => this.#isRunning);
    this.#machine.disk.mount(guest, new FileSite(site, this.#machine, this.name));
    const connect = (options?: ConnectOptions) => this.#connect(process, options);
    const own = {
      name: this.name,
      starts: this.#starts,
      dir: this.#machine.disk.directory,
      connect,
    };
    setWorld(guest, createWorld(guest, own, run, this.#owner.controls));
    if (run.isExplained && !this.#isService) trackOrigins(guest);
  }

  /**
   * Kills the process for `forMs`. `event` is shown to the user, and `fault` excuses the errors of other
   * programs.
   */
  crash(forMs: number, fault: FaultName, event: ProgramEvent, location: Location = null): void {
    const { history, network, recovery } = this.#run;
    if (this.#process === null) return;
    this.#record(event, location);
    history.markBroken(network.connectionsOf(this.name), fault);
    recovery.onDown(this.name, fault);
    this.stop();
    this.startAfter(this.#service?.onCrash?.(forMs) ?? forMs);
  }

  startAfter(ms: number): void {
    this.#recoverAfter(ms, () => this.start());
  }

  /** Sends SIGTERM, and resolves when the process has ended. */
  async terminate(gracePeriodMs: number): Promise<void> {
    const process = this.#process;
    if (process === null) return;
    this.#record({ kind: 'signal', signal: 'SIGTERM' });
    process.launched.signal?.('SIGTERM');
    const cancel = this.#run.scheduler.after(gracePeriodMs, () => {
      this.#record({ kind: 'signal', signal: 'SIGKILL' });
      this.stop();
    });
    await new Promise<void>((resolve) => {
      process.onStop = resolve;
    });
    cancel();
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
    process?.onStop?.();
  }

  heal(): void {
    const byMs = -this.#machine.clockOffMs;
    if (byMs !== 0) this.#record({ kind: 'clock-reset', byMs });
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
    const requests = this.#run.network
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
  #launch(excuses: Excuses, loggedBugs: LoggedBugs, pid: number | undefined): Launched {
    const run = this.#run;
    const usesHostModules = typeof this.#program === 'function' && !this.#isService;
    const seed = this.name === 'test' ? run.seed : run.programSeed;
    return launch(this.#program, {
      scheduler: run.scheduler,
      random: seededRandom(`${seed}/program/${this.name}/${this.#starts}`),
      env: Object.assign(
        { DSYS_DIR: this.#machine.disk.directory },
        ...Array.from(run.settings.services.keys(), (name) => services[name].variables),
      ),
      ...(run.uses && usesHostModules && { uses: run.uses }),
      ...(pid !== undefined && { pid }),
      addons: run.settings.addons,
      wallMs: () => run.wallMs() + this.#machine.clockOffMs,
      log: (line) => {
        this.#record({ kind: 'log', line }, originHere());
        const refusal = this.#process?.guest.findRefusalIn(line);
        if (refusal !== undefined)
          run.loggedRefusal ??= { program: this.name, text: `${refusal.message}; ${refusal.hint}` };
        const bug = bugInLog(line);
        if (bug === null) return;
        const isAfterFault = excuses.events.current !== null;
        // Remember the logged error. If the program has caught it with `catch` and now exits, the log is the
        // only place where we can see why.
        if (isAfterFault) excuses.errors.add(bug);
        // With `requests`, the data decides whether an error that the program survives has done harm.
        loggedBugs.onLog(bug, isAfterFault && run.settings.requests === null);
      },
      onSchedule: (ms) => excuses.events.watch(ms),
      onUncaught: (error) => excuses.errors.add(error, true),
      onError: (error) => this.#onError(error, excuses),
      onRefusal: (error) => run.abort(error),
      onWarning: (text) => run.warnings.add(text),
      onFirstClockRead: () => run.chooser.onBehavior(clockReadBy(this.name)),
      onTimerSet: (ms) => this.#isService || run.visits.noteDuration(ms),
      onTimer: (ms) => this.#onTimer(ms),
      onLoaded: () => this.#onProgress('isLoaded'),
      onExitCode: () => excuses.onExitCode(),
      onExit: (code) => this.#onExit(code, excuses),
    });
  }

  #onProgress(what: 'isLoaded' | 'hasListened'): void {
    const process = this.#process;
    if (process === null) return;
    process[what] = true;
    this.#run.lookForMock();
    if (process.isLoaded && (process.hasListened || typeof this.#program === 'function'))
      this.#onReturn();
  }

  /**
   * Called when the program starts to listen, which is a point at which it may be crashed. A server that gets
   * no requests may have no other such point, so its restart would never be tested.
   */
  #onListen(site: SiteContext, port: number | string): void {
    this.#run.recovery.onListen(this.name);
    this.#onProgress('hasListened');
    if (this.#isService || this.name === 'test' || this.name === 'setup') return;
    this.#run.visits.onListen();
    // Leave the port out of the name, because it may differ between runs.
    const name = `${this.name}: listen`;
    // Crash in a separate event, so that the program can finish starting first.
    for (const fault of this.#run.reach({
      name,
      kinds: this.#allow(this.#crashes),
      site: { kind: 'listen' },
    }))
      site.guest.after(0, () => site.hitProcess(fault, { port }, null));
  }

  #onError(error: unknown, excuses: Excuses): void {
    if (!this.#host.isOutside) this.#onEnd(null, () => excuses.decideError(error));
    // An outside host survives a webhook that a fault has broken. Any other error is a bug in the test.
    else if (excuses.events.current === null || isUsersBug(error)) this.#onBug(error);
  }

  /** A process that was asked to end may exit with any code. */
  #onExit(code: number, excuses: Excuses): void {
    if (this.#process?.onStop !== undefined) {
      this.#record({ kind: 'exit', code });
      this.stop();
    } else if (code === 0) this.#onFinish();
    else this.#onEnd(code, () => excuses.decideExit(code));
  }

  #onFinish(): void {
    if (this.#process?.site.excuses.pendingFailure) this.#run.recovery.onGiveUp(this.name);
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
      if (this.#process === process) this.#owner.onEnd(this, { ...decision, exitCode });
    });
  }

  /** Called for a bug that did not end the process, such as a logged assertion failure. */
  #onBug(error: unknown): void {
    const { ending, step } = describeEnd(this.name, { error, exitCode: null, cause: null });
    this.#run.record(step);
    this.#run.end(ending);
  }

  #recoverAfter(ms: number, work: () => void): void {
    const recover = (): void => {
      if (this.#recover !== recover) return;
      this.#recover = null;
      work();
    };
    this.#recover = recover;
    this.#run.scheduler.after(ms, recover);
  }

  #siteOf(guest: Guest, excuses: Excuses): SiteContext {
    const run = this.#run;
    return {
      guest,
      history: run.history,
      excuses,
      reach: (point) => this.#reach(point),
      hitProcess: (fault, site, location) => {
        if (guest.isAlive && !run.isHealed) outside(() => this.#hit(fault, site, location));
      },
      onFault: (kind, durationMs, delayMs) => run.onFault(kind, this.name, durationMs, delayMs),
      onOperation: (error) => this.#isService || run.onOperation(error),
      noteDuration: (ms) => this.#isService || run.visits.noteDuration(ms),
      record: (event, location = null, who = this.name) => {
        const isHidden = who === this.name && this.#isService && event.kind === 'network-failure';
        if (!isHidden) run.record({ who, event, location });
      },
    };
  }

  async #connect(process: Process, options?: ConnectOptions): Promise<Db> {
    const run = this.#run;
    const cluster = run.needCluster();
    if (cluster === null) return retiredClient;
    process.clients ??= new ClientSite(process.site, cluster, run.scheduler);
    this.#clients += 1;
    // Client names must be short and have no special characters.
    const id = process.guest.random.stream('client').below(2 ** 32);
    const name = `${this.name.replaceAll(/\W/g, '').slice(0, 20)}-${id}-${this.#clients}`;
    const aheadMs = () => run.aheadMs;
    if (this.#isService) return process.clients.connectUntraced(name, aheadMs);
    const level = readDefaultLevel(options);
    return withDefaultLevel(process.clients.connect(name, aheadMs), level, 'raft');
  }

  #reach({ name, group = name, kinds, ...others }: InjectionPoint): readonly CallFault[] {
    if (this.name === 'setup') return [];
    return this.#run.reach({
      name: `${this.name}: ${name}`,
      group: `${this.name}: ${group}`,
      kinds: this.#allow([...kinds, ...this.#processFaults()]),
      ...others,
    });
  }

  #allow(kinds: readonly FaultName[]): readonly FaultName[] {
    const isReliable = this.#run.settings.reliable.includes(this.name);
    return isReliable ? kinds.filter((kind) => !machineFaults.includes(kind)) : kinds;
  }

  #processFaults(): readonly FaultName[] {
    if (this.#service?.replication?.hasJustWritten) return ['crash', 'failover'];
    if (this.#isService) return ['crash'];
    if (this.name === 'test') return ['pause', 'skew'];
    const mayDeploy =
      this.#run.settings.faults.includes('deploy') &&
      typeof this.#program !== 'function' &&
      this.#process?.onStop === undefined;
    return ['pause', 'skew', ...this.#crashes, ...(mayDeploy ? (['deploy'] as const) : [])];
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
    if (this.#run.settings.reliable.includes(this.name)) return;
    this.#run.onFault(kind, this.name, durationMs);
    if (kind === 'power-cut') sockets.cutPower(durationMs);
    if (kind === 'pause' || kind === 'skew' || kind === 'deploy') this.#record(event, location);
    else this.crash(durationMs, kind, event, location);
    if (kind === 'deploy') this.#owner.onDeploy(this);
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
    this.#run.record({ who: this.name, event, location });
  }
}

const processFaultNames: Partial<Record<CallFault['effect']['kind'], FaultName>> = {
  crash: 'crash',
  'power-cut': 'power-cut',
  failover: 'failover',
  deploy: 'deploy',
  'pause-program': 'pause',
  'skew-program': 'skew',
};
