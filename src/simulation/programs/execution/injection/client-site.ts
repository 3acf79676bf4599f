// The clients of one process, with the faults that hit their calls.

import type { Db } from '../../../../database/client/api.ts';
import { writeMs } from '../../../../database/client/database.ts';
import { type ClientPlatform, withJumps } from '../../../../database/client/platform/platform.ts';
import { checkedDb } from '../../../../database/client/validation/checked-client.ts';
import { DsysError } from '../../../../foundation/errors.ts';
import {
  type CallFault,
  type CallTrigger,
  isClusterEffect,
} from '../../../../verification/faults/planned-fault.ts';
import type { Call, Location } from '../../../../verification/trace/steps.ts';
import { currentGuest, outside } from '../../../guest/guest.ts';
import { originHere } from '../../../guest/origins.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';
import { GuestLink } from './guest-link.ts';
import type { SiteContext } from './site.ts';
import { type TracedCall, tracedDb } from './traced-db.ts';

const kinds = ['lose', 'delay', 'kill', 'split', 'slow'] as const;
/** The most by which a pause is extended in order to outlast a lock. */
const lockMsMax = 60_000;

/** Refuses the use of a client from an earlier run or start. The promise never settles. */
function refuseOldClient(): Promise<never> {
  currentGuest()?.refuse('a client from an earlier run or start', 'connect again each time');
  return new Promise(() => undefined);
}

/** The client that is handed out once the run has ended. Any use of it in a later run is refused. */
export const retiredClient = new Proxy({} as Db, {
  get: (_, name) =>
    name === 'then'
      ? undefined
      : () =>
          Object.assign(refuseOldClient(), {
            [Symbol.asyncIterator]: () => ({ next: refuseOldClient }),
          }),
});

export class ClientSite {
  readonly #context: SiteContext;
  readonly #cluster: SimulatedCluster;
  readonly #scheduler: Scheduler;
  readonly #link: GuestLink;
  /** The calls that have not ended. */
  readonly #open = new Set<() => Call>();

  constructor(context: SiteContext, cluster: SimulatedCluster, scheduler: Scheduler) {
    this.#context = context;
    this.#cluster = cluster;
    this.#scheduler = scheduler;
    this.#link = new GuestLink(context.guest, scheduler, cluster.environment.epochMs);
  }

  get openCalls(): readonly Call[] {
    return [...this.#open].map((call) => call());
  }

  /** A client whose calls are neither steps nor injection points. */
  connectUntraced(name: string, aheadMs: () => number): Db {
    const adapt = (platform: ClientPlatform) => withJumps(this.#link.adapt(platform), aheadMs);
    return this.#cluster.environment.clients.open({ name, adapt });
  }

  connect(name: string, aheadMs: () => number): Db {
    const db = this.connectUntraced(name, aheadMs);
    return checkedDb(tracedDb(db, (call, lockMs) => this.#intercept(call, lockMs)));
  }

  heal(): void {
    this.#link.faults.clear();
  }

  close(): void {
    this.#link.close();
  }

  async #intercept<Result>(
    { call, execute, resultOf }: TracedCall<Result>,
    lockMs: number,
  ): Promise<Result> {
    const context = this.#context;
    const { guest } = context;
    if (!guest.isAlive) await refuseOldClient();
    guest.noteUse('call');
    const faults = this.#faultsOf(call(), lockMs);
    const location = originHere();
    const ofLink = faults.filter(({ effect }) => effect.kind === 'lose' || effect.kind === 'delay');
    const inject = (some: readonly CallFault[]): void => {
      for (const fault of some) outside(() => this.#inject(fault, call(), location));
    };
    const injectAt = (when: CallTrigger['when']): Promise<void> => {
      inject(faults.filter((fault) => fault.trigger.when === when && !ofLink.includes(fault)));
      return new Promise((resolve) => guest.soon(resolve));
    };
    // Keep only the first fault, because a frame can be hit by only one. It is used up when the call first
    // sends its request, so the retries of a transaction are not hit.
    const unsent = ofLink.slice(0, 1);
    if (faults.length > 0) await injectAt('before');
    const release = guest.hold();
    const { history, excuses } = context;
    const isLate = history.isHealed;
    this.#open.add(call);
    excuses.events.onCommunication();
    try {
      const result = await execute(() => inject(unsent.splice(0)));
      context.record({ kind: 'call', call: call(), result: resultOf(result) }, location);
      context.onOperation(null);
      excuses.events.onResponse('cluster');
      return result;
    } catch (error) {
      context.onOperation(error);
      // Link only errors of the client library to a fault. Any other error comes from the user's transaction
      // callback, and says nothing about the cluster.
      if (error instanceof DsysError)
        excuses.events.onFailure(excuses.causeOfCallError(error, isLate));
      const code = error instanceof DsysError ? error.code : null;
      context.record({ kind: 'call', call: call(), result: { kind: 'error', code } }, location);
      throw error;
    } finally {
      release();
      this.#open.delete(call);
      for (const fault of ofLink) this.#link.faults.delete(fault);
      // Await this even without a fault, so that time passes in a loop of calls that fail immediately.
      await injectAt('after');
    }
  }

  #faultsOf(call: Call, lockMs: number): readonly CallFault[] {
    const options = 'options' in call ? call.options : undefined;
    const { timeoutMs = writeMs, ttlMs = 0 } = options ?? {};
    for (const ms of [timeoutMs, ttlMs === 'keep' ? 0 : ttlMs, lockMs])
      this.#context.noteDuration(ms);
    const holdsLock = lockMs > 0;
    const name = `${call.method}${holdsLock ? ' with a lock' : ''}`;
    return this.#context
      .reach({ name, kinds, site: { kind: 'call', timeoutMs: Math.ceil(timeoutMs), holdsLock } })
      .map((fault) =>
        fault.effect.kind === 'pause-program' && fault.effect.outlastsLock
          ? { ...fault, durationMs: fault.durationMs + Math.min(lockMs, lockMsMax) }
          : fault,
      );
  }

  #inject(fault: CallFault, call: Call, location: Location): void {
    const { effect, durationMs } = fault;
    const context = this.#context;
    const { nemesis } = this.#cluster;
    if (!context.guest.isAlive || nemesis.isDisarmed) return;
    if (isClusterEffect(effect)) nemesis.start(effect, durationMs);
    else if (effect.kind === 'lose' || effect.kind === 'delay') {
      let hits = 0;
      this.#link.faults.set(fault, () => {
        if (++hits > 1) return;
        context.onFault(effect.kind, durationMs);
        context.record({ kind: 'program-fault', fault, site: { call } }, location);
      });
      this.#scheduler.after(durationMs, () => this.#link.faults.delete(fault));
    } else context.hitProcess(fault, { call }, location);
  }
}
