// Injects the faults of a plan: each starts at its planned tick, and ends when its time is over. A fault that
// is impossible, like killing a process that does not run, is skipped and not reported.

import { assert, assertNever } from '../../core/model/assert.ts';
import {
  controlGroup,
  incarnation,
  logIndex,
  type NodeId,
  storageId,
  term,
  tick,
} from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { Random } from '../../core/model/random.ts';
import type { Effect, LossRule } from '../../foundation/faults/fault.ts';
import {
  durationOf,
  type Fault,
  type ForeignFrame,
  type GarbageFrame,
  type MembershipFault,
} from '../../foundation/faults/fault.ts';
import {
  isMembershipFault,
  isNetworkEffect,
  type LiveEffect,
  type NetworkEffect,
} from '../../foundation/faults/kinds.ts';
import { encodePeerFrame, type PeerHeader } from '../../foundation/wire/frame.ts';
import type { Operator } from './clients/operator.ts';
import type { CrashOptions } from './machines/disk.ts';
import { foreignCluster, simulatedCluster, storageOf } from './machines/initial-cluster.ts';
import type { Machine, Machines } from './machines/machine.ts';
import type { LinkConditions, SimulatedNetwork } from './machines/network.ts';
import type { Observer } from './observers/observers.ts';
import type { ScheduledFault } from './plans/plan.ts';

interface NemesisOptions {
  readonly faults: readonly ScheduledFault[];
  readonly machines: Machines;
  readonly operator: Operator;
  readonly network: SimulatedNetwork;
  readonly conditions: LinkConditions;
  readonly observer: Required<Observer>;
  readonly random: Random;
}

interface Active {
  readonly planned: ScheduledFault;
  /**
   * The affected machine, or null for a network fault. Its name may belong to another machine when the
   * fault ends.
   */
  readonly machine: Machine | null;
  endsAt: number;
}

export class TickNemesis {
  readonly #options: NemesisOptions;
  readonly #nodeFaults: NodeFaults;
  /** Faults that have not started yet, in reverse order. */
  readonly #waiting: ScheduledFault[];
  #active: Active[] = [];
  #effects: readonly NetworkEffect[] = [];
  /** The faults of a scenario. */
  #scripted: readonly NetworkEffect[] = [];
  /** Higher than the ids of generated faults. */
  #lastingId = 2_000_000;

  constructor(options: NemesisOptions) {
    this.#options = options;
    this.#nodeFaults = new NodeFaults(options.machines, options.operator);
    this.#waiting = [...options.faults].sort(
      (a, b) => b.fault.at - a.fault.at || b.turn - a.turn || b.id - a.id,
    );
  }

  /** The active faults of the network. */
  get effects(): readonly NetworkEffect[] {
    return this.#effects;
  }

  /** Starts a fault that is not in the plan. Returns the function that ends it. */
  inject(effect: LiveEffect): () => void {
    if (isNetworkEffect(effect)) {
      this.#scripted = [...this.#scripted, effect];
      this.#changeNetwork();
      return () => {
        this.#scripted = this.#scripted.filter((other) => other !== effect);
        this.#changeNetwork();
      };
    }
    const fault = { ...effect, at: tick(0), for: 1 } as NodeFault;
    const target = { machine: this.#machine(effect.node), random: this.#options.random };
    this.#nodeFaults.start(fault, target);
    return () => this.#nodeFaults.end(fault, target);
  }

  /**
   * Starts the faults that are due. The promise resolves when the affected processes have started or
   * stopped.
   */
  startDue(now: number, turn: number): Promise<void> | null {
    for (let next = this.#waiting.at(-1); next !== undefined; next = this.#waiting.at(-1)) {
      if (next.fault.at > now || (next.fault.at === now && next.turn > turn)) break;
      this.#waiting.pop();
      this.#begin(next, now);
    }
    return this.#nodeFaults.takeWork();
  }

  /** Ends the faults whose time is over. */
  endDue(now: number): Promise<void> | null {
    for (const active of this.#active.filter(({ endsAt }) => endsAt <= now)) this.#end(active);
    return this.#nodeFaults.takeWork();
  }

  /** Stops the processes that were asked to stop and have handed over their leaderships. */
  stopDrained(): Promise<void> | null {
    return this.#nodeFaults.stopDrained();
  }

  /** Ends all faults, cancels those to come, and starts every process that can start. */
  endAll(): Promise<void> | null {
    this.#scripted = [];
    this.#changeNetwork();
    this.#options.conditions.recovery();
    return this.keepOnly(() => false);
  }

  /** As `endAll`, but the faults that `stays` accepts remain, and so does the usual loss of frames. */
  keepOnly(stays: (fault: Fault) => boolean): Promise<void> | null {
    this.#waiting.length = 0;
    for (const active of [...this.#active]) {
      const { fault } = active.planned;
      // Clocks are corrected below, which would undo a skew.
      if (fault.kind !== 'skew' && stays(fault)) active.endsAt = Number.POSITIVE_INFINITY;
      else this.#end(active);
    }
    for (const machine of this.#options.machines.all) this.#nodeFaults.recover(machine);
    return this.#nodeFaults.takeWork();
  }

  /** Starts a change of the cluster, or a fault that lasts until `endAll`. */
  startLasting(effect: Exclude<Effect, LossRule>): void {
    const instant = { ...effect, at: tick(0) } as Fault;
    const fault = isMembershipFault(instant)
      ? instant
      : { ...instant, for: Number.POSITIVE_INFINITY };
    this.#lastingId += 1;
    this.#begin({ id: this.#lastingId, turn: 0, fault }, 0);
  }

  get active(): readonly Fault[] {
    return this.#active.map(({ planned }) => planned.fault);
  }

  #begin(planned: ScheduledFault, now: number): void {
    const { fault } = planned;
    if (!this.#isPossible(planned)) return;
    // Report the fault before starting it, because starting it may cause other events.
    this.#options.observer.onFault(planned, 'start');
    if (durationOf(fault) > 0) {
      const isOfNode = 'node' in fault && !isNetworkEffect(fault);
      const machine = isOfNode ? this.#machine(fault.node) : null;
      this.#active.push({ planned, machine, endsAt: now + durationOf(fault) });
    }
    this.#start(planned);
  }

  #isPossible({ fault }: ScheduledFault): boolean {
    if (isMembershipFault(fault)) return this.#options.operator.isPossible(fault);
    if (!('node' in fault) || isNetworkEffect(fault)) return true;
    const machine = this.#options.machines.of(fault.node);
    return machine !== null && this.#nodeFaults.isPossible(fault, machine);
  }

  #start({ fault, id }: ScheduledFault): void {
    if (isMembershipFault(fault)) {
      this.#options.operator.start({ fault, id });
      return;
    }
    this.#startInEnvironment(fault, id);
  }

  #startInEnvironment(fault: Exclude<Fault, MembershipFault>, id: number): void {
    const random = this.#options.random.stream(`fault/${id}`);
    if (isNetworkEffect(fault)) this.#changeNetwork();
    else if (fault.kind === 'foreign-frame') this.#inject(fault, foreignFrame(fault));
    else if (fault.kind === 'garbage-frame') this.#inject(fault, garbageFrame(fault, random));
    else this.#nodeFaults.start(fault, { machine: this.#machine(fault.node), random });
  }

  #end(active: Active): void {
    const { planned } = active;
    const { fault } = planned;
    this.#active = this.#active.filter((other) => other !== active);
    this.#options.observer.onFault(planned, 'end');
    if (active.machine !== null) {
      const random = this.#options.random.stream(`end/${planned.id}`);
      this.#nodeFaults.end(fault as NodeFault, { machine: active.machine, random });
    } else this.#changeNetwork();
  }

  #changeNetwork(): void {
    const planned = this.active.filter(isNetworkEffect);
    this.#effects = [...planned, ...this.#scripted];
    for (const machine of this.#options.machines.all) machine.changeNetwork();
  }

  #inject({ from, to }: { readonly from: NodeId; readonly to: NodeId }, frame: Uint8Array): void {
    const { network } = this.#options;
    network.schedule(() => network.endpoint(to)?.onForgedFrame(frame, from));
  }

  #machine(node: NodeId): Machine {
    const machine = this.#options.machines.of(node);
    assert(machine !== null, () => `no machine is called ${node}`);
    return machine;
  }
}

// Faults of one machine: its process, its disk and its clock. Faults may overlap. A process that
// several of them keep down is started when the last one ends.

type NodeFault = Exclude<
  Extract<Fault, { node: unknown }>,
  MembershipFault | { kind: NetworkEffect['kind'] }
>;

interface Target {
  readonly machine: Machine;
  readonly random: Random;
}

const everything = Number.MAX_SAFE_INTEGER;

/** The faults that keep the process down until they end. */
const keepDown: readonly Fault['kind'][] = [
  'kill',
  'power-cut',
  'restart',
  'bit-flip',
  'wipe',
  'restore',
  'disk-full',
  'disk-failing',
];

class NodeFaults {
  readonly #machines: Machines;
  readonly #operator: Pick<Operator, 'mayLose'>;
  /** Number of active faults that keep the process of a machine down. */
  readonly #holds = new Map<Machine, number>();
  #work: Promise<void>[] = [];

  constructor(machines: Machines, operator: Pick<Operator, 'mayLose'>) {
    this.#machines = machines;
    this.#operator = operator;
  }

  /** Returns a promise for the process starts and stops since the last call, or null if there were none. */
  takeWork(): Promise<void> | null {
    if (this.#work.length === 0) return null;
    const work = Promise.all(this.#work).then(() => undefined);
    this.#work = [];
    return work;
  }

  /** False when the fault makes no sense now, or would destroy the last majority of a group. */
  isPossible(fault: Fault, machine: Machine): boolean {
    switch (fault.kind) {
      case 'kill':
      case 'power-cut':
        return machine.isRunning;
      case 'bit-flip':
      case 'wipe':
      case 'restore':
        return machine.isRunning && machine.diskSurvived && this.#operator.mayLose(machine);
      case 'restart':
        return machine.state === 'up' && !machine.isDraining;
      case 'pause':
        return machine.state === 'up';
      case 'disk-full':
      case 'disk-failing':
        return !isGone(machine) && machine.disk.failure === null;
      default:
        return true;
    }
  }

  start(fault: NodeFault, target: Target): void {
    if (keepDown.includes(fault.kind)) this.#hold(target.machine, 1);
    this.#start(fault, target);
  }

  #start(fault: NodeFault, { machine, random }: Target): void {
    switch (fault.kind) {
      case 'kill':
        machine.kill(keptByKill(machine, random));
        return;
      case 'power-cut':
        machine.cutPower({ logBytes: fault.tornBytes, stateBatches: fault.stateBatches });
        return;
      case 'restart':
        machine.drain();
        return;
      case 'pause':
        machine.pause();
        return;
      case 'skew':
        machine.clock.skewMs += fault.ms;
        return;
      case 'clock-jump':
        machine.clock.jump(fault.ms);
        return;
      case 'disk-slow':
        machine.disk.slowedTicks += fault.delayMs / limits.tickMs;
        return;
      case 'disk-full':
        machine.disk.fail('disk-full');
        return;
      case 'disk-failing':
        machine.disk.fail('disk-failed');
        return;
      case 'bit-flip':
        machine.kill(keptByKill(machine, random));
        machine.flipBit(fault);
        return;
      case 'wipe':
        machine.kill(keptByKill(machine, random));
        machine.wipe();
        return;
      case 'restore':
        machine.kill(keptByKill(machine, random));
        machine.restore();
        return;
      default:
        assertNever(fault);
    }
  }

  end(fault: NodeFault, { machine, random }: Target): void {
    switch (fault.kind) {
      case 'pause':
        machine.resume({ clockFirst: random.chance(0.5) });
        return;
      case 'skew':
        machine.clock.skewMs -= fault.ms;
        return;
      case 'disk-slow':
        machine.disk.slowedTicks -= fault.delayMs / limits.tickMs;
        if (fault.for === Number.POSITIVE_INFINITY) machine.disk.makeWritesDue();
        return;
      case 'clock-jump':
        return;
      case 'disk-full':
      case 'disk-failing':
        machine.disk.repair();
        this.#release(machine);
        return;
      default:
        this.#release(machine);
    }
  }

  #hold(machine: Machine, by: 1 | -1): number {
    const holds = (this.#holds.get(machine) ?? 0) + by;
    this.#holds.set(machine, holds);
    return holds;
  }

  #release(machine: Machine): void {
    if (this.#hold(machine, -1) > 0) return;
    const stopped = machine.isDraining ? machine.stop() : Promise.resolve();
    this.#work.push(stopped.then(() => machine.start()));
  }

  /** Stops the processes that were asked to stop and have handed over their leaderships. */
  stopDrained(): Promise<void> | null {
    for (const machine of this.#machines.current) {
      if (machine.isDrained) this.#work.push(machine.stop());
    }
    return this.takeWork();
  }

  /** Corrects the machine's clock, and starts its process unless a fault keeps it down. */
  recover(machine: Machine): void {
    machine.clock.reset();
    if (!this.#holds.get(machine)) this.#work.push(machine.start());
  }
}

function isGone({ state, isMember }: Machine): boolean {
  return state === 'refused' || !isMember;
}

/** A killed process loses buffered data, and any part of the current write may be on the disk. */
function keptByKill(machine: Machine, random: Random): CrashOptions {
  const share = random.below(3);
  const logBytes = share === 0 ? 0 : share === 1 ? everything : random.between(1, 400);
  return { logBytes, stateBatches: machine.disk.unsynced };
}

// Frames that a node must drop: from another cluster, from an unknown disk, and damaged or random
// bytes. Their content would do harm if a node accepted it.

const unknownStorage = storageId('00000000-0000-4000-a000-00000000dead');
const noiseBytesMax = 300;
/**
 * How many bits to flip in a damaged frame. The number is odd so that the flips cannot undo each other, and
 * at most three because the checksum is certain to detect that many.
 */
const flippedBits = [1, 3] as const;

function foreignFrame({ from, stranger }: ForeignFrame): Uint8Array {
  return stranger === 'cluster'
    ? frameOf({ ...headerOf(from), clusterId: foreignCluster })
    : frameOf({ ...headerOf(from), storageId: unknownStorage });
}

function garbageFrame({ from, content }: GarbageFrame, random: Random): Uint8Array {
  if (content === 'noise') {
    return Uint8Array.from({ length: random.between(0, noiseBytesMax) }, () => random.below(256));
  }
  const frame = frameOf(headerOf(from));
  for (let flips = flippedBits[random.below(2)] ?? 1; flips > 0; flips--) {
    const at = random.below(frame.length);
    frame[at] = (frame[at] ?? 0) ^ (1 << random.below(8));
  }
  return frame;
}

function headerOf(sender: NodeId): PeerHeader {
  return {
    clusterId: simulatedCluster,
    sender,
    storageId: storageOf(sender),
    incarnation: incarnation(4_000_000),
  };
}

/** A heartbeat of a very high term, which every node that accepted it would follow. */
function frameOf(header: PeerHeader): Uint8Array {
  const message = {
    kind: 'heartbeat',
    term: term(1_000_000),
    commitIndex: logIndex(0),
    readRound: 0,
    quiesce: false,
  } as const;
  return encodePeerFrame(header, [{ kind: 'group', group: controlGroup, message }]);
}
