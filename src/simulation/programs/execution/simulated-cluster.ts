// The simulated cluster behind the programs. Its ticks are events of their scheduler. While all programs
// wait for a long time, its time jumps instead, so an hour of sleep costs no more than a few seconds.

import { unsettledGroups } from '../../../cluster/faults/time-jump.ts';
import { limits } from '../../../core/model/limits.ts';
import { seededRandom } from '../../../core/model/random.ts';
import { queryMs } from '../../../database/client/database.ts';
import { type NemesisEvent, TriggerNemesis } from '../../../verification/faults/nemesis.ts';
import { leaderOf, repeatUntil } from '../../../verification/system-under-test.ts';
import { Environment } from '../../cluster/environment.ts';
import { TimelineObserver } from '../../cluster/observers/timeline.ts';
import { planOf, SimulatedSystem } from '../../cluster/simulated-system.ts';
import { runTick } from '../../cluster/tick.ts';
import type { Scheduler } from '../../guest/scheduler.ts';

const partitions = 4;
const readyMsMax = 30_000;
/** The time that the cluster gets before and after a jump to elect leaders and expire values. */
const settleMs = 1000;

interface SimulatedClusterOptions {
  readonly scheduler: Scheduler;
  readonly seed: string;
  readonly nodes: number;
  readonly epochMs: number;
  /** True if timeline events are recorded for the web UI. */
  readonly isRecorded: boolean;
  /** True while a program waits for the cluster, which may then wake it at any time. */
  readonly isAwaited: () => boolean;
  readonly onFault: (event: NemesisEvent) => void;
}

export class SimulatedCluster {
  readonly environment: Environment;
  readonly system: SimulatedSystem;
  readonly nemesis: TriggerNemesis;
  readonly timeline: TimelineObserver | null;
  readonly #scheduler: Scheduler;
  /** The total of all time jumps, both those requested with `advance` and those made to save ticks. */
  #aheadMs = 0;
  #skippedMs = 0;
  /** How long nothing but ticks has happened. */
  #quietMs = 0;
  readonly #isAwaited: () => boolean;
  /** The number of dsys's own pending queries to the cluster. Their timers are not on the scheduler. */
  #questions = 0;

  constructor(options: SimulatedClusterOptions) {
    const { scheduler, seed, nodes, epochMs, isRecorded, isAwaited, onFault } = options;
    const usual = planOf({ nodes, consensus: 'raft' }, seed);
    // Give the cluster an instant network and disks, because the programs are under test and the nodes are
    // not.
    const quick = { delayMin: 0, delayMax: 0 };
    const plan = { ...usual, partitions, network: { ...usual.network, ...quick }, disk: quick };
    this.#scheduler = scheduler;
    this.#isAwaited = isAwaited;
    this.timeline = isRecorded ? new TimelineObserver(plan, () => this.#skippedMs) : null;
    const observer = this.timeline ?? {};
    this.environment = new Environment({
      plan,
      random: seededRandom(`${seed}/world`),
      observers: [observer],
      epochMs,
    });
    this.system = new SimulatedSystem(this.environment, 'raft', observer);
    this.nemesis = new TriggerNemesis(this.system, scheduler, onFault);
  }

  /** True if no program has anything left to wait for. */
  get isDeserted(): boolean {
    return this.#quietMs >= settleMs && this.#scheduler.freeMs === Number.POSITIVE_INFINITY;
  }

  async start(afterTick: () => void): Promise<void> {
    const tick = async (): Promise<void> => {
      await runTick(this.environment, null);
      afterTick();
      this.#scheduler.after(limits.tickMs + this.#skip(), tick);
    };
    this.environment.clients.onRecovery();
    await this.environment.start();
    this.#scheduler.after(limits.tickMs, tick);
    await this.untilReady();
  }

  /** Resolves when every partition has a leader, which is what a scan needs. */
  untilReady(): Promise<void> {
    return this.#ask(async () => {
      for await (const _ of this.system.db.scan({ limit: 1, timeoutMs: readyMsMax })) break;
    });
  }

  leader(): Promise<string | null> {
    return this.#ask(() =>
      repeatUntil(this.system, readyMsMax, () => leaderOf(this.system), Boolean),
    );
  }

  /** Moves the clock forward, and resolves when everything that became due has expired. */
  async advance(byMs: number): Promise<void> {
    this.#jump(byMs);
    const look = async () =>
      unsettledGroups(
        await this.system.db.nodes({ timeoutMs: queryMs }),
        this.#aheadMs,
        partitions,
      );
    await this.#ask(() => repeatUntil(this.system, readyMsMax, look, (groups) => groups === 0));
  }

  /** Skips time if everything is idle. Returns how long the next tick can be postponed. */
  #skip(): number {
    const { freeMs } = this.#scheduler;
    const isQuiet = freeMs > settleMs && this.#questions === 0 && !this.#isAwaited();
    this.#quietMs = isQuiet ? this.#quietMs + limits.tickMs : 0;
    if (this.#quietMs <= settleMs || !Number.isFinite(freeMs)) return 0;
    const skippedMs = Math.floor((freeMs - settleMs) / limits.tickMs) * limits.tickMs;
    this.#skippedMs += skippedMs;
    this.#jump(skippedMs);
    return skippedMs;
  }

  #jump(byMs: number): void {
    this.#aheadMs += byMs;
    for (const { clock } of this.environment.machines.all) clock.aheadMs = this.#aheadMs;
  }

  #ask<Result>(question: () => Promise<Result>): Promise<Result> {
    this.#questions += 1;
    return question().finally(() => this.#questions--);
  }
}
