// What the leader of the control group does for clients: changes of the cluster, and locks.

import type { HybridClock } from '../clocks/hlc.ts';
import type { ControlResult } from '../control/command-outcome.ts';
import type { LockRow } from '../model/applied-state.ts';
import { assertNever } from '../model/assert.ts';
import type { ControlCommand, MembershipCommand } from '../model/command.ts';
import { type ControlRow, stayingMembers } from '../model/control-row.ts';
import type { LogIndex } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { LockOperation, LockStatus } from '../model/lock-operation.ts';
import type { AdminOperation, Result } from '../model/operation.ts';
import { nowhere, refuse } from '../model/refusal.ts';
import type { Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';
import type { Reads } from './reads.ts';

/**
 * Changes of the cluster itself (join, leave, configure): proposed by the leader of the control group
 * and answered when their entry is applied. Every change may be repeated: one that was already made is
 * answered as made, so asking again settles an unknown outcome.
 */
export class Administration {
  readonly #calls: Calls;
  readonly #liveness: Liveness;

  constructor(calls: Calls, liveness: Liveness) {
    this.#calls = calls;
    this.#liveness = liveness;
  }

  /**
   * Starts a change of the cluster. This node must lead the control group, and `replica` is its replica of
   * it.
   */
  start(call: Call, operation: AdminOperation, replica: Replica): void {
    if (replica.machine.kind !== 'control') return;
    const { control } = replica.machine;
    if (this.#calls.refuseWithoutQuorum(call, replica)) return;
    const objection = objectionTo(operation, control.row, this.#liveness);
    if (objection !== null) {
      this.#calls.refuse(call, replica, { reason: 'member-needed', message: objection });
      return;
    }
    const command = commandOf(operation);
    // Validate the command before proposing it. This keeps refused commands out of the log, which is
    // essential if members with an older version could not read them.
    const expected = control.validate(command);
    if (expected.kind === 'refused') {
      this.#calls.refuse(call, replica, expected);
      return;
    }
    this.#calls.propose<ControlResult>(call, replica, command, {
      onApplied: (result, index) => {
        if (result.kind === 'done') this.#calls.answer(call, { kind: 'administered', index });
        else this.#calls.refuse(call, replica, result);
      },
    });
  }
}

/**
 * Checks the operation against which members are running, which the log does not know. Returns the
 * objection, or null.
 */
function objectionTo(
  operation: AdminOperation,
  row: ControlRow,
  liveness: Liveness,
): string | null {
  if (operation.kind !== 'leave' || operation.force) return null;
  const staying = stayingMembers(row).map(({ node }) => node);
  for (const { node, how } of [operation, ...(operation.others ?? [])]) {
    if (!staying.includes(node)) continue;
    const isRunning = liveness.reachable(node);
    if (how === 'lost' && isRunning) return `${node} is running, so its disk is not lost`;
    if (how === 'leaving' && !isRunning)
      return `${node} is not reachable, so it cannot hand its data over`;
  }
  return null;
}

function commandOf(operation: AdminOperation): MembershipCommand {
  switch (operation.kind) {
    case 'join':
      return { ...operation, kind: 'member-joined' };
    case 'leave':
      return { ...operation, kind: 'member-departing' };
    case 'configure':
      return { ...operation, kind: 'settings-changed' };
    default:
      return assertNever(operation);
  }
}

/** After a clock jump, a holder gets this many ticks to notice that it has lost its lock. */
const noticeTicks = 20;

type Of<Kind extends LockOperation['kind']> = Extract<LockOperation, { kind: Kind }>;

/**
 * Manages locks and leases on the leader of the control group. Expiry times are kept only in the leader's
 * memory: a lease expires when it was not renewed for its whole TTL, and a new leader restarts the count.
 * So a lease never ends while its client, which counts from when it sent the last renewal, still relies on
 * it.
 */
export class Leases {
  readonly #calls: Calls;
  readonly #reads: Reads;
  readonly #replicas: Replicas;
  readonly #clock: HybridClock;
  /** When each lease ends, unless it is renewed. */
  readonly #due = new Map<LogIndex, number>();
  /** Leases whose end has been proposed, and which can no longer be renewed. */
  readonly #ending = new Set<LogIndex>();
  /** When the lock of each expired holder may be granted again. The key is that holder's fencing token. */
  readonly #openAt = new Map<LogIndex, number>();
  #now = 0;

  constructor(calls: Calls, reads: Reads, replicas: Replicas, clock: HybridClock) {
    this.#calls = calls;
    this.#reads = reads;
    this.#replicas = replicas;
    this.#clock = clock;
  }

  /** Starts a lock operation. This node must lead the control group, and `replica` is its replica of it. */
  start(call: Call, operation: LockOperation, replica: Replica): void {
    switch (operation.kind) {
      case 'lease-begin': {
        const { ttlMs, client } = operation;
        const command = { kind: 'lease-begin', ttlMs, client } as const;
        this.#propose(call, replica, command, (lease) =>
          this.#calls.answer(call, { kind: 'lease', lease }),
        );
        return;
      }
      case 'lease-renew':
        this.#renew(call, operation, replica);
        return;
      case 'lease-end': {
        const { lease } = operation;
        const command = { kind: 'lease-end', lease, why: 'released', ...this.#time } as const;
        this.#propose(call, replica, command, () =>
          this.#calls.answer(call, { kind: 'lease', lease }),
        );
        return;
      }
      case 'lock-ask': {
        const command = { ...operation, ...this.#time };
        this.#propose(call, replica, command, () => this.#awaitGrant(call, operation, replica));
        return;
      }
      case 'observe':
        this.#observe(call, operation, replica);
        return;
    }
  }

  tick(ticks: number): void {
    this.#now += ticks;
    const { control } = this.#replicas;
    if (control?.machine.kind !== 'control') return;
    const { raft, point } = control;
    if (!raft.isLeader) this.#onFollowing(control);
    // Wait until an entry of this term is applied, because until then the leader may not know all leases.
    else if (point.term === raft.term) this.#endDue(control);
  }

  /**
   * Applies a jump of the cluster's clock (`dsys advance`). The clients' clocks jump too, so no client has
   * renewed its lease in the skipped time, and leases that were due in that time expire.
   */
  advance(ticks: number): void {
    // First give an expiry time to the leases that have begun since the last tick.
    this.tick(0);
    this.#now += ticks;
    for (const { holder } of this.#locks?.locks.rows() ?? []) {
      const due = holder === null ? undefined : this.#due.get(holder.lease);
      if (holder === null || due === undefined || due > this.#now) continue;
      this.#openAt.set(holder.token, Math.max(due + limits.coolingTicks, this.#now + noticeTicks));
    }
    this.tick(0);
  }

  /** False while the end of a lease is being proposed, or a lock is about to be granted again. */
  get isSettled(): boolean {
    const opensSoon = ({ cooling }: LockRow): boolean =>
      cooling !== null && (this.#openAt.get(cooling) ?? 0) <= this.#now + noticeTicks;
    return this.#ending.size === 0 && ![...(this.#locks?.locks.rows() ?? [])].some(opensSoon);
  }

  /**
   * Renews a lease. The new TTL starts now, before this node has confirmed that it still leads. That is safe:
   * if a newer leader exists, it starts the TTL again when it takes over.
   */
  #renew(call: Call, { lease }: Of<'lease-renew'>, replica: Replica): void {
    const row = this.#locks?.leases.get(String(lease));
    if (row !== undefined && !this.#ending.has(lease)) {
      this.#due.set(lease, this.#now + ticksOf(row.ttlMs));
    }
    const answer = (): Result => {
      const isAlive = this.#locks?.leases.get(String(lease)) !== undefined;
      return isAlive && !this.#ending.has(lease) ? { kind: 'lease', lease } : leaseGone();
    };
    this.#reads.ask({ call, replica, answer, writers: () => [] });
  }

  /** Adds when the lock is granted again if its holder stays silent. */
  withFreeTime(lock: LockStatus): LockStatus {
    const due = lock.holder === null ? undefined : this.#due.get(lock.holder.lease);
    const cooling = this.#locks?.locks.get(lock.name)?.cooling ?? null;
    const openAt = cooling === null ? undefined : this.#openAt.get(cooling);
    const at = due === undefined ? openAt : due + limits.coolingTicks;
    return at === undefined
      ? lock
      : { ...lock, freeInMs: Math.max(0, at - this.#now) * limits.tickMs };
  }

  #observe(call: Call, { name, after }: Of<'observe'>, replica: Replica): void {
    const holder = () => this.#locks?.holderOf(name) ?? null;
    const isOver = () => after === null || (holder()?.token ?? 0) !== after;
    const answer = (): Result => ({ kind: 'holder', holder: holder() });
    // Confirm leadership first, because a deposed leader could respond with an outdated holder.
    const next = () => this.#reads.ask({ call, replica, writers: () => [], answer });
    // At the deadline, respond with the unchanged holder.
    const atDeadline = () => this.#calls.answer(call, answer());
    if (isOver()) next();
    else this.#calls.wait(call, { for: 'holder', replica, isOver, next, atDeadline });
  }

  #awaitGrant(call: Call, { name, lease }: Of<'lock-ask'>, replica: Replica): void {
    const holder = () => this.#locks?.holderOf(name) ?? null;
    const isGone = () => this.#locks?.leases.get(String(lease)) === undefined;
    const isOver = () => holder()?.lease === lease || isGone();
    const next = () =>
      this.#calls.answer(call, isGone() ? leaseGone() : { kind: 'holder', holder: holder() });
    const message = `the lock ${name} did not become free in time`;
    const atDeadline = () => this.#calls.refuse(call, null, { reason: 'timeout', message });
    if (isOver()) next();
    else this.#calls.wait(call, { for: 'holder', replica, isOver, next, atDeadline });
  }

  #propose(
    call: Call,
    replica: Replica,
    command: ControlCommand,
    onDone: (index: LogIndex) => void,
  ): void {
    this.#calls.propose<ControlResult>(call, replica, command, {
      onApplied: (result, index) => {
        if (result.kind === 'refused') this.#calls.refuse(call, replica, result);
        else onDone(index);
      },
    });
  }

  #endDue(control: Replica): void {
    const { leases = null, locks = null } = this.#locks ?? {};
    if (leases === null || locks === null) return;
    const alive = new Set<LogIndex>();
    for (const { id, ttlMs } of leases.rows()) {
      alive.add(id);
      const due = this.#due.get(id);
      if (due === undefined) this.#due.set(id, this.#now + ticksOf(ttlMs));
      else if (due <= this.#now && !this.#ending.has(id)) {
        const command = { kind: 'lease-end', lease: id, why: 'expired', ...this.#time } as const;
        if (control.propose(command).kind === 'proposed') this.#ending.add(id);
      }
    }
    for (const id of this.#due.keys()) if (!alive.has(id)) this.#forget(id);
    for (const { name, cooling: token } of locks.rows()) {
      if (token === null) continue;
      const openAt = this.#openAt.get(token) ?? this.#now + limits.coolingTicks;
      this.#openAt.set(token, openAt);
      if (openAt > this.#now || control.isProposed(`open ${token}`)) continue;
      const command = { kind: 'lock-open', name, token, ...this.#time } as const;
      if (control.propose(command, `open ${token}`).kind === 'proposed') this.#openAt.delete(token);
    }
  }

  #forget(lease: LogIndex): void {
    this.#due.delete(lease);
    this.#ending.delete(lease);
  }

  #onFollowing(control: Replica): void {
    this.#calls.onFollowing(control, 'holder');
    this.#due.clear();
    this.#ending.clear();
    this.#openAt.clear();
  }

  get #locks() {
    const machine = this.#replicas.control?.machine;
    return machine?.kind === 'control' ? machine.control.locks : undefined;
  }

  get #time(): { readonly wallMs: number } {
    return { wallMs: this.#clock.wallMs };
  }
}

/**
 * Converts a TTL to ticks, and adds the longest time that an idle node sleeps. A node's time advances only
 * with each tick, so without this margin a lease could expire early.
 */
function ticksOf(ms: number): number {
  return Math.ceil(ms / limits.tickMs) + limits.aliveTicksLarge;
}

function leaseGone(): Result {
  const message = 'the lease has ended: the client was silent for too long, or has released it';
  return refuse({ reason: 'lease-gone', effect: 'none', message, reach: nowhere });
}
