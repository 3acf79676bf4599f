// The interface between the rules of the option `requests` and whatever runs the service: a plan goes in, and
// plain observations come out. Replay files contain a `Trial`, so its field names are fixed.

import type { CallFault } from '../../faults/planned-fault.ts';
import type { Wording } from '../report/wording.ts';
import type { Exchange, PathRun } from '../runs/observations.ts';

/** Runs the happy path once, from a fresh database. It may be called again before it has resolved. */
export type Run = (plan: Plan) => Promise<PathRun>;

/** The runs of a `Runner`, and the rules that suit them. */
export interface Runs {
  readonly run: Run;
  /** For a plan without controls, which must not depend on the runs before it. */
  readonly runAlone: Run;
  readonly wording: Wording;
  /** How long a trial watches for the work of a request, as a multiple of `settleMs`. */
  readonly watchFactor: number;
  /** If true, a response with another field in place of a usual one is a failure. */
  readonly comparesFields?: boolean;
  /** If true, the races with a hold come before the one without. */
  readonly prefersHolds?: boolean;
  /** If true, a control that has the effect of an earlier one gets no variants. */
  readonly skipsEqualControls?: boolean;
  /** If true, a control may end before the work of its request, which the search then reports. */
  readonly endsWaitsEarly?: boolean;
}

export interface Plan {
  /** Without one, the path runs undisturbed. */
  readonly experiment?: Experiment;
  /** At most one. */
  readonly faults: readonly CallFault[];
}

export interface TrialPlan extends Plan {
  readonly experiment: Trial;
}

/** A survey disturbs nothing. It records what each request writes, and what the programs write when idle. */
export type Experiment = 'survey' | Trial;

/** Where a trial takes place, and which requests from other times it has. Only `order` sends these. */
export interface Arrangement {
  /** The id of the request at which the path is interrupted, such as `POST 3` for its third POST. */
  readonly at: string;
  /** A request that the path sends before or after that one. The path ends with such a trial. */
  readonly moved?: string;
  /** Later webhooks. The trial waits `settleMs` for them, and leaves out those that have not arrived. */
  readonly webhooks?: readonly string[];
}

/** What a run does with one request of the path, or with several. */
export interface Trial extends Arrangement {
  /**
   * `serial` sends the requests one after the other. `race` sends the others while the plan's fault holds the
   * first, or all at once if there is no fault. `fault` sends one request, and retries it if it fails.
   */
  readonly kind: 'serial' | 'race' | 'fault';
  /** The name of the request, or of several that are joined by ` + `. */
  readonly name: string;
  /** The ids of the requests to send. */
  readonly order: readonly string[];
  /** The time between serial requests, and before a retry. */
  readonly gapMs: number;
  /** In a race, the time between the hold and the other requests, and between these and its end. */
  readonly pauseMs?: number;
  /** How many attempts get the fault. Default: 1. */
  readonly times?: number;
  /** If true, the request is retried even if it seems to have succeeded. */
  readonly isAlwaysRetried?: boolean;
  /** Replaces the option. */
  readonly settleMs?: number;
  /** The runner adds this for `moved`, from an undisturbed run with the same random numbers. */
  readonly recorded?: Exchange | undefined;
  /** Sends the requests later, with other random numbers, sequence values and latencies. */
  readonly variant?: Variant;
  /** Programs that are restarted before the requests and after them. */
  readonly restarts?: readonly string[];
  /** Where the request redirects to without faults, or empty. A redirect to another page is a failure. */
  readonly redirect?: string | undefined;
  /** The fields of its response without faults. With a new one in place of another, it has failed. */
  readonly fields?: readonly string[];
  /** The path goes on only if each of its requests has such a response. Otherwise the run ends here. */
  readonly expected?: ExpectedResponse | 'any' | undefined;
}

export interface Variant {
  readonly number: number;
  readonly delayMs: number;
  /** If true, sequences move by only a few values. */
  readonly hasSmallShift?: boolean;
  /** If true, a GET of an unknown path comes first. It advances counters such as that for request ids. */
  readonly hasProbe?: boolean;
}

export interface ExpectedResponse {
  readonly status: number;
  /** Values of the body, by their paths. */
  readonly leaves: Readonly<Record<string, string>>;
}
