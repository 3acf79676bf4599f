// Locks, and the leases of the clients that hold them, await them, or hold keys. A lease is used for at most
// one lock: releasing the lock ends the lease, so that a late copy of an earlier request finds none.
//
//   lease-begin ─► lease ─► lock-ask ─► holder, or queue ─► lease-end ─► the next in the queue
//                                                              └─ expired: cooling ─► lock-open ─┘
//
// The token of a holder is the log index at which it got the lock, so tokens grow. No clock is used here:
// the leader decides when a lease has expired (calls/administration.ts).

import { type LeaseRow, type LockRow, RowTable, type StateRow } from '../model/applied-state.ts';
import { assertNever } from '../model/assert.ts';
import type {
  ControlCommand,
  LeaseBeginCommand,
  LeaseEndCommand,
  LockAskCommand,
  LockCommand,
  LockOpenCommand,
} from '../model/command.ts';
import type { LogIndex } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { LockHolder, LockStatus } from '../model/lock-operation.ts';
import type { ControlRefusal, ControlResult } from './command-outcome.ts';

interface Moment {
  readonly index: LogIndex;
  readonly wallMs: number;
}

export class LockTable {
  readonly leases = new RowTable<LeaseRow>(({ id }) => String(id));
  readonly locks = new RowTable<LockRow>(({ name }) => name);
  /** The name of the lock that each lease holds or waits for. A lease has at most one. */
  readonly #lockOf = new Map<LogIndex, string>();

  apply(command: LockCommand, index: LogIndex): ControlResult {
    switch (command.kind) {
      case 'lease-begin':
        return this.#beginLease(command, index);
      case 'lock-ask':
        return this.#ask(command, index);
      case 'lease-end':
        return this.#endLease(command, index);
      case 'lock-open':
        return this.#open(command, index);
      default:
        return assertNever(command);
    }
  }

  holderOf(name: string): LockHolder | null {
    return this.locks.get(name)?.holder ?? null;
  }

  /** Sorted by name. */
  status(): readonly LockStatus[] {
    const rows = [...this.locks.rows()].sort((a, b) => (a.name < b.name ? -1 : 1));
    return rows.map(({ name, holder, queue }) => {
      const client = holder === null ? '' : (this.leases.get(String(holder.lease))?.client ?? '');
      return { name, holder, client, waiting: queue.length };
    });
  }

  restore(rows: readonly StateRow[]): void {
    this.leases.restore(rows.filter((row) => row.kind === 'lease'));
    this.locks.restore(rows.filter((row) => row.kind === 'lock'));
    this.#lockOf.clear();
    for (const { name, holder, queue } of this.locks.rows()) {
      if (holder !== null) this.#lockOf.set(holder.lease, name);
      for (const { lease } of queue) this.#lockOf.set(lease, name);
    }
  }

  #beginLease({ ttlMs, client }: LeaseBeginCommand, id: LogIndex): ControlResult {
    if (this.leases.count >= limits.leasesMax) {
      return refused(
        'overloaded',
        `there are already ${limits.leasesMax} leases, including those of locks`,
      );
    }
    this.leases.set({ kind: 'lease', id, ttlMs, client });
    return { kind: 'done' };
  }

  #ask({ name, lease, value, waits, wallMs }: LockAskCommand, index: LogIndex): ControlResult {
    if (this.leases.get(String(lease)) === undefined) {
      return refused('lease-gone', 'the lease has ended: the client was silent for too long');
    }
    const used = this.#lockOf.get(lease);
    if (used !== undefined && used !== name) {
      return refused('invalid', `the lease is already used for the lock ${used}`);
    }
    const row = this.locks.get(name) ?? {
      kind: 'lock',
      name,
      holder: null,
      cooling: null,
      queue: [],
    };
    const { holder, cooling, queue } = row;
    if (holder?.lease === lease || queue.some((each) => each.lease === lease))
      return { kind: 'done' };
    const isFree = holder === null && cooling === null;
    if (!isFree && !waits) return refused('lock-held', heldMessage(row));
    if (queue.length >= limits.lockQueueMax) {
      return refused('overloaded', `${queue.length} clients are already waiting for this lock`);
    }
    this.#lockOf.set(lease, name);
    const waiting = { ...row, queue: [...queue, { lease, value }] };
    this.#put(isFree ? granted(waiting, { index, wallMs }) : waiting);
    return { kind: 'done' };
  }

  #endLease({ lease, why, wallMs }: LeaseEndCommand, index: LogIndex): ControlResult {
    this.leases.delete(String(lease));
    const row = this.locks.get(this.#lockOf.get(lease) ?? '');
    this.#lockOf.delete(lease);
    if (row === undefined) return { kind: 'done' };
    const queue = row.queue.filter((each) => each.lease !== lease);
    if (row.holder?.lease !== lease) this.#put({ ...row, queue });
    else if (why === 'released') this.#put(granted({ ...row, queue }, { index, wallMs }));
    else this.#put({ ...row, queue, holder: null, cooling: row.holder.token });
    return { kind: 'done' };
  }

  #open({ name, token, wallMs }: LockOpenCommand, index: LogIndex): ControlResult {
    const row = this.locks.get(name);
    if (row?.cooling === token) this.#put(granted(row, { index, wallMs }));
    return { kind: 'done' };
  }

  /** A lock that nobody holds or awaits needs no row. */
  #put(row: LockRow): void {
    if (row.holder === null && row.cooling === null) this.locks.delete(row.name);
    else this.locks.set(row);
  }
}

/** The lock goes to the first that waits, if there is one. */
function granted(row: LockRow, { index, wallMs }: Moment): LockRow {
  const [first, ...queue] = row.queue;
  const holder = first === undefined ? null : { ...first, token: index, since: wallMs };
  return { ...row, holder, cooling: null, queue };
}

function heldMessage({ name, holder }: LockRow): string {
  if (holder === null)
    return `the lock ${name} was lost by its holder and is free again in a moment`;
  return `another client holds the lock ${name} (token ${holder.token})`;
}

function refused(reason: ControlRefusal['reason'], message: string): ControlRefusal {
  return { kind: 'refused', reason, message };
}

export function isLockCommand(command: ControlCommand): command is LockCommand {
  switch (command.kind) {
    case 'lease-begin':
    case 'lock-ask':
    case 'lease-end':
    case 'lock-open':
      return true;
    default:
      return false;
  }
}
