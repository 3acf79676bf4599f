// Everything that a run needs, created from its plan: network, machines, faults, clients, operator
// and observers.

import type { Bootstrap } from '../../core/contract.ts';
import type { Member } from '../../core/model/control-row.ts';
import { tick } from '../../core/model/ids.ts';
import { longestLatencyMs } from '../../core/model/latencies.ts';
import { limits } from '../../core/model/limits.ts';
import type { Random } from '../../core/model/random.ts';
import { checksum } from '../../foundation/wire/frame.ts';
import { newVerify, type Verify } from '../../foundation/wire/seals.ts';
import { newestRow } from './checks/placement.ts';
import { SimulatedClients } from './clients/clients.ts';
import { isElastic, Operator } from './clients/operator.ts';
import { QuorumGuard } from './clients/quorum-guard.ts';
import { SimulatedDisk } from './machines/disk.ts';
import { bootstrapOf, SimulatedClusterFile, storageOf } from './machines/initial-cluster.ts';
import { defaultEpochMs, globalTimeMs, Machine, Machines, Schedule } from './machines/machine.ts';
import { LinkConditions, SimulatedNetwork } from './machines/network.ts';
import { TickNemesis } from './nemesis.ts';
import { combine, type Observer, observerHooks } from './observers/observers.ts';
import type { DiskDelay, Plan } from './plans/plan.ts';

interface EnvironmentOptions {
  readonly plan: Plan;
  /** The origin of all random streams of the environment. */
  readonly random: Random;
  readonly observers: readonly Observer[];
  /** The time of day at tick 0. */
  readonly epochMs?: number;
}

export class Environment {
  readonly epochMs: number;
  readonly observer: Required<Observer>;
  readonly network: SimulatedNetwork;
  readonly machines: Machines;
  readonly schedule: Schedule;
  readonly operator: Operator;
  readonly quorumGuard: QuorumGuard;
  readonly nemesis: TickNemesis;
  readonly clients: SimulatedClients;
  readonly #bootstrap: Bootstrap;
  readonly #file: SimulatedClusterFile;
  now = 0;
  readonly #verify = rememberingVerify();
  #crash: { readonly error: unknown } | null = null;

  constructor({ plan, random, observers, epochMs = defaultEpochMs }: EnvironmentOptions) {
    this.epochMs = epochMs;
    const bootstrap = bootstrapOf(plan);
    const conditions = new LinkConditions({
      random: random.stream('network'),
      conditions: plan.network,
    });
    const network = new SimulatedNetwork({
      delivery: (packet) => conditions.delivery(packet),
      phaseSeed: random.stream('phases').between(1, 2 ** 31),
      keepsDeadFrames: true,
      heldFrames: () => conditions.heldFrames,
    });
    const quorumGuard = new QuorumGuard(bootstrap);
    const elastic = isElastic(plan);
    this.quorumGuard = quorumGuard;
    this.observer = combine<Observer>(
      elastic || plan.lasting ? [...observers, quorumGuard] : observers,
      observerHooks,
    );
    this.network = network;
    this.#bootstrap = bootstrap;
    this.#file = new SimulatedClusterFile(bootstrap.members);
    this.schedule = new Schedule({ pace: plan.pace, random: random.stream('schedule') });
    this.machines = new Machines({
      make: (member) => this.#machine(member, plan, random),
      onChange: () => this.schedule.change(this.machines.current),
    });
    this.clients = new SimulatedClients({
      network,
      file: this.#file,
      random: random.stream('clients'),
      limits: { ...limits, ...plan.limits },
      partitions: plan.partitions,
      pbft: plan.pbft !== undefined,
      latencyMs: longestLatencyMs(plan.latencies),
      wallMs: () => globalTimeMs(this.now, limits.tickMs, epochMs),
    });
    this.operator = new Operator({
      db: this.clients.open({ name: 'operator' }),
      loop: this.clients.loop,
      machines: this.machines,
      file: this.#file,
      random: random.stream('operator'),
      mayLose: (node) => !elastic || quorumGuard.mayLose(node, this.machines),
      isElastic: elastic,
      zones: plan.zones ?? [],
      readRow: () => newestRow({ machines: this.machines.current, partitions: plan.partitions }),
    });
    this.nemesis = new TickNemesis({
      faults: plan.faults,
      machines: this.machines,
      operator: this.operator,
      network,
      conditions,
      observer: this.observer,
      random: random.stream('nemesis'),
    });
    for (const member of bootstrap.members) this.machines.add(member);
  }

  /** The members in the cluster file. */
  get members(): readonly Member[] {
    return this.#file.members;
  }

  async start(): Promise<void> {
    for (const machine of this.machines.all) await machine.start();
    this.check();
  }

  /** Ends all faults. */
  async recovery(): Promise<void> {
    await this.nemesis.endAll();
    this.clients.onRecovery();
    this.operator.onRecovery();
    this.check();
    this.observer.onRecovery(tick(this.now));
  }

  /** Throws the error of a node that has crashed. */
  check(): void {
    if (this.#crash !== null) throw this.#crash.error;
  }

  #machine({ node: name, storageId }: Member, plan: Plan, random: Random): Machine {
    const isInitial = storageId === storageOf(name);
    const stream = isInitial ? `disk/${name}` : `disk/${storageId}`;
    const machine = new Machine({
      name,
      storageId,
      bootstrap: this.#bootstrap,
      readMembers: () => this.#file.listed,
      makeRoom: (starting) => this.machines.makeRoomFor(starting),
      bounds: { ...limits, ...plan.limits },
      ...(plan.pbft && { pbft: { pbftBounds: plan.pbft, verify: this.#verify } }),
      seed: isInitial ? plan.seed : `${plan.seed}/${storageId}`,
      disk: new SimulatedDisk({ delay: diskDelay(plan.disk, random.stream(stream)) }),
      network: this.network,
      effects: () => this.nemesis.effects,
      observer: this.observer,
      clock: { epochMs: this.epochMs, tickMs: limits.tickMs, offMsMax: plan.clocks.offMsMax },
      onCrash: (error) => {
        this.#crash ??= { error };
      },
      onRemoved: () => this.#file.remove({ node: name, storageId }),
    });
    machine.clock.advance(this.now);
    return machine;
  }
}

function diskDelay({ delayMin, delayMax }: DiskDelay, random: Random): () => number {
  return () => (delayMax > delayMin ? random.between(delayMin, delayMax) : delayMin);
}

/**
 * Verifies real signatures and caches the results. All simulated nodes share one process, so each signature
 * is verified only once.
 */
function rememberingVerify(): Verify {
  const verify = newVerify();
  const known = new Map<string, { readonly bytes: Uint8Array; readonly isValid: boolean }>();
  return (publicKey, bytes, signature) => {
    const name = `${publicKey} ${checksum(bytes)} ${Buffer.from(signature).toString('hex')}`;
    const before = known.get(name);
    if (before !== undefined && Buffer.compare(before.bytes, bytes) === 0) return before.isValid;
    const isValid = verify(publicKey, bytes, signature);
    known.set(name, { bytes, isValid });
    return isValid;
  };
}
