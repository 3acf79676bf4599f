// What the clients saw, in order. Every call and every return has a rank of its own, so no two
// events of a run happen at the same time, although several may happen in one tick.

import type { Consistency } from '../../../core/model/operation.ts';
import type { ScanOptions } from '../../../database/client/api.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';
import type { Json } from '../../../verification/checkers/history/json.ts';
import {
  type Recorded as Call,
  type Invocation,
  Recorder,
} from '../../../verification/workloads/recorder.ts';
import type { Violation } from '../outcome.ts';

/** What the simulator knows about an operation beyond what goes into the history. */
interface Facts {
  /** Id in the plan. One planned operation may be recorded as several. */
  readonly planned: number;
  readonly key: string;
  readonly consistency: Consistency;
  /** The concurrent values that a write replaces, as its client says. Absent: all. */
  readonly replaces?: readonly string[];
  readonly tick: number;
  /** All concurrent values that were read. */
  values?: readonly string[];
  /** The error code of a failure; null: it succeeded, or its condition was not met. */
  failure: string | null;
  /** The session of a failed write, as `clientId/seq`; null if it was never sent. */
  session: string | null;
}

export type Recorded = Call & Facts;

/** How the transactions of a class are checked (src/verification/checkers). */
export type TransactionModel = 'list-append' | 'rw-register' | 'bank' | 'long-fork';

interface RecordedTransaction {
  readonly model: TransactionModel;
  readonly client: number;
  readonly f: string;
  readonly input: Json;
  readonly output: Json;
  readonly call: number;
  /** False if it is unknown whether the transaction committed. */
  readonly isKnown: boolean;
}

export interface RecordedChange {
  readonly key: string;
  readonly index: number;
  readonly text: string | null;
  readonly txn?: string | undefined;
}

/** What a watch has delivered between two cursors, with the watches that have continued it. */
export interface RecordedWatch {
  readonly prefix: string;
  readonly from: string;
  to: string;
  readonly changes: RecordedChange[];
  /** True if the cluster must keep the order across partitions. */
  readonly isOrdered: boolean;
}

/** A scan that has ended with a cursor. */
export interface RecordedScan {
  readonly options: ScanOptions;
  readonly cursor: string;
  readonly entries: readonly RecordedChange[];
}

/** The period during which a client relied on a lease. `until` is in ticks, and null while it lasts. */
interface Hold {
  readonly lease: number;
  until: number | null;
}

const neverSent = { failure: null, session: null };

export class ClientRecorder extends Recorder<Facts> {
  readonly watches: RecordedWatch[] = [];
  readonly scans: RecordedScan[] = [];
  readonly holds: Hold[] = [];
  /** What clients have found wrong with their results. */
  readonly flaws: Violation[] = [];
  readonly #transactions = new Map<TransactionModel, Operation[]>();
  #rank = 0;

  constructor() {
    super(() => this.nextRank());
  }

  /** The recorded transactions, grouped by the model that checks them. */
  get transactions(): ReadonlyMap<TransactionModel, readonly Operation[]> {
    return this.#transactions;
  }

  /** Records a transaction that has just returned. */
  addTransaction({ model, isKnown, ...asked }: RecordedTransaction): void {
    const operations = this.#transactions.get(model) ?? [];
    this.#transactions.set(model, operations);
    const end = isKnown ? this.nextRank() : null;
    operations.push({
      id: operations.length,
      ...asked,
      // A client runs several transactions concurrently, so each is recorded as a client of its own.
      client: `client${asked.client}.${operations.length}`,
      key: null,
      output: isKnown ? asked.output : null,
      outcome: isKnown ? 'ok' : 'unknown',
      return: end,
      line: operations.length + 1,
      times: [asked.call, end],
    });
  }

  /** Records that a client holds a lock from now until `end` is called or `lost` is aborted. */
  beginHold(lease: number, lost: AbortSignal, now: () => number): { end(): void } {
    const hold: Hold = { lease, until: null };
    this.holds.push(hold);
    const end = () => {
      hold.until ??= now();
    };
    lost.addEventListener('abort', end, { once: true });
    return { end };
  }

  /** Returns the rank of the next event. */
  nextRank(): number {
    this.#rank += 1;
    return this.#rank;
  }

  override begin(
    asked: Invocation & Omit<Facts, keyof typeof neverSent>,
    call = this.nextRank(),
  ): Recorded {
    return super.begin(Object.assign({}, neverSent, asked), call);
  }

  override fail(recorded: Recorded, reason: Pick<Facts, keyof typeof neverSent> = neverSent): void {
    super.fail(recorded);
    Object.assign(recorded, reason);
  }

  /** The history for src/verification/checkers, in order of the calls. */
  history(): readonly Operation[] {
    const sorted = this.operations.filter(isRelevant).sort((a, b) => a.call - b.call);
    return sorted.map((recorded, at) => asOperation(recorded, at));
  }
}

/**
 * Can the operation show that a history is not linearizable? Failed operations cannot, except a cas
 * whose comparison failed; neither can reads at `one`, which may return old values.
 */
function isRelevant({ f, consistency, outcome, failure }: Recorded): boolean {
  if (outcome === 'fail') return f === 'cas' && failure === null;
  return f !== 'read' || (consistency !== 'one' && outcome === 'ok');
}

/**
 * Converts a recorded call to an operation of the history. A write at `one` gets an unknown outcome even if
 * it was acknowledged, because it takes effect only later, when it is merged.
 */
function asOperation(recorded: Recorded, at: number): Operation {
  const { client, f, key, consistency, input, output, call, outcome } = recorded;
  const isOpen = outcome === 'unknown' || consistency === 'one';
  const end = isOpen ? null : recorded.return;
  return {
    id: at,
    client: `client${client}`,
    f,
    key,
    input,
    output: isOpen ? null : output,
    outcome: isOpen ? 'unknown' : outcome,
    call,
    return: end,
    line: at + 1,
    times: [call, end],
  };
}
