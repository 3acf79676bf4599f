// What a run of the option `requests` has observed. It is plain data, because workers send it.

import type { Write } from '../../effects/changes.ts';
import type { Exclusion } from '../report/exclusions.ts';

export interface PathRun extends PathObservations {
  /** Why the path or a program has failed, or null if the run has passed. */
  readonly failure: string | null;
  /** Something that keeps a program from using its database, such as a missing table. */
  readonly problem: string | null;
  /** True if a fault, or the survey, has crashed a program. */
  readonly hasRestarted: boolean;
  /** The programs that have crashed by themselves after a fault. */
  readonly crashes: readonly string[];
}

export interface PathObservations {
  readonly requests: readonly PathRequest[];
  /** Null unless the run has reached its trial. */
  readonly trial: TrialObservations | null;
  /** Null unless the run is a survey that has reached its end. */
  readonly idle: IdleObservations | null;
  /** The request that a trial is to move, if its plan has no recording yet. */
  readonly recorded?: Exchange | undefined;
}

/** The bytes of a request and of its response, as Latin-1. */
export interface Exchange {
  readonly request: string;
  readonly response: string;
}

export interface PathRequest {
  /** Empty for a request that must not be disturbed. */
  readonly id: string;
  readonly method: string;
  /** The method, the path, and for GraphQL the first field. */
  readonly line: string;
  /** The same, with an asterisk for each id. */
  readonly name: string;
  readonly host: string;
  /** Equal for requests with the same URL, body and headers, apart from those that only trace a request. */
  readonly hash: string;
  readonly hasIdempotencyKey: boolean;
  /** True if an outside host sends it. */
  readonly isWebhook: boolean;
  /** Requests that the path sends at once have the same number. */
  batch: number;
  /** Null if the request is that of the trial, or if the path has not waited for it. */
  outcome: Outcome | null;
  /** In a survey: what its batch has written. Except for a GET, only the first write of each kind. */
  writes: readonly TimedWrite[];
  /** The words that it has from earlier responses, and the ids of their requests. See word-origins.ts. */
  borrowed?: readonly (readonly [word: string, id: string])[];
  /** In a survey: the words in the SQL of its batch, which show the tables that it reads. */
  words: readonly string[];
  /** In a survey: what else its batch has done. */
  exclusions: readonly Exclusion[];
}

export interface Outcome {
  readonly status: number | 'broken' | 'timeout';
  readonly isSuccess: boolean;
  /** The beginning of the body, or the target of a redirect. */
  readonly excerpt: string;
  /** The page that it redirects to, without ids and the values of its query. Empty if there is none. */
  readonly redirect: string;
}

export interface Attempt extends Outcome {
  readonly leaves: Readonly<Record<string, string>>;
  /** The form of the response; see `listFields`. */
  readonly fields?: readonly string[];
  /** Its request, with enough of its body or headers to tell it from the others of the trial. */
  readonly label: string;
  /** These are times of steps. The request is written when its connection is open. */
  readonly sentMs: number;
  readonly writtenMs: number;
  readonly endedMs: number;
}

export interface TrialObservations {
  /** The line of the test that sends the request, in an explained run. */
  readonly location: string | null;
  readonly beganMs: number;
  /** The time of day at `beganMs`, as the service sees it. */
  readonly beganWallMs: number;
  readonly attempts: Attempt[];
  /** Null if the run has ended earlier. Their times count from `beganMs`. */
  writes: readonly TimedWrite[] | null;
  /** Only for a serial trial. In a variant, only those before its requests. */
  calls: readonly Call[];
  /** What has been observed, but is not in `writes`, such as a command to Redis. */
  exclusions: readonly Exclusion[];
  hasEmptyCommit: DatabaseEffects['hasEmptyCommit'];
  reusedKey: OutsideObservations['reusedKey'];
  /** The names of all tables at the end. */
  tables: readonly string[];
  /** A connection that a request has left in a transaction. */
  openTransaction: string | null;
  readonly crashed: string[];
  /** True if the path has been given a response. */
  hasResumed: boolean;
  /** True if the run has not come to the place of its fault. */
  readonly hasMissedFault?: boolean;
  /** True if real processes have become quiet before their work has ended, as when a worker stops polling. */
  readonly hasStalled?: boolean;
  /** What the request has done in the survey, but not after this undo. */
  readonly cached?: Cached;
  readonly limitations?: readonly Limitation[];
  /** Only on real processes with Redis. */
  readonly jobs?: Jobs | undefined;
}

export interface Jobs {
  /** How many Redis has given to waiting workers. */
  readonly count: number;
  /** The lists and sorted sets that have grown, although they do not in any control. */
  readonly waitingIn: readonly string[];
}

export const limitationKinds = [
  'no-race',
  'allowed-server',
  'refused-server',
  'bypass',
  'row-security',
  'unreadable-server',
  'no-worker',
  'unread-list',
  'empty-job',
  'refused-call',
  'waiting-job',
] as const;

/** Something that keeps a request from being tested properly. */
export interface Limitation {
  readonly kind: (typeof limitationKinds)[number];
  /** An address or a table. It becomes part of an id, so it must be the same in every search. */
  readonly detail?: string;
}

export interface Cached {
  /** One of the tables to which it no longer writes. */
  readonly table: string | undefined;
  /** The names of the queries that it no longer sends, such as `SELECT prices`. */
  readonly reads: readonly string[];
}

export interface DatabaseEffects {
  readonly writes: readonly TimedWrite[];
  readonly exclusions: readonly Exclusion[];
  /** True if a program has committed something that is not in `writes`, such as a NOTIFY. */
  readonly hasEmptyCommit: boolean;
}

export interface OutsideObservations {
  readonly writes: readonly TimedWrite[];
  readonly exclusions: readonly Exclusion[];
  /** Describes two different calls with one `Idempotency-Key`, if a host has performed both. */
  readonly reusedKey: string | null;
}

export interface TimedWrite extends Write {
  /** The time of its commit. */
  readonly atMs: number;
}

export interface IdleObservations {
  readonly writes: readonly TimedWrite[];
  /** The shapes of the calls. */
  readonly shapes: readonly string[];
  readonly catalog: readonly CatalogTable[];
  /** A statement that names one of these, such as a view, may use any table. */
  readonly namesOfCode: readonly string[];
  readonly mailServers: readonly string[];
  /** The paths and columns of the outside hosts, as `requests.ignore` names them. */
  readonly outsidePlaces: readonly string[];
}

export interface CatalogTable {
  readonly table: string;
  readonly columns: readonly string[];
}

/** A visit of an injection point, counted from the beginning of the trial. */
export interface Place {
  readonly point: string;
  readonly occurrence: number;
  /** On real processes, only statements of this shape count, because background work moves the others. */
  readonly shape?: string;
}

/** A statement or another message that a program has sent to a server. */
export interface Call {
  /** While the first request waits for its response, in the `settleMs` after that, or later. */
  readonly phase: 'request' | 'settling' | 'idle';
  readonly name: string;
  /** Its text without values, and whether it has found anything. */
  shape: string;
  readonly connection: string;
  /** True if it has written, or might in another run, like an UPDATE that has found no row. */
  isWrite: boolean;
  /** True if the server has said that it has written. Real servers are asked only if the text is unclear. */
  hasWritten?: boolean;
  readonly request: Place;
  /** The faults that are possible there. */
  readonly kinds: readonly string[];
  /** Its response, if that confirms a lasting effect. */
  confirmation: Place | null;
}
