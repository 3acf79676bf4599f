// Records what the clients of a system under test observed, operation by operation. All calls and returns
// are timed on one clock, so a checker knows their order.

import type { Outcome } from '../checkers/history/history.ts';
import type { Json } from '../checkers/history/json.ts';

/** One operation as its client saw it. */
export interface Recorded {
  readonly client: number;
  readonly f: string;
  /** The key, or null if the history has only one object. */
  readonly key: string | null;
  /** The value written, [old, new] of a cas, the steps of a transaction. */
  readonly input: Json;
  /** True for a read at the end, when all nodes should agree. */
  isFinal?: boolean;
  readonly call: number;
  /**
   * The time of the return, or null while pending. For an unknown outcome, the time at which the client
   * gave up.
   */
  return: number | null;
  outcome: Outcome;
  output: Json;
  /** The node that was asked, or that has responded. */
  node?: string;
  /** This field and the next two are described in `Operation` (checkers/history/history.ts). */
  incarnation?: number;
  error?: string;
  hadNoEffect?: true;
}

/** What is known when the client begins. */
export type Invocation = Pick<Recorded, 'client' | 'f' | 'key' | 'input' | 'isFinal'>;

/** Records operations. `More` is the type of any extra fields that are stored with each. */
export class Recorder<More extends object = object> {
  readonly operations: (Recorded & More)[] = [];
  readonly now: () => number;

  constructor(now: () => number) {
    this.now = now;
  }

  /** Records the start of an operation. Pass `call` if it was called earlier than now. */
  begin(asked: Invocation & More, call = this.now()): Recorded & More {
    const recorded = {
      call,
      ...asked,
      return: null,
      outcome: 'unknown' as const,
      output: null,
    };
    this.operations.push(recorded);
    return recorded;
  }

  succeed(recorded: Recorded, output: Json): void {
    recorded.return = this.now();
    recorded.outcome = 'ok';
    recorded.output = output;
  }

  /** Records that the client gave up. The outcome stays unknown. */
  giveUp(recorded: Recorded): void {
    recorded.return = this.now();
  }

  /** Changes a success to an unknown outcome, because its effect may have been undone. */
  doubt(recorded: Recorded): void {
    recorded.outcome = 'unknown';
  }

  /** Removes the operation, as if the client had never called it. */
  forget(recorded: Recorded & More): void {
    this.operations.splice(this.operations.lastIndexOf(recorded), 1);
  }

  /** Records that the operation certainly had no effect. */
  fail(recorded: Recorded): void {
    recorded.return = this.now();
    recorded.outcome = 'fail';
  }
}
