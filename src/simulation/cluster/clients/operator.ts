// The operator of the simulated cluster: makes the planned changes of the cluster through a client,
// like the commands of dsys, and keeps the cluster file. In the recovery phase it finishes every change,
// replaces every member whose disk is gone, and adds a member if all the others are leaving.

import {
  type ControlRow,
  hasFeature,
  type Member,
  vacancies,
} from '../../../core/model/control-row.ts';
import { type NodeId, nodeId, type StorageId } from '../../../core/model/ids.ts';
import type { Random } from '../../../core/model/random.ts';
import type { Db } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { describeFault } from '../../../foundation/faults/description.ts';
import type { Configure, Join, Leave, MembershipFault } from '../../../foundation/faults/fault.ts';
import { isMembershipFault } from '../../../foundation/faults/kinds.ts';
import { memberOf, type SimulatedClusterFile } from '../machines/initial-cluster.ts';
import type { Machine, Machines } from '../machines/machine.ts';
import type { Plan } from '../plans/plan.ts';
import type { EventLoop } from './clients.ts';

/** Name of the member that is added when all the others are leaving. */
const spare = nodeId('spare');
/** The interval between checks of whether a refused join has taken effect after all. */
const lateMs = 1000;

interface OperatorOptions {
  readonly db: Db;
  readonly loop: EventLoop;
  readonly machines: Machines;
  readonly file: SimulatedClusterFile;
  readonly random: Random;
  /** Would every group keep a majority without the disk of this member? */
  readonly mayLose: (node: NodeId) => boolean;
  /** False: the plan has no changes of the cluster, and lost disks are not replaced. */
  readonly isElastic: boolean;
  readonly zones: readonly string[];
  /** The newest state of the control group on any machine. */
  readonly readRow: () => ControlRow | null;
}

export class Operator {
  readonly #options: OperatorOptions;
  readonly #context: OperatorContext;
  readonly #generations = new Map<NodeId, number>();
  readonly #open = new Set<string>();
  /** Disks that are being replaced. */
  readonly #replacing = new Set<StorageId>();
  readonly #leaving = new Map<MembershipChange, readonly NodeId[]>();
  #isRecovering = false;

  constructor(options: OperatorOptions) {
    const { machines, file, db } = options;
    this.#options = options;
    this.#context = {
      machines,
      file,
      db,
      zones: options.zones,
      readRow: options.readRow,
      refused: new Set(),
      sleep: (ms) => options.loop.sleep(ms),
      newMember: (node, zone) => memberOf(node, { zone, generation: this.#nextGeneration(node) }),
    };
  }

  get isElastic(): boolean {
    return this.#options.isElastic;
  }

  /** Changes that are not complete. */
  get open(): readonly string[] {
    return [...this.#open];
  }

  mayLose({ name, isMember }: Machine): boolean {
    return !isMember || this.#options.mayLose(name);
  }

  isPossible(fault: MembershipFault): boolean {
    const { machines, file } = this.#options;
    switch (fault.kind) {
      case 'join':
      case 'configure':
        return true;
      case 'leave':
        return file.member(fault.node) !== null;
      case 'replace': {
        const machine = machines.of(fault.node);
        const isMember = machine?.isMember === true && file.member(fault.node) !== null;
        return isMember && (machine.node === null || this.mayLose(machine));
      }
      case 'revive':
        return this.#removedMachine(fault.node) !== null;
    }
  }

  start({ fault, id }: { readonly fault: MembershipFault; readonly id: number }): void {
    const name = `change ${id} (${describeFault(fault)})`;
    switch (fault.kind) {
      case 'join':
        this.#begin(name, (change) => change.join(fault));
        return;
      case 'configure':
        this.#begin(name, (change) => change.configure(fault));
        return;
      case 'leave':
        this.#begin(name, async (change) => {
          this.#leaving.set(change, [fault.node, ...(fault.others ?? [])]);
          await change.leave(fault);
          this.#leaving.delete(change);
        });
        return;
      case 'replace':
        this.#destroy(fault.node);
        this.#replace(name, fault.node);
        return;
      case 'revive':
        this.#options.loop.start(async () => this.#removedMachine(fault.node)?.revive());
    }
  }

  /** Called when the faults have ended. */
  onRecovery(): void {
    this.#isRecovering = this.#options.isElastic;
    if (this.#isRecovering) this.#options.loop.start(() => this.#startLateMembers());
  }

  onTick(): void {
    if (!this.#isRecovering) return;
    const { machines, file } = this.#options;
    for (const { name, storageId, diskSurvived, isMember } of machines.current) {
      const isLost = !diskSurvived && isMember && file.member(name)?.storageId === storageId;
      if (isLost && !this.#replacing.has(storageId)) this.#replace(`replacing ${name}`, name);
    }
    // A replacement that was given up leaves its place vacant, until `leave` or the dead node timeout.
    const row = this.#open.size === 0 ? this.#options.readRow() : null;
    for (const node of row === null ? [] : vacancies(row))
      this.#begin(`giving up ${node}`, (change) => change.giveUp(node));
    const stays = (node: NodeId) =>
      ![...this.#leaving.values()].flat().includes(node) &&
      machines.of(node)?.diskSurvived === true;
    // A node that was declared lost may be running again, but it is removed all the same.
    const kept = file.members.filter(({ storageId }) => !this.#replacing.has(storageId));
    if (this.#generations.has(spare) || kept.some(({ node }) => stays(node))) return;
    this.#begin('adding a spare member', (change) => change.join({ node: spare, zone: '' }));
  }

  /**
   * Starts the machines of members that were added although their join request was refused. That can happen
   * when a paused node resumes and handles an earlier attempt of the same request.
   */
  async #startLateMembers(): Promise<void> {
    const { refused, db, file, machines, sleep } = this.#context;
    for (; refused.size > 0; await sleep(lateMs)) {
      const control = await db.control().catch(() => null);
      for (const member of control?.row.members ?? []) {
        if (!refused.delete(member.storageId)) continue;
        file.add(member);
        await machines.add(member).start();
      }
    }
  }

  #replace(name: string, node: NodeId): void {
    const storageId = this.#options.file.member(node)?.storageId;
    if (storageId === undefined) return;
    this.#replacing.add(storageId);
    this.#begin(name, async (change) => {
      await change.replace(node);
      this.#replacing.delete(storageId);
    });
  }

  #begin(name: string, work: (change: MembershipChange) => Promise<void>): void {
    const random = this.#options.random.stream(name);
    const change = new MembershipChange({ context: this.#context, random });
    this.#open.add(name);
    this.#options.loop.start(async () => {
      await work(change);
      this.#open.delete(name);
    });
  }

  /** Kills the machine and wipes its disk. Does nothing if the machine is already down. */
  #destroy(node: NodeId): void {
    const machine = this.#options.machines.of(node);
    if (machine === null || machine.node === null) return;
    machine.kill({});
    machine.wipe();
  }

  /**
   * Returns the most recently removed machine with this name, or null if a machine with the name is
   * running.
   */
  #removedMachine(node: NodeId): Machine | null {
    const machines = this.#options.machines.ofName(node);
    if (machines.some(({ isAlive }) => isAlive)) return null;
    return machines.findLast(({ mayRevive, diskSurvived }) => mayRevive && diskSurvived) ?? null;
  }

  #nextGeneration(node: NodeId): number {
    const isInitial = this.#options.machines.ofName(node).length > 0;
    const generation = (this.#generations.get(node) ?? (isInitial ? 1 : 0)) + 1;
    this.#generations.set(node, generation);
    return generation;
  }
}

/** Does the plan change the members or the settings of the cluster? */
export function isElastic({ faults, lasting }: Plan): boolean {
  if (lasting && (lasting.changeBefore !== 'none' || lasting.changeAfter !== 'none')) return true;
  return faults.some(({ fault }) => isMembershipFault(fault));
}

// One change of the cluster by the operator, as the commands join, leave, replace and configure
// make it:
//
//   join       ask the cluster to add the member ─► start its machine
//   leave      ask the cluster to remove the member ─► wait until it is removed
//   replace    leave, because the disk is lost ─► join under the same name with an empty disk

interface OperatorContext extends Pick<OperatorOptions, 'zones' | 'readRow'> {
  readonly machines: Machines;
  readonly file: SimulatedClusterFile;
  readonly db: Db;
  /** Disks of members that the cluster refused to add. */
  readonly refused: Set<StorageId>;
  readonly sleep: (ms: number) => Promise<void>;
  /** Creates a member with a new storage id. */
  readonly newMember: (node: NodeId, zone: string) => Member;
}

/** The interval between checks of whether the member has been removed. */
const pollMs = 250;
/** The timeouts are short, so that requests are often abandoned and retried. */
const timeoutMs = { min: 300, max: 3000 } as const;
const pauseMsMax = 600;
const refusalsMax = 10;

class MembershipChange {
  readonly #context: OperatorContext;
  readonly #random: Random;

  constructor(options: { context: OperatorContext; random: Random }) {
    this.#context = options.context;
    this.#random = options.random;
  }

  async join({ node, zone, others = [] }: Pick<Join, 'node' | 'zone' | 'others'>): Promise<void> {
    const { file, machines, db, newMember, refused, zones } = this.#context;
    const members = [
      newMember(node, zone),
      ...others.map((each, at) => newMember(each, zones[(at + 1) % zones.length] ?? '')),
    ];
    const error = await this.#request((options) => db.join(members, options));
    for (const member of members)
      if (error === null) file.add(member);
      else refused.add(member.storageId);
    for (const member of error === null ? members : []) await machines.add(member).start();
  }

  async leave({
    node,
    force,
    others = [],
  }: Pick<Leave, 'node' | 'force' | 'others'>): Promise<void> {
    const members = [node, ...others].flatMap((each) => this.#context.file.member(each) ?? []);
    await this.#remove(members, { how: 'leaving', force });
  }

  /** Replaces a member whose machine is down or whose disk is lost. */
  async replace(node: NodeId): Promise<void> {
    const member = this.#context.file.member(node);
    if (member === null) return;
    const keepsPlace = hasFeature(this.#context.readRow()?.featureLevel ?? 0, 'resizing');
    const isRemoved = await this.#remove([member], { how: 'lost', force: true, keepsPlace });
    if (isRemoved) await this.join(member);
  }

  async giveUp(node: NodeId): Promise<void> {
    const { db, readRow } = this.#context;
    const { members = [], removed = [] } = readRow() ?? {};
    const { storageId } = [...removed, ...members].findLast((each) => each.node === node) ?? {};
    if (storageId === undefined) return;
    await this.#request((options) =>
      db.leave(node, { how: 'lost', force: true, storageId, ...options }),
    );
  }

  async configure({ replicationFactor, deadNodeTimeoutMs, leaders }: Configure): Promise<void> {
    const settings = {
      ...(leaders && { leaders }),
      ...(replicationFactor === null ? {} : { replicationFactor }),
      ...(deadNodeTimeoutMs === null ? {} : { deadNodeTimeoutMs }),
    };
    await this.#request((options) => this.#context.db.configure({ ...settings, ...options }));
  }

  /** Returns false if the cluster refused, or if the node that was declared lost has come back. */
  async #remove(
    members: readonly Member[],
    leave: {
      readonly how: 'leaving' | 'lost';
      readonly force: boolean;
      readonly keepsPlace?: boolean;
    },
  ): Promise<boolean> {
    const { db, file, sleep } = this.#context;
    const [first, ...others] = members.map(({ node, storageId }) => ({ node, storageId }));
    if (first === undefined) return false;
    const { node, storageId } = first;
    for (;;) {
      const error = await this.#request((options) =>
        db.leave(node, { ...leave, storageId, ...(others.length > 0 && { others }), ...options }),
      );
      // Of several members, the error may be about any one.
      if (error === null || (error.code === 'node-not-found' && others.length === 0)) {
        for (const member of members) {
          if (error === null) await this.#untilRemoved(member.storageId);
          file.remove(member);
        }
        return true;
      }
      if (leave.how === 'leaving') return false;
      await sleep(pollMs);
      if (this.#isRunning(node, storageId)) return false;
    }
  }

  async #untilRemoved(storageId: StorageId): Promise<void> {
    const { db, sleep } = this.#context;
    for (;;) {
      const control = await db.control().catch(() => null);
      const members = control?.row.members;
      if (members?.some((member) => member.storageId === storageId) === false) return;
      await sleep(pollMs);
    }
  }

  #isRunning(node: NodeId, storageId: StorageId): boolean {
    const machine = this.#context.machines.of(node);
    return machine?.storageId === storageId && machine.node !== null;
  }

  /** Repeats the request until the cluster has accepted it, or has refused it for good. */
  async #request(
    send: (options: { readonly timeoutMs: number }) => Promise<unknown>,
  ): Promise<DsysError | null> {
    for (let refusals = 0; ;) {
      try {
        await send({ timeoutMs: this.#random.between(timeoutMs.min, timeoutMs.max) });
        return null;
      } catch (error) {
        if (!(error instanceof DsysError)) throw error;
        if (!error.retryable && error.outcome === 'failed') return error;
        // If a node resets every connection, each request loses an attempt, so no refusal is definite.
        const code = error.details.lastAttempt as DsysError['code'] | undefined;
        if (code !== undefined && ++refusals === refusalsMax) return error.with({ code });
      }
      await this.#context.sleep(this.#random.between(20, pauseMsMax));
    }
  }
}
