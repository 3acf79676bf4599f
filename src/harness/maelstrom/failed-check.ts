// A check of `dsys test` that has failed although the history may be valid. It is saved with the run, so
// that `dsys explain` can show the requests or the states behind it. Times are relative to the timeline.

/** Identifies a state that a node has published. */
export interface Publication {
  readonly t: number;
  readonly node: string;
}

interface Failure {
  /** One sentence. */
  readonly why: string;
  /** When the violation became certain. */
  readonly atMs: number;
}

export interface BrokenInvariant extends Failure {
  readonly kind: 'invariant';
  readonly invariant: string;
  /** The states that violate the invariant, the earlier one first. */
  readonly states: readonly Publication[];
}

/** A failure in which no write that began after `fromMs` has succeeded. */
export interface Outage extends Failure {
  readonly kind: 'outage';
  readonly fromMs: number;
  /** The node that had the fault, and was not expected to serve; null: no fault was active. */
  readonly excused: string | null;
}

/** A failure in which some nodes have served no read. */
export interface MissingReads extends Failure {
  readonly kind: 'reads';
  readonly nodes: readonly string[];
}

export type FailedCheck = BrokenInvariant | Outage | MissingReads;

/**
 * The findings in a run's summary. The first two fields are set only if they are the reason for the
 * verdict.
 */
export interface CheckFindings {
  readonly failedCheck?: FailedCheck;
  /** Too few requests have succeeded for `--availability`. */
  readonly isUnavailable?: true;
  /** Nodes did not serve requests after the faults had ended. */
  readonly isUnresponsive?: true;
}
