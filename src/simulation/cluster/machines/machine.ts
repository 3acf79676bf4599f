// A simulated computer: a disk, a clock, a place in the network, and a process that may run a node.
// The methods are what can happen to a computer; the nemesis decides when it happens.

import type { Member } from '../../../core/model/control-row.ts';
import {
  compareIds,
  type Incarnation,
  incarnation,
  type NodeId,
  type StorageId,
} from '../../../core/model/ids.ts';
import type { Random } from '../../../core/model/random.ts';
import { Node } from '../../../core/node.ts';
import { PbftNode } from '../../../core/pbft-node.ts';
import type { NetworkEffect } from '../../../foundation/faults/kinds.ts';
import type { EndReason, MachineState, MachineView } from '../observers/observers.ts';
import type { Pace } from '../plans/plan.ts';
import type { CrashOptions } from './disk.ts';
import type { SimulatedNetwork } from './network.ts';
import { createProcess, openDisk, type Process, type ProcessOptions } from './process.ts';

interface MachineOptions extends ProcessOptions {
  /** Stops other machines with the same name before this one starts. */
  readonly makeRoom: (machine: Machine) => void;
  readonly network: SimulatedNetwork;
  readonly clock: ClockOptions;
  /** The active faults of the network. */
  readonly effects: () => readonly NetworkEffect[];
  /** The node failed for another reason than its disk: an assertion, or a violation. */
  readonly onCrash: (error: unknown) => void;
  /** Called when the node learns that it is no longer a member. */
  readonly onRemoved: () => void;
}

/** After this time a process stops even if it could not hand over its leaderships. */
const drainTicksMax = 200;

/** A start that is refused for one of these reasons can never succeed. */
const finalRefusals: readonly string[] = [
  'storage-wiped',
  'storage-foreign',
  'storage-restored',
  'storage-corrupt',
];
/** Error code of a node that learns that it was removed. */
const removal = 'member-removed';
const diskErrors: readonly string[] = ['disk-full', 'disk-failed'];

export class Machine implements MachineView {
  readonly name: NodeId;
  readonly clock: MachineClock;
  readonly #options: MachineOptions;
  #process: Process | null = null;
  #state: MachineState = 'down';
  #incarnation = incarnation(0);
  #refusal: string | null = null;
  #dirty = false;
  #diskSurvived = true;
  #drainingTicks = 0;
  /** The shutdown in progress, which must finish before the next start. */
  #stopping: Promise<void> | null = null;
  #isStarting = false;
  /**
   * False once the node was removed or replaced. It may still start, and must then find out that it is no
   * member.
   */
  #isMember = true;
  #membersAtStart: readonly Member[] = [];

  constructor(options: MachineOptions) {
    this.name = options.name;
    this.#options = options;
    this.clock = new MachineClock(options.clock);
    options.disk.identity = { storageId: options.storageId, incarnation: incarnation(0) };
  }

  get storageId(): StorageId {
    return this.#options.storageId;
  }

  get membersAtStart(): readonly Member[] {
    return this.#membersAtStart;
  }

  get isMember(): boolean {
    return this.#isMember;
  }

  get node(): Node | null {
    const node = this.#process?.node;
    return node instanceof Node ? node : null;
  }

  get pbft(): PbftNode | null {
    const node = this.#process?.node;
    return node instanceof PbftNode ? node : null;
  }

  get wallMs(): number {
    return this.clock.wallMs;
  }

  get isRunning(): boolean {
    return this.#process !== null;
  }

  /** The process runs or is starting. */
  get isAlive(): boolean {
    return this.#process !== null || this.#isStarting;
  }

  get incarnation(): Incarnation {
    return this.#incarnation;
  }

  get state(): MachineState {
    return this.#state;
  }

  get refusal(): string | null {
    return this.#refusal;
  }

  get diskSurvived(): boolean {
    return this.#diskSurvived;
  }

  get disk(): ProcessOptions['disk'] {
    return this.#options.disk;
  }

  get isDraining(): boolean {
    return this.#drainingTicks > 0;
  }

  /** Has the node handed over its leaderships, or tried for long enough? */
  get isDrained(): boolean {
    return this.isDraining && (this.#process?.node.drained || this.#drainingTicks > drainTicksMax);
  }

  onTick(now: number): void {
    this.clock.advance(now);
    this.#options.disk.advance(1);
    if (this.#process === null || this.#state !== 'up') return;
    if (this.isDraining) this.#drainingTicks += 1;
    this.#sendTicks(this.#process);
  }

  #sendTicks(process: Process): void {
    const ticks = this.clock.take();
    if (ticks > 0) process.host.step({ kind: 'tick', ticks, wallMs: this.clock.wallMs });
  }

  /** Completes the disk writes that are due. True when there were any. */
  completeWrites(): boolean {
    return this.#state === 'up' && this.#options.disk.completeDue();
  }

  get hasWork(): boolean {
    return this.#dirty && this.#state === 'up';
  }

  /** Carries out the output of the node. True when there was any. */
  flush(): boolean {
    if (!this.#dirty || this.#process === null || this.#state !== 'up') return false;
    this.#dirty = false;
    this.#process.host.flush();
    if (this.#process !== null) this.clock.arm(this.#process.node.restingTicks);
    return true;
  }

  /** Starts the process of a member. It may refuse to start. */
  async start(): Promise<void> {
    if (this.#isMember) await this.#start();
  }

  /**
   * Starts the process of a former member, which initially knows only the members from before its removal.
   */
  async revive(): Promise<void> {
    if (this.mayRevive) await this.#start();
  }

  get mayRevive(): boolean {
    return !this.#isMember && this.#process === null && this.#state !== 'refused';
  }

  async #start(): Promise<void> {
    if (this.#process !== null || this.#state === 'refused' || this.#isStarting) return;
    this.#isStarting = true;
    this.#options.makeRoom(this);
    await this.#stopping;
    try {
      await this.#create();
    } catch (error) {
      this.#refuse(error);
    }
    this.#isStarting = false;
  }

  async #create(): Promise<void> {
    const { network, name, observer } = this.#options;
    const opened = await openDisk(this.#options);
    // Another machine with this name may have started in the meantime.
    this.#options.makeRoom(this);
    const listed = this.#options.readMembers().members;
    if (listed.some((each) => each.storageId === this.storageId)) this.#membersAtStart = listed;
    const members = this.#membersAtStart;
    const endpoint = network.transport({ self: name, members });
    const process = createProcess(this.#options, {
      opened,
      members,
      machine: this,
      endpoint,
      timer: network.timer,
      wallMs: () => this.clock.wallMs,
      aheadMs: () => this.clock.aheadMs,
      onWork: () => {
        this.#dirty = true;
      },
      onFatal: (error) => this.#onFatal(error),
    });
    this.#process = process;
    this.#incarnation = opened.incarnation;
    this.#state = 'up';
    this.#refusal = null;
    this.#dirty = true;
    this.#drainingTicks = 0;
    this.clock.start();
    observer.onStart(this, opened.recovered);
    process.transport.change(this.#options.effects());
    await endpoint.start(process.gate);
  }

  #refuse(error: unknown): void {
    const code = codeOf(error);
    const isFinal = finalRefusals.includes(code);
    if (!isFinal && !diskErrors.includes(code)) {
      this.#options.onCrash(error);
      return;
    }
    this.#refusal = code;
    if (isFinal) this.#state = 'refused';
    this.#options.observer.onStartRefused(this);
  }

  /** Kills the process; data that reached the disk is kept. True when there was a process. */
  kill(crash: CrashOptions): boolean {
    if (this.#process === null) return false;
    const process = this.#process;
    this.#end('kill');
    this.#options.disk.crash(crash);
    this.#stopping = process.transport.close();
    return true;
  }

  /** Cuts the power, which other nodes do not notice at once. True when there was a process. */
  cutPower(crash: CrashOptions): boolean {
    if (this.#process === null) return false;
    this.#process.endpoint.vanish();
    this.#end('kill');
    this.#options.disk.crash(crash);
    return true;
  }

  /** Applies the current network faults. A paused process gets them when it resumes. */
  changeNetwork(): void {
    if (this.#state === 'up') this.#process?.transport.change(this.#options.effects());
  }

  pause(): boolean {
    if (this.#process === null || this.#state !== 'up') return false;
    this.#state = 'paused';
    this.#process.endpoint.isPaused = true;
    this.#process.gate.close();
    return true;
  }

  /** Resumes a paused process, which may handle either its timers or its sockets first. */
  resume(options: { readonly clockFirst: boolean }): void {
    const process = this.#process;
    if (process === null || this.#state !== 'paused') return;
    this.#state = 'up';
    process.endpoint.isPaused = false;
    this.changeNetwork();
    if (options.clockFirst) this.#sendTicks(process);
    process.gate.open();
  }

  /** Asks the node to hand over its leaderships before it is stopped. */
  drain(): boolean {
    if (this.#process === null || this.#state !== 'up' || this.isDraining) return false;
    this.#drainingTicks = 1;
    this.#process.host.step({ kind: 'drain' });
    return true;
  }

  /** Stops the process after its writes are complete. */
  stop(): Promise<void> {
    const process = this.#process;
    if (process !== null) {
      this.#end('stop');
      this.#stopping = process.transport.close().then(() => process.storage.close());
    }
    return this.#stopping ?? Promise.resolve();
  }

  /** Kills the machine permanently, because another machine takes over its name. */
  retire(): void {
    this.#isMember = false;
    this.kill({ stateBatches: this.#options.disk.unsynced });
  }

  /** Deletes all data. The process must not run. */
  wipe(): void {
    this.#diskSurvived = false;
    this.#options.disk.wipe();
  }

  /** Restores the data from before the last start. The process must not be running. */
  restore(): void {
    this.#diskSurvived = false;
    this.#options.disk.restore();
  }

  /** Flips a bit of synced data; false when there is none. The process must not run. */
  flipBit(flip: { where: 'log' | 'state'; block: number; bit: number }): boolean {
    const { files } = this.#options.disk;
    const isFlipped =
      flip.where === 'log' ? files.flipSyncedLogBit(flip) : files.flipAnyRowBit(flip);
    if (isFlipped) this.#diskSurvived = false;
    return isFlipped;
  }

  #onFatal(error: unknown): void {
    const process = this.#process;
    if (process === null) return;
    if (codeOf(error) === removal) this.#onRemoved(process);
    else if (diskErrors.includes(codeOf(error))) {
      this.#end('fatal');
      this.#options.disk.crash({ stateBatches: this.#options.disk.unsynced });
      this.#stopping = process.transport.close();
    } else this.#options.onCrash(error);
  }

  #onRemoved(process: Process): void {
    this.#isMember = false;
    this.#end('removed');
    this.#state = 'removed';
    this.#options.disk.crash({ stateBatches: this.#options.disk.unsynced });
    this.#stopping = process.transport.close();
    this.#options.onRemoved();
  }

  #end(how: EndReason): void {
    this.#process?.host.stop();
    this.#process = null;
    this.#state = 'down';
    this.#dirty = false;
    this.#drainingTicks = 0;
    this.#options.observer.onEnd(this, how);
  }
}

/** Error code of a disk error; empty for other errors. */
function codeOf(error: unknown): string {
  const { code } = (error ?? {}) as { readonly code?: unknown };
  return typeof code === 'string' ? code : '';
}

// The clock of a simulated machine: true time plus an error. It also counts the ticks of the node
// as the real ticker does: an idle node gets several ticks at once, and none is lost.

/** Time of day at which a run starts by default. */
export const defaultEpochMs = 1_700_000_000_000;

interface ClockOptions {
  readonly epochMs: number;
  readonly tickMs: number;
  /** The maximum clock error, even if several faults add up to more. */
  readonly offMsMax: number;
}

class MachineClock {
  /** Error of the wall clock while a fault lasts. */
  skewMs = 0;
  /** How far the time of the whole cluster has jumped. */
  aheadMs = 0;
  readonly #options: ClockOptions;
  #jumpedMs = 0;
  #now = 0;
  #countedUntil = 0;
  #due = 0;
  #armed = false;

  constructor(options: ClockOptions) {
    this.#options = options;
  }

  get wallMs(): number {
    const { epochMs, tickMs, offMsMax } = this.#options;
    const offMs = Math.max(-offMsMax, Math.min(offMsMax, this.skewMs + this.#jumpedMs));
    return globalTimeMs(this.#now, tickMs, epochMs) + offMs;
  }

  /** Makes the clock jump. The error remains until `reset`. */
  jump(ms: number): void {
    this.#jumpedMs += ms;
  }

  reset(): void {
    this.#jumpedMs = 0;
    this.skewMs = 0;
  }

  advance(now: number): void {
    this.#now = now;
  }

  /** Starts counting ticks for a new process. */
  start(): void {
    this.#countedUntil = this.#now;
    this.#armed = false;
    this.arm(1);
  }

  /** Sets the timer to fire `ticks` after the last delivered tick, unless it is set to fire earlier. */
  arm(ticks: number): void {
    const due = this.#countedUntil + ticks;
    if (this.#armed && this.#due <= due) return;
    this.#due = due;
    this.#armed = true;
  }

  /** Returns the number of ticks to deliver to the node, or 0 if none is due yet. */
  take(): number {
    if (!this.#armed || this.#now < this.#due || this.#now === this.#countedUntil) return 0;
    const ticks = this.#now - this.#countedUntil;
    this.#countedUntil = this.#now;
    this.#armed = false;
    return ticks;
  }
}

export function globalTimeMs(now: number, tickMs: number, epochMs = defaultEpochMs): number {
  return epochMs + now * tickMs;
}

// The machines of a simulated cluster, and the order in which their processes run.

/**
 * All machines, by name: the current one and those that had the name before. A name is also a network
 * address, so only one machine of a name runs at a time.
 */
export class Machines {
  /** The machines of each name. The last one is the current one. */
  readonly #machines = new Map<NodeId, Machine[]>();
  readonly #make: (member: Member) => Machine;
  readonly #onChange: () => void;
  #current: readonly Machine[] = [];

  constructor(options: {
    readonly make: (member: Member) => Machine;
    readonly onChange: () => void;
  }) {
    this.#make = options.make;
    this.#onChange = options.onChange;
  }

  /** The current machine of this name. */
  of(node: NodeId): Machine | null {
    return this.#machines.get(node)?.at(-1) ?? null;
  }

  /** The current machine of each name, sorted by name. */
  get current(): readonly Machine[] {
    return this.#current;
  }

  /** Including former machines; sorted by name, then by age. */
  get all(): readonly Machine[] {
    return this.#current.flatMap(({ name }) => this.ofName(name));
  }

  /** All machines that have had the name, the oldest first. */
  ofName(node: NodeId): readonly Machine[] {
    return this.#machines.get(node) ?? [];
  }

  /** Adds a machine with an empty disk. Former machines of the name never run as members again. */
  add(member: Member): Machine {
    const { node } = member;
    const machine = this.#make(member);
    const before = this.#machines.get(node) ?? [];
    for (const old of before) old.retire();
    this.#machines.set(node, [...before, machine]);
    const names = [...this.#machines.keys()].sort(compareIds);
    this.#current = names.flatMap((name) => this.of(name) ?? []);
    this.#onChange();
    return machine;
  }

  /** The machine is about to start, so no other machine of its name may run. */
  makeRoomFor(machine: Machine): void {
    for (const other of this.ofName(machine.name)) {
      if (other !== machine) other.kill({ stateBatches: other.disk.unsynced });
    }
  }
}

/**
 * Decides the order in which processes run. A different one goes first in each tick, and a process with
 * work is sometimes delayed, so that its next step handles a larger batch.
 */
export class Schedule {
  readonly #random: Random;
  readonly #lazy: number;
  /** The list of machines, repeated twice, so that `slice` can produce any rotation of it. */
  #twice: readonly Machine[] = [];
  #order: readonly Machine[] = [];

  constructor(options: { pace: Pace; random: Random }) {
    this.#lazy = options.pace.lazy;
    this.#random = options.random;
  }

  change(machines: readonly Machine[]): void {
    this.#order = machines;
    this.#twice = [...machines, ...machines];
  }

  /** The machines in the order of this tick. */
  get order(): readonly Machine[] {
    return this.#order;
  }

  turn(): void {
    const count = this.#order.length;
    const first = this.#random.below(count);
    this.#order = this.#twice.slice(first, first + count);
  }

  /** Runs the machines that have work. True when there were any. */
  flush(): boolean {
    let any = false;
    for (const machine of this.#order) {
      if (this.#lazy > 0 && machine.hasWork && this.#random.chance(this.#lazy)) continue;
      any = machine.flush() || any;
    }
    return any;
  }
}
