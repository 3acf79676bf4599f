// The public types of the option `requests`.

export interface ResponseData {
  readonly status: number;
  /** By their names in lowercase. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** A call to an outside host, which the host has performed. */
export interface OutsideCall {
  readonly method: string;
  readonly url: string;
  /** By their names in lowercase. */
  readonly headers: Readonly<Record<string, string>>;
  /** JSON is parsed, and a form is an object. Other text is a string, and binary data is a `Buffer`. */
  readonly body: ReturnType<typeof JSON.parse>;
}

/** Something that the option `requests` has observed, but not compared. */
export interface NotCompared {
  /** Such as `orders.created_at`, `Redis` or `POST auth.test/token`. */
  readonly name: string;
  readonly reason: string;
}

/** An entry of `requests.accept`. */
export interface AcceptedFinding {
  readonly id: string;
  /** The number of runs that it has kept from failing the test. With 0, it was not needed. */
  readonly count: number;
}

/** A warning, which harms no data or cannot be avoided, or a doubt, which makes the verdict unknown. */
export interface RequestWarning {
  /** What `requests.accept` takes. */
  readonly id: string;
  readonly request: string;
  /** The number of runs that have shown it. */
  readonly count: number;
  readonly message: string;
  /** The kinds of faults in one of these runs, and the lines of its trace. */
  readonly faults: readonly string[];
  readonly story: readonly string[];
}

export interface RequestsOptions {
  /** The ids of findings that do not fail the test, such as `'POST /sign-up: lost: activity_logs'`. */
  readonly accept?: readonly string[];
  /** If true, a warning fails the test, unless its id is accepted. Use it in CI. */
  readonly failOnWarnings?: boolean;
  /** Tables, columns and outside hosts that are not compared, such as `'audit'` or `'outbox.attempts'`. */
  readonly ignore?: readonly string[];
  /** Outside hosts and tables that may get further calls or rows, but must lose none. */
  readonly atLeastOnce?: readonly string[];
  /** Requests that are not disturbed, such as `'POST /login'`. An asterisk stands for one segment. */
  readonly except?: readonly string[];
  /** Requests that must have one effect, however often they are sent. */
  readonly idempotent?: readonly string[];
  /** Default: a status below 400, no `errors` in GraphQL, and no redirect to another page than usual. */
  readonly isSuccess?: (response: ResponseData) => boolean;
  /**
   * Returns what is compared of a call to an outside host, null if it has no effect, or undefined for the
   * default. Of the results with one name in `replaces`, the last counts, and `{ deletes: name }` undoes it.
   */
  readonly effectOf?: (call: OutsideCall) => object | string | number | null | undefined;
  /** How long background work may take before a retry, and before the data is compared. Default: 72,000. */
  readonly settleMs?: number;
}

/** What the option `requests` has done with one request, or with several that race. */
export interface RequestResult {
  /** Its name, such as `POST /orders`. */
  readonly request: string;
  /** Why it was not disturbed, or null if it was. */
  readonly skipped: string | null;
  /** The numbers of runs. A request gets no faults if it is refused, or only repeats an earlier one. */
  readonly races: number;
  readonly faults: number;
  /** The runs for which `budgetMs` has left no time. */
  readonly left: number;
  /** The messages of its failures, doubts and warnings. */
  readonly failures: readonly string[];
  readonly doubts: readonly string[];
  readonly warnings: readonly string[];
  /** What else was observed. */
  readonly notes: readonly string[];
}
