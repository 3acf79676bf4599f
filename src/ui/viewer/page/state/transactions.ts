// The SQL transactions of a run, with their waits for locks and the statements next to them. It knows nothing
// of the browser, so tests can use it.

import type { TimelineEvent } from '../../../../timeline/event.ts';
import type { StepEvent, TransactionEvent } from '../../../../timeline/program-events.ts';

/** A packed timeline rounds times to microseconds, so equal times can differ by this much. */
const roundingMs = 0.002;

interface Period {
  readonly start: number;
  end: number;
}

interface Wait extends Period {
  readonly step: StepEvent;
}

export interface Transaction extends Period {
  readonly event: TransactionEvent;
  readonly waits: Wait[];
  /** The steps of its connection just before and just after its beginning. */
  readonly neighbors: StepEvent[];
}

/** The latest of everything on one connection. */
interface Connection {
  transaction?: Transaction;
  step?: StepEvent;
  wait?: Wait;
}

export class Transactions {
  /** In the order of their beginnings. */
  readonly all: Transaction[] = [];
  readonly #connections = new Map<string, Connection>();

  add(event: TimelineEvent): void {
    if (event.kind === 'sql-transaction') this.#begin(event);
    if (event.kind === 'step' && event.connection !== undefined)
      this.#addStep(this.#connection(event.connection), event);
  }

  openAt(t: number): readonly Transaction[] {
    return this.all.filter(({ start, end }) => start <= t && t < end);
  }

  /**
   * Orders the transaction among steps of the same time. A commit precedes the loss of its response, but a
   * rollback follows the fault that has caused it.
   */
  #begin(event: TransactionEvent): void {
    const { t, ms, outcome } = event;
    const connection = this.#connection(event.connection);
    const { step, wait } = connection;
    const start = t - roundingMs;
    const ends = { commit: t + ms - roundingMs, rollback: t + ms + roundingMs, open: Infinity };
    // A statement that waits at once is recorded before the transaction that it has begun.
    const waits = wait !== undefined && wait.start >= start ? [wait] : [];
    const neighbors = step === undefined ? [] : [step];
    connection.transaction = { event, start, end: ends[outcome], waits, neighbors };
    this.all.push(connection.transaction);
  }

  /** The end of a wait is not recorded. It ends with the holder's transaction, or else at the next step. */
  #addStep(connection: Connection, step: StepEvent): void {
    const { transaction, wait } = connection;
    if (transaction !== undefined && transaction.neighbors.length < 2)
      transaction.neighbors.push(step);
    connection.step = step;
    // A fault can hit a connection while its statement goes on waiting.
    if (wait !== undefined && step.role !== 'fault') wait.end = Math.min(wait.end, step.t);
    if (step.waitsFor === undefined) return;
    const heldUntil = this.#connection(step.waitsFor).transaction?.end ?? 0;
    connection.wait = { step, start: step.t, end: heldUntil > step.t ? heldUntil : Infinity };
    if (transaction !== undefined && step.t < transaction.end)
      transaction.waits.push(connection.wait);
  }

  #connection(name: string): Connection {
    const connection = this.#connections.get(name) ?? {};
    this.#connections.set(name, connection);
    return connection;
  }
}
