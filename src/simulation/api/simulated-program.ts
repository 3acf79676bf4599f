// One program of a simulation through all its starts, with the faults that hit its calls and timers.

import { seededRandom } from '../../core/model/random.ts';
import type { Db } from '../../database/client/api.ts';
import { type ClientPlatform, withJumps } from '../../database/client/platform/platform.ts';
import { wrongArgument } from '../../database/client/validation/arguments.ts';
import { checkedDb } from '../../database/client/validation/checked-client.ts';
import { offsetOf, timeOf } from '../../database/faults/fault.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { SimulatedClients } from '../cluster/clients/clients.ts';
import { currentGuest, Guest, outside } from '../runtime/guest.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import { locationIn, stackHere } from '../runtime/source-locations.ts';
import type { Nemesis } from '../search/nemesis.ts';
import type { Step } from '../search/trace.ts';
import { cueOf, lockMsMax, type Mishap, timerMethod } from './generate-faults.ts';
import { GuestLink } from './guest-link.ts';
import { type TracedCall, tracedDb } from './traced-db.ts';
import type { FaultName, Program, World } from './types.ts';

/** What the actors of a run share. */
export interface RunContext {
  readonly seed: string;
  readonly scheduler: Scheduler;
  readonly clients: SimulatedClients;
  readonly nemesis: Nemesis;
  readonly isHealed: boolean;
  readonly aheadMs: number;
  wallMs(): number;
  advance(time: string | number): Promise<void>;
  tell(step: Omit<Step, 't'>): void;
  /** Counts a fault that has taken effect. */
  onFault(kind: FaultName): void;
  /** Counts a call that has ended, or a timer that has fired. */
  onOperation(error: unknown): void;
  /** Counts a call, and returns the faults that hit it. */
  mishapsAt(cue: string): readonly Mishap[];
  onError(actor: SimulatedProgram, error: unknown): void;
  onRefusal(error: DsysError): void;
  crash(target: string): Promise<void>;
  heal(): Promise<void>;
  finished(names: readonly string[], caller: SimulatedProgram): Promise<void>;
}

interface Incarnation {
  readonly guest: Guest;
  readonly link: GuestLink;
  /** The calls that have not ended. */
  readonly open: Set<() => string>;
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

  get openCalls(): readonly string[] {
    return [...(this.#incarnation?.open ?? [])].map((text) => text());
  }

  start(): void {
    const context = this.#context;
    this.#starts += 1;
    if (this.#starts > 1) this.#tell('write', 'starts again');
    const guest = new Guest({
      scheduler: context.scheduler,
      random: seededRandom(`${context.seed}/program/${this.name}/${this.#starts}`),
      wallMs: () => context.wallMs() + this.#clockOffMs,
      log: (line) => this.#tell('log', `logs: ${line}`),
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

  /** `circumstances` follow the word "crashes". */
  crash(forMs: number, circumstances = '', place: string | null = null): void {
    if (this.#incarnation === null) return;
    this.#tell('fault', `crashes${circumstances}`, place);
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
    this.#incarnation?.link.troubles.clear();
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
    const traced = tracedDb(db, (act, lockMs) => this.#perform(act, incarnation, lockMs));
    return checkedDb(traced, outside);
  }

  #onTimer(ms: number, incarnation: Incarnation): void {
    this.#context.onOperation(null);
    for (const mishap of this.#context.mishapsAt(cueOf(this.name, timerMethod, false)))
      if (incarnation.guest.isAlive)
        this.#strike(mishap, incarnation, `its timer of ${timeOf(ms)} fires`, null);
  }

  async #perform<Result>(
    act: TracedCall<Result>,
    incarnation: Incarnation,
    lockMs: number,
  ): Promise<Result> {
    const { guest, link, open } = incarnation;
    if (!guest.isAlive) {
      currentGuest()?.refuse('a client from an earlier run or start', 'connect again each time');
      await guest.sleep(0);
    }
    const mishaps = this.#context
      .mishapsAt(cueOf(this.name, act.method, lockMs > 0))
      .map((each) =>
        each.outlastsLock ? { ...each, ms: each.ms + Math.min(lockMs, lockMsMax) } : each,
      );
    const place = mishaps.length === 0 ? null : outside(() => locationIn(stackHere()));
    const ofLink = mishaps.filter(({ kind }) => kind === 'lose' || kind === 'delay');
    const strike = (some: readonly Mishap[]): void => {
      for (const mishap of some)
        if (guest.isAlive)
          outside(() => this.#strike(mishap, incarnation, `\`${act.text()}\``, place));
    };
    const meet = (when: Mishap['when']): Promise<void> => {
      strike(mishaps.filter((mishap) => mishap.when === when && !ofLink.includes(mishap)));
      return new Promise((resolve) => guest.soon(resolve));
    };
    // Only one fault can happen to a frame, and only at the first attempt of a transaction.
    const unsent = ofLink.slice(0, 1);
    if (mishaps.length > 0) await meet('before');
    open.add(act.text);
    try {
      const result = await act.work(() => strike(unsent.splice(0)));
      this.#tell(act.role, `${act.text()} → ${act.shown(result)}`);
      this.#context.onOperation(null);
      return result;
    } catch (error) {
      this.#context.onOperation(error);
      this.#tell(act.role, `${act.text()} → ${error instanceof DsysError ? error.code : 'throws'}`);
      throw error;
    } finally {
      open.delete(act.text);
      for (const mishap of ofLink) link.troubles.delete(mishap);
      // Also without a fault: a loop of calls that fail at once must let time pass.
      await meet('after');
    }
  }

  /** `point`: the call or timer, as text. */
  #strike(mishap: Mishap, { guest, link }: Incarnation, point: string, place: string | null): void {
    const { kind, when, ms, effect } = mishap;
    const tell = (text: string): void => this.#tell('fault', text, place);
    if (this.#context.isHealed) return;
    if (effect !== undefined) this.#context.nemesis.start(effect, ms);
    else if (kind === 'lose' || kind === 'delay') {
      const what = when === 'after' ? 'the answer of' : 'the request';
      let hasHit = false;
      link.troubles.set(mishap, () => {
        if (hasHit) return;
        hasHit = true;
        this.#context.onFault(kind);
        tell(`${what} ${point} is ${kind === 'lose' ? 'lost' : `delayed by ${timeOf(ms)}`}`);
      });
      this.#context.scheduler.after(ms, () => link.troubles.delete(mishap));
    } else {
      this.#context.onFault(kind);
      if (kind === 'crash') this.crash(ms, ` ${when} ${point}`, place);
      else if (kind === 'skew') {
        tell(`its clock jumps by ${offsetOf(ms)} ${when} ${point}`);
        this.#clockOffMs += ms;
      } else {
        tell(`is paused for ${timeOf(ms)} ${when} ${point}`);
        guest.pause();
        this.#recoverAfter(ms, () => guest.resume());
      }
    }
  }

  #tell(role: Step['role'], text: string, place: string | null = null): void {
    this.#context.tell({ who: this.name, role, text, place });
  }
}
