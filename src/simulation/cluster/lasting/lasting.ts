// The middle phase of a run: faults stay, a majority of every group is healthy, and everything must end
// within a bound (after the liveness mode of TigerBeetle's VOPR). health.ts decides which faults may stay and
// which changes must end, and probes.ts has the requests.
//
//   keep or end the active faults ─► connect ─► a change ─► new faults ─► requests ─► changes end

import { type NodeId, nodeId } from '../../../core/model/ids.ts';
import { longestLatencyMs } from '../../../core/model/latencies.ts';
import { limits } from '../../../core/model/limits.ts';
import { pick, type Random } from '../../../core/model/random.ts';
import type { Db } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { describeFault } from '../../../foundation/faults/description.ts';
import type { Fault } from '../../../foundation/faults/fault.ts';
import type { Environment } from '../environment.ts';
import { Counts } from '../observers/coverage.ts';
import { Violation } from '../outcome.ts';
import { generateLastingFault } from '../plans/generate-lasting.ts';
import type { LastingChange, LastingFault, LastingPlan, Plan } from '../plans/plan.ts';
import { Health } from './health.ts';
import { Probes } from './probes.ts';
import type { Transfers } from './transfers.ts';

/** A bound is a number of election timeouts plus a number of round trips. */
interface Bound {
  readonly timeouts: number;
  readonly roundTrips: number;
}

const requestBound: Bound = { timeouts: 10, roundTrips: 30 };
/** PBFT doubles its timeout with every view that fails, also during the faults before this phase. */
const pbftRequestBound: Bound = { timeouts: 100, roundTrips: 60 };
/** Most of this is for a dead node, which must be suspected, declared dead, and then declared lost. */
const changeBound: Bound = { timeouts: 60, roundTrips: 150 };
const pollMs = 100;
/** The errors that the small limits of a plan cause. The request is repeated within the same bound. */
const repeatable: readonly string[] = ['session-expired', 'overloaded'];
/** So is one that fails after this time, because the timeouts of locks and watches cannot be chosen. */
const lockTicks = 500;

/** Something that the phase is waiting for. */
interface Demand {
  readonly describe: () => string;
  readonly bound: Bound;
  readonly startedAt: number;
  readonly chunksBefore: number;
}

export class LastingPhase {
  readonly counts = new Counts();
  readonly #environment: Environment;
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #transfers: Transfers;
  readonly #health: Health;
  readonly #demands = new Set<Demand>();
  /** The faults of the faulty nodes. */
  readonly #faults: Fault[] = [];
  /** The nodes that this phase has added or removed. */
  readonly #changing: NodeId[] = [];
  #isOver = false;

  constructor(environment: Environment, plan: Plan, random: Random, transfers: Transfers) {
    this.#environment = environment;
    this.#plan = plan;
    this.#random = random;
    this.#transfers = transfers;
    this.#health = new Health(environment, plan);
  }

  /** Runs the phase, if the plan has one. `advance` lets some ticks pass. Throws a Violation. */
  async run(advance: () => Promise<void>): Promise<void> {
    const { lasting, partitions, pbft } = this.#plan;
    if (lasting === undefined) return;
    const { nemesis, clients } = this.#environment;
    clients.onRecovery();
    await nemesis.keepOnly((fault) => lasting.keepsFaults && this.#admit(fault));
    const opened: Db[] = [];
    const openDb = (): Db => {
      const db = clients.open({ name: `probe${opened.length + 1}` });
      opened.push(db);
      return db;
    };
    const probes = new Probes({
      db: openDb(),
      openDb,
      partitions,
      isPbft: pbft !== undefined,
      demand: (what, request) =>
        this.#demand(what, request, pbft ? pbftRequestBound : requestBound),
      sleep: (ms) => clients.loop.sleep(ms),
      wallMs: clients.wallMs,
    });
    clients.loop.start(() => this.#play(lasting, probes));
    while (!this.#isOver && this.#health.isPlacementHealthy) {
      this.#checkBounds();
      await advance();
    }
    this.counts.count(
      this.#isOver ? 'lasting completed' : 'lasting ended without a healthy majority',
    );
    this.#isOver = true;
    for (const each of opened) clients.loop.start(() => each.close());
  }

  async #play(lasting: LastingPlan, probes: Probes): Promise<void> {
    const { loop } = this.#environment.clients;
    const steps = [
      () => probes.connect(),
      () => this.#change(lasting.changeBefore),
      () => loop.sleep(this.#random.between(0, 400)),
      () => this.#slowDown(lasting),
      ...lasting.faults.map((fault) => () => this.#inject(fault)),
      () => this.#limitRepetitions(lasting),
      () => this.#change(lasting.changeAfter),
      () => probes.run(),
      () => this.#awaitChanges(probes),
      () => probes.readAsNewClient(),
      () => this.#useSingleNodes(probes),
      () => loop.sleep(this.#transfers.observationMs),
    ];
    for (const step of steps) if (!this.#isOver) await step();
    this.#isOver = true;
  }

  #admit(fault: Fault): boolean {
    if (this.#faults.some((other) => hidesStall(fault, other) || hidesStall(other, fault)))
      return false;
    if (!this.#health.admit(fault)) return false;
    this.#faults.push(fault);
    this.counts.count(`lasting ${fault.kind}`);
    return true;
  }

  /** Slows down all links or all disks. That makes no node faulty. */
  #slowDown({ delayMs, diskMs }: LastingPlan): void {
    const { nemesis } = this.#environment;
    const nodes = [...this.#health.members, ...this.#changing];
    const from = [...new Set([...nodes, this.#newName])];
    if (delayMs > 0)
      nemesis.startLasting({ kind: 'slow', from, to: [], oneWay: false, delayMs, jitterMs: 0 });
    for (const node of diskMs > 0 ? this.#health.members : [])
      nemesis.startLasting({ kind: 'disk-slow', node, delayMs: diskMs });
  }

  #limitRepetitions({ delayMs }: LastingPlan): void {
    const isLossless = this.#faults.length === 0 && this.#plan.network.loss === 0;
    if (isLossless && delayMs > 0) this.#transfers.limitRepetitions();
  }

  #inject({ kind, target }: LastingFault): void {
    const { members } = this.#health;
    const chosen = {
      leader: this.#health.leaderOf(this.#random.below(2)),
      changing: this.#changing[0],
      any: undefined,
    }[target];
    const node =
      chosen !== undefined && members.includes(chosen) ? chosen : pick(this.#random, members);
    if (members.length < 2) return;
    const fault = generateLastingFault(this.#random, kind, { node, members });
    if (!this.#admit(fault)) return;
    this.#environment.nemesis.startLasting(fault);
    if (fault.kind === 'disk-slow') this.#transfers.onSlowDisk(node, fault.delayMs);
  }

  #change(kind: LastingChange): void {
    if (kind === 'none') return;
    const { nemesis } = this.#environment;
    const isWanted = (node: NodeId) => this.#health.isFaulty(node) === (kind === 'replace');
    const node = kind === 'join' ? this.#newName : this.#pickNode(isWanted);
    if (node === undefined) return;
    this.#changing.push(node);
    this.counts.count(`lasting ${kind}`);
    if (kind === 'join') nemesis.startLasting({ kind, node, zone: '' });
    else if (kind === 'replace') nemesis.startLasting({ kind, node });
    else {
      // With a short timeout, a node that dies while it leaves must be removed within this phase.
      const deadNodeTimeoutMs = limits.deadNodeTimeoutMsMin;
      nemesis.startLasting({ kind: 'configure', replicationFactor: null, deadNodeTimeoutMs });
      nemesis.startLasting({ kind, node, force: false });
    }
  }

  /** A name that the faults of the first phase do not use. */
  get #newName(): NodeId {
    return nodeId(`node${20 + this.#changing.length}`);
  }

  #pickNode(isWanted: (node: NodeId) => boolean): NodeId | undefined {
    const nodes = this.#health.members.filter(isWanted);
    return nodes.length === 0 ? undefined : pick(this.#random, nodes);
  }

  /** These requests depend on one node, which must therefore not be leaving, and must reach the leader. */
  async #useSingleNodes(probes: Probes): Promise<void> {
    const { partlyCutOff } = this.#health;
    const via = this.#pickNode(
      (node) => this.#health.isHealthy(node) && !partlyCutOff.includes(node),
    );
    if (this.#plan.pbft || via === undefined || this.#health.isChanging) return;
    await probes.put({ via });
    // A write at `one` is never repeated, so other faults can leave its outcome unknown.
    const kinds = new Set(this.#faults.map(({ kind }) => kind));
    if (kinds.size === 1 && kinds.has('disk-slow')) await probes.putAtOne();
  }

  /** Two writers take turns meanwhile, because a new replica catches up more easily in an idle group. */
  async #awaitChanges(probes: Probes): Promise<void> {
    const findOpen = () => this.#health.findOpenChange();
    const demand = this.#begin(() => `a change of the cluster (${findOpen()})`, changeBound);
    const { loop } = this.#environment.clients;
    const write = async (afterMs: number) => {
      await loop.sleep(afterMs);
      while (!this.#isOver && findOpen() !== null)
        await Promise.all([probes.put(), loop.sleep(2 * pollMs)]);
    };
    await Promise.all([write(0), write(pollMs)]);
    this.#demands.delete(demand);
  }

  async #demand(what: string, request: () => Promise<unknown>, bound: Bound): Promise<void> {
    const demand = this.#begin(() => what, bound);
    while (!this.#isOver && !(await this.#attempt(what, request)))
      await this.#environment.clients.loop.sleep(pollMs);
    this.#demands.delete(demand);
  }

  /** Returns false if the request has to be repeated. */
  async #attempt(what: string, request: () => Promise<unknown>): Promise<boolean> {
    const startedAt = this.#environment.now;
    try {
      await request();
      this.counts.count('lasting request');
    } catch (error) {
      if (!(error instanceof DsysError)) throw error;
      if (this.#isOver || !this.#health.isPlacementHealthy) return false;
      if (
        repeatable.includes(error.code) ||
        (error.retryable && this.#environment.now - startedAt >= lockTicks)
      )
        return false;
      throw this.#violation(`${what} failed (${error.code}: ${error.message})`);
    }
    return true;
  }

  #begin(describe: () => string, bound: Bound): Demand {
    if (this.#demands.size === 0) this.#transfers.forgetChunks();
    const demand = {
      describe,
      bound,
      startedAt: this.#environment.now,
      chunksBefore: this.#transfers.chunks,
    };
    this.#demands.add(demand);
    return demand;
  }

  #checkBounds(): void {
    for (const { describe, bound, startedAt, chunksBefore } of this.#demands) {
      // Plans make the chunks of a snapshot tiny, and each of them takes a round trip.
      const roundTrips = bound.roundTrips + this.#transfers.chunks - chunksBefore;
      const ticks = bound.timeouts * limits.electionTicksMax + roundTrips * this.#roundTripTicks;
      if (this.#environment.now - startedAt > ticks)
        throw this.#violation(`${describe()} did not end within ${ticks} ticks`);
    }
  }

  /** The longest time for a message, a disk write and the response. */
  get #roundTripTicks(): number {
    const { network, disk, lasting, latencies } = this.#plan;
    const steadyMs =
      2 * ((lasting?.delayMs ?? 0) + longestLatencyMs(latencies)) + (lasting?.diskMs ?? 0);
    // A faulty node may remain the leader as long as it responds within an election timeout.
    const faultyTicks = this.#faults.some(isDegrading) ? limits.electionTicksMax : 0;
    return (
      2 * (network.delayMax + 1) + disk.delayMax + Math.ceil(steadyMs / limits.tickMs) + faultyTicks
    );
  }

  #violation(what: string): Violation {
    const healthy = this.#health.members.filter((node) => this.#health.isHealthy(node));
    const faults = this.#environment.nemesis.active.map(describeFault).join('; ') || 'none';
    return new Violation(
      'lasting-progress',
      `${what}, although ${healthy.join(' ')} are healthy; lasting faults: ${faults}`,
    );
  }
}

/** True if the fault makes a node slower without stopping it. */
function isDegrading(fault: Fault): boolean {
  if ('delayMs' in fault) return fault.delayMs <= 2 * limits.electionTicksMax * limits.tickMs;
  return 'share' in fault;
}

/** A leader with both faults sees the same as if all disks had stalled, and then it must not hand over. */
function hidesStall(drop: Fault, disk: Fault): boolean {
  if (drop.kind !== 'drop' || disk.kind !== 'disk-slow' || isDegrading(disk)) return false;
  return ['append', 'appended'].includes(drop.message) && drop.from.includes(disk.node);
}
