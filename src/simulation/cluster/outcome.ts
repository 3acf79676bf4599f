// The outcome of a run, and the error by which a check ends it.

import type { Operation } from '../../verification/checkers/history/history.ts';

/** Everything that is checked. A failure names one of these. */
export const invariantNames = [
  'election-safety',
  'leader-append-only',
  'log-matching',
  'leader-completeness',
  'check-quorum',
  'undisturbed-leader',
  'elected-by-voters',
  'configuration-change',
  'learner-before-voter',
  'early-release',
  'placement',
  'commit-in-own-term',
  'state-machine-safety',
  'commit-monotonic',
  'term-monotonic',
  'one-vote-per-term',
  'durability',
  'durable-before-sent',
  'vote-request',
  'granted-vote',
  'leader-message',
  'acknowledgement',
  'pbft-message',
  'skipped-step',
  'stale-read',
  'confirmed-reads',
  'exactly-once',
  'merged-once',
  'proposed-once',
  'conflict-log',
  'siblings',
  'tombstone-purge',
  'foreign-frame',
  'known-members',
  'start-refused',
  'request-limit',
  'frame-size',
  'linearizability',
  'counter',
  'acknowledged-at-all',
  'acknowledged-replicas',
  'read-your-writes',
  'all-then-one',
  'failed-without-effect',
  'transaction-outcome',
  'transaction-locks',
  'range-delete',
  'fencing',
  'leases',
  'watch',
  'snapshot',
  'expiry',
  'log-time',
  'serializability',
  'convergence',
  'expectation',
  'progress',
  'lasting-progress',
  'assertion',
] as const;
export type InvariantName = (typeof invariantNames)[number];

/** The group or the key that a failure is about. Empty: the whole cluster. */
export interface FailureScope {
  readonly group?: number | null | undefined;
  readonly key?: string | undefined;
}

/** Thrown by a check. Ends the run. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly invariant: InvariantName;
  readonly scope: FailureScope;

  /** `facts`: what was expected and what was found. */
  constructor(invariant: InvariantName, facts: string, scope: FailureScope = {}) {
    super(facts);
    this.invariant = invariant;
    this.scope = scope;
  }
}

export interface Failure {
  /** `liveness`: something did not complete. `crash`: an assertion failed, or another error. */
  readonly kind: 'correctness' | 'liveness' | 'crash';
  readonly invariant: InvariantName;
  readonly message: string;
  readonly tick: number;
}

/** How often each event happened. */
export type Coverage = Readonly<Record<string, number>>;

export interface Outcome {
  readonly seed: string;
  /** Including the recovery phase. */
  readonly ticks: number;
  readonly failure: Failure | null;
  readonly failureScope: FailureScope;
  readonly coverage: Coverage;
  /** 16 hexadecimal digits over the whole trace. */
  readonly traceHash: string;
  readonly history: readonly Operation[];
}
