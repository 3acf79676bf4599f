// What the clients of a system under test were told, operation by operation. Every call and every return
// has its time on one clock, so a checker knows what came before what.

import type { Outcome } from '../checkers/history/history.ts';
import type { Json } from '../checkers/history/json.ts';

/** One operation as its client saw it. */
export interface Recorded {
  readonly client: number;
  readonly f: string;
  /** null if the history has only one object. */
  readonly key: string | null;
  /** The value written, [old, new] of a cas, the steps of a transaction. */
  readonly input: Json;
  /** A read at the end, when all nodes should agree. */
  isFinal?: boolean;
  readonly call: number;
  /** null while it is open. If the outcome is unknown: when the client gave up. */
  return: number | null;
  outcome: Outcome;
  output: Json;
  /** The node that was asked, or that has responded. */
  node?: string;
  /** These three are as in a history. */
  incarnation?: number;
  error?: string;
  hadNoEffect?: true;
}

/** What is known when the client begins. */
export type Invocation = Pick<Recorded, 'client' | 'f' | 'key' | 'input' | 'isFinal'>;

/** `More`: what else is recorded of each operation. */
export class Recorder<More extends object = object> {
  readonly operations: (Recorded & More)[] = [];
  readonly now: () => number;

  constructor(now: () => number) {
    this.now = now;
  }

  /** `call`: the time of the call, if it was before. */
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

  /** The outcome stays unknown. */
  giveUp(recorded: Recorded): void {
    recorded.return = this.now();
  }

  /** It has succeeded, but its effect may have been undone. */
  doubt(recorded: Recorded): void {
    recorded.outcome = 'unknown';
  }

  /** As if the client had never asked. */
  forget(recorded: Recorded & More): void {
    this.operations.splice(this.operations.lastIndexOf(recorded), 1);
  }

  /** The operation certainly had no effect. */
  fail(recorded: Recorded): void {
    recorded.return = this.now();
    recorded.outcome = 'fail';
  }
}
