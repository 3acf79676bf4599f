// One program of a simulation through all its starts, with the faults that hit its calls and timers.

import { seededRandom } from '../../core/model/random.ts';
import type { Db } from '../../database/client/api.ts';
import { type ClientPlatform, withJumps } from '../../database/client/platform/platform.ts';
import { wrongArgument } from '../../database/client/validation/arguments.ts';
import { checkedDb } from '../../database/client/validation/checked-client.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Nemesis } from '../../verification/faults/nemesis.ts';
import {
  type CallFault,
  type CallTrigger,
  isClusterEffect,
} from '../../verification/faults/planned-fault.ts';
import type { SimulatedClients } from '../cluster/clients/clients.ts';
import { currentGuest, Guest, outside } from '../runtime/guest.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import { locationIn, stackHere } from '../runtime/source-locations.ts';
import type { Call, FaultSite, ProgramEvent, Step } from '../trace/steps.ts';
import { lockMsMax, outlastsLock } from './generate-faults.ts';
import { GuestLink } from './guest-link.ts';
import type { InjectionPoint } from './injection-points.ts';
import { type TracedCall, tracedDb } from './traced-db.ts';
import type { FaultName, Program, World } from './types.ts';

/** What the programs of a run share. */
export interface RunContext {
  readonly seed: string;
  readonly scheduler: Scheduler;
  readonly clients: SimulatedClients;
  readonly nemesis: Nemesis;
  readonly aheadMs: number;
  wallMs(): number;
  advance(time: string | number): Promise<void>;
  record(step: Omit<Step, 't'>): void;
  /** Counts a fault that has taken effect. */
  onFault(kind: FaultName): void;
  /** Counts a call that has ended, or a timer that has fired. */
  onOperation(error: unknown): void;
  /** Counts a call or a timer, and returns the faults that it triggers. */
  reach(point: InjectionPoint): readonly CallFault[];
  onError(program: SimulatedProgram, error: unknown): void;
  onRefusal(error: DsysError): void;
  crash(target: string): Promise<void>;
  heal(): Promise<void>;
  finished(names: readonly string[], caller: SimulatedProgram): Promise<void>;
}

interface Incarnation {
  readonly guest: Guest;
  readonly link: GuestLink;
  /** The calls that have not ended. */
  readonly open: Set<() => Call>;
}

const worlds = new WeakMap<Guest, World>();

/** That of the simulated program that calls this. */
export function currentWorld(): World | undefined {
  const guest = currentGuest();
  return guest && worlds.get(guest);
}

export class SimulatedProgram {
  readonly name: string;
  /** Resolves when its function has returned for the first time. */
  readonly returned: Promise<void>;
  readonly #program: Program;
  readonly #context: RunContext;
  #onReturn = (): void => undefined;
  #incarnation: Incarnation | null = null;
  #starts = 0;
  #clients = 0;
  #clockOffMs = 0;
  /** Ends its pause, or starts it after a crash; null: it runs. */
  #recover: (() => void) | null = null;

  constructor(name: string, program: Program, context: RunContext) {
    this.name = name;
    this.#program = program;
    this.#context = context;
    this.returned = new Promise((resolve) => {
      this.#onReturn = resolve;
    });
  }

  get openCalls(): readonly Call[] {
    return [...(this.#incarnation?.open ?? [])].map((call) => call());
  }

  start(): void {
    const context = this.#context;
    this.#starts += 1;
    if (this.#starts > 1) this.#record({ kind: 'restart' });
    const guest = new Guest({
      scheduler: context.scheduler,
      random: seededRandom(`${context.seed}/program/${this.name}/${this.#starts}`),
      wallMs: () => context.wallMs() + this.#clockOffMs,
      log: (line) => this.#record({ kind: 'log', line }),
      onError: (error) => context.onError(this, error),
      onRefusal: (error) => context.onRefusal(error),
      onTimer: (ms) => this.#onTimer(ms, incarnation),
    });
    const incarnation: Incarnation = {
      guest,
      link: new GuestLink(guest, context.scheduler),
      open: new Set(),
    };
    this.#incarnation = incarnation;
    const world = this.#worldOf(incarnation);
    worlds.set(guest, world);
    const run = async (): Promise<void> => {
      await this.#program.call(undefined, world);
      if (guest.isAlive) this.#onReturn();
    };
    guest.after(0, () => void run().catch((error) => guest.fail(error)));
  }

  /** `event`: why. */
  crash(forMs: number, event: ProgramEvent, location: string | null = null): void {
    if (this.#incarnation === null) return;
    this.#record(event, location);
    this.stop();
    this.#recoverAfter(forMs, () => this.start());
  }

  stop(): void {
    this.#incarnation?.guest.kill();
    this.#incarnation?.link.close();
    this.#incarnation = null;
  }

  heal(): void {
    this.#clockOffMs = 0;
    this.#incarnation?.link.faults.clear();
    this.#recover?.();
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

  #worldOf(incarnation: Incarnation): World {
    const [context, { guest }] = [this.#context, incarnation];
    // The program goes on in an event of its own, so not while it is paused or after it has crashed.
    const ask = (work: () => Promise<void>) => outside(work).then(() => guest.sleep(0));
    return {
      seed: Number(context.seed),
      name: this.name,
      starts: this.#starts,
      connect: async () => this.#connect(incarnation),
      async sleep(ms) {
        if (typeof ms !== 'number' || Number.isNaN(ms))
          throw wrongArgument('the time to sleep', 'a number', ms);
        await new Promise<void>((resolve) => guest.setTimer(Math.max(1, Math.ceil(ms)), resolve));
      },
      crash: (target = this.name === 'test' ? 'leader' : this.name) =>
        ask(() => context.crash(target)),
      advance: (time) => ask(() => context.advance(time)),
      heal: () => ask(() => context.heal()),
      finished: (...names) => ask(() => context.finished(names, this)),
    };
  }

  #connect(incarnation: Incarnation): Db {
    this.#clients += 1;
    // The name of a client is short and plain.
    const id = incarnation.guest.random.stream('client').below(2 ** 32);
    const name = `${this.name.replaceAll(/\W/g, '').slice(0, 20)}-${id}-${this.#clients}`;
    const adapt = (platform: ClientPlatform) =>
      withJumps(incarnation.link.adapt(platform), () => this.#context.aheadMs);
    const db = this.#context.clients.open({ name, adapt });
    const traced = tracedDb(db, (call, lockMs) => this.#intercept(call, incarnation, lockMs));
    return checkedDb(traced, outside);
  }

  #onTimer(ms: number, incarnation: Incarnation): void {
    this.#context.onOperation(null);
    const point = { program: this.name, method: 'timer', holdsLock: false } as const;
    for (const fault of this.#context.reach(point))
      if (incarnation.guest.isAlive) this.#inject(fault, incarnation, { timerMs: ms }, null);
  }

  async #intercept<Result>(
    { call, execute, resultOf }: TracedCall<Result>,
    incarnation: Incarnation,
    lockMs: number,
  ): Promise<Result> {
    const { guest, link, open } = incarnation;
    if (!guest.isAlive) {
      currentGuest()?.refuse('a client from an earlier run or start', 'connect again each time');
      await guest.sleep(0);
    }
    const faults = this.#faultsOf(call(), lockMs);
    const location = faults.length === 0 ? null : outside(() => locationIn(stackHere()));
    const ofLink = faults.filter(({ effect }) => effect.kind === 'lose' || effect.kind === 'delay');
    const inject = (some: readonly CallFault[]): void => {
      for (const fault of some)
        if (guest.isAlive)
          outside(() => this.#inject(fault, incarnation, { call: call() }, location));
    };
    const injectAt = (when: CallTrigger['when']): Promise<void> => {
      inject(faults.filter((fault) => fault.trigger.when === when && !ofLink.includes(fault)));
      return new Promise((resolve) => guest.soon(resolve));
    };
    // Only one fault can happen to a frame, and only at the first attempt of a transaction.
    const unsent = ofLink.slice(0, 1);
    if (faults.length > 0) await injectAt('before');
    open.add(call);
    try {
      const result = await execute(() => inject(unsent.splice(0)));
      this.#record({ kind: 'call', call: call(), result: resultOf(result) });
      this.#context.onOperation(null);
      return result;
    } catch (error) {
      this.#context.onOperation(error);
      const code = error instanceof DsysError ? error.code : null;
      this.#record({ kind: 'call', call: call(), result: { kind: 'error', code } });
      throw error;
    } finally {
      open.delete(call);
      for (const fault of ofLink) link.faults.delete(fault);
      // Also without a fault: a loop of calls that fail at once must let time pass.
      await injectAt('after');
    }
  }

  #faultsOf({ method }: Call, lockMs: number): readonly CallFault[] {
    const extraMs = Math.min(lockMs, lockMsMax);
    return this.#context
      .reach({ program: this.name, method, holdsLock: lockMs > 0 })
      .map((fault) =>
        outlastsLock(fault) ? { ...fault, durationMs: fault.durationMs + extraMs } : fault,
      );
  }

  #inject(
    fault: CallFault,
    { guest, link }: Incarnation,
    site: FaultSite,
    location: string | null,
  ): void {
    const { effect, durationMs } = fault;
    const context = this.#context;
    const event = { kind: 'program-fault', fault, site } as const;
    const onHit = (name: FaultName): void => {
      context.onFault(name);
      this.#record(event, location);
    };
    if (context.nemesis.isDisarmed) return;
    if (isClusterEffect(effect)) context.nemesis.start(effect, durationMs);
    else if (effect.kind === 'lose' || effect.kind === 'delay') {
      let hits = 0;
      link.faults.set(fault, () => ++hits === 1 && onHit(effect.kind));
      context.scheduler.after(durationMs, () => link.faults.delete(fault));
    } else if (effect.kind === 'crash') {
      context.onFault('crash');
      this.crash(durationMs, event, location);
    } else if (effect.kind === 'skew-program') {
      onHit('skew');
      this.#clockOffMs += effect.offsetMs;
    } else if (effect.kind === 'pause-program') {
      onHit('pause');
      guest.pause();
      this.#recoverAfter(durationMs, () => guest.resume());
    }
  }

  #record(event: ProgramEvent, location: string | null = null): void {
    this.#context.record({ who: this.name, event, location });
  }
}
