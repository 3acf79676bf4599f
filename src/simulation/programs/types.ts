// The public types of `dsys/sim`. They depend only on other public types.

import type { ConnectOptions, Db } from '../../database/client/api.ts';
import type { Evidence } from '../../verification/checkers/evidence.ts';
import type {
  AcceptedFinding,
  NotCompared,
  RequestResult,
  RequestsOptions,
  RequestWarning,
} from '../../verification/requests/types.ts';

/**
 * A kind of fault. Programs: `pause`, `crash`, and clock `skew`. Messages: `lose`, `delay`, and `slice`
 * into pieces. Connections: `reset`, `half-open`, `refuse`. Links between programs or nodes: `split`,
 * `slow`. Nodes: `kill`. Disks: `power-cut`, `disk-full`, `disk-error`. Backends of PostgreSQL: `terminate`,
 * `slow-commit`. Outside hosts: `http-error`. Only if `faults` names them: `deploy`, and `failover` of Redis.
 */
export type FaultName =
  | 'lose'
  | 'delay'
  | 'pause'
  | 'crash'
  | 'skew'
  | 'kill'
  | 'split'
  | 'slow'
  | 'reset'
  | 'refuse'
  | 'half-open'
  | 'slice'
  | 'power-cut'
  | 'disk-full'
  | 'disk-error'
  | 'terminate'
  | 'slow-commit'
  | 'failover'
  | 'http-error'
  | 'deploy';

/** What a simulated program can do besides ordinary JavaScript. */
export interface World {
  readonly seed: number;
  /** The name of this program. The test itself is called `test`. */
  readonly name: string;
  /** How often this program has been started: 1 at first, and one more after each crash. */
  readonly starts: number;
  /** A directory on the disk of this program. It is empty at first, and survives crashes. */
  readonly dir: string;
  /** The URL of the Redis gateway, which runs if the option `redis` is set. */
  readonly redisUrl: string;
  /** The URL of PostgreSQL, which runs if the option `postgres` is set. */
  readonly postgresUrl: string;
  /** A client of the simulated cluster. `connect` of `dsys` does the same while a simulation runs. */
  connect(options?: Pick<ConnectOptions, 'consistency'>): Promise<Db>;
  sleep(ms: number): Promise<void>;
  /**
   * Crashes a program, a node such as `node1`, or the `leader`. It starts again after a while. Default: this
   * program; for the test, the leader.
   */
  crash(target?: string): Promise<void>;
  /**
   * Sends SIGTERM to a program that is a file, kills it if it has not exited after 30 seconds, and starts it
   * again. Instances follow one after the other. Resolves when the last one listens again.
   */
  restart(program: string): Promise<void>;
  /**
   * Moves the clock of the cluster and all programs forward, by a duration such as `'1h'` or by
   * milliseconds.
   */
  advance(time: string | number): Promise<void>;
  /**
   * Ends all faults and injects no further ones. Resolves when the cluster works and servers listen again.
   */
  heal(): Promise<void>;
  /** Ends all faults, waits until the servers listen, and runs `work`. Then faults resume. */
  withoutFaults<Result>(work: () => Result): Promise<Awaited<Result>>;
  /**
   * Resolves when the named programs have returned or, for files, listen or have exited. Default: all other
   * programs.
   */
  finished(...programs: readonly string[]): Promise<void>;
  /**
   * Checks the condition again and again, and resolves when it returns a true value. An error counts as
   * false. The run fails if that has not happened `timeMs` after the last fault.
   */
  eventually(label: string, condition: () => unknown): Promise<void>;
  /** States that the condition must be true in some run. Otherwise `simulate` rejects. */
  sometimes(label: string, condition: unknown): void;
}

export type Program = (world: World) => unknown;

/** A script, as `node FILE` would run it. Each start gets fresh modules. */
export interface ProgramFile {
  /** A URL, or a path. A relative one is tried in the current directory, then beside the calling file. */
  readonly file: string | { readonly href: string };
  readonly args?: readonly string[];
  /** Added to the environment of the test, and to DSYS_DIR, REDIS_URL, DATABASE_URL and PGHOST etc. */
  readonly env?: Readonly<Record<string, string>>;
  /** The number of copies behind the program's name. They are called `api-1`, `api-2` and so on. */
  readonly instances?: number;
}

/** The classes of `fetch`, named so that the declarations also compile without the types of Node.js. */
type Request = typeof globalThis extends { Request: { prototype: infer Type } } ? Type : unknown;
type Response = typeof globalThis extends { Response: { prototype: infer Type } } ? Type : unknown;

/** It is an error to return no `Response`. The type allows it, because `getResponse` of msw has this type. */
export type HostHandler = (request: Request) => Response | Promise<Response | undefined>;

export interface PostgresOptions {
  /**
   * Prepares the database: an SQL file, or a function that gets a URL. It runs once, outside the simulation,
   * and each run begins with a copy of the result.
   */
  readonly setup?: ProgramFile['file'] | ((url: string) => unknown);
}

export interface SimulateOptions {
  /**
   * Treats the test as a happy path: each run disturbs one of its HTTP requests, and must leave the same data
   * in PostgreSQL as a run without faults.
   */
  readonly requests?: boolean | RequestsOptions;
  /** The number of seeds. Default: 100, or 1 if `seed` is given. */
  readonly seeds?: number;
  /** The first seed. Default: the environment variable DSYS_SEED, or 1. */
  readonly seed?: number | string;
  /** Starts no further seed after this much real time. Without `seeds`, it alone ends the search. */
  readonly budgetMs?: number;
  /** If true, the search goes on after a failure, and reports one shrunk example of each kind. */
  readonly keepGoing?: boolean;
  /**
   * The number of processes that share the runs, or `auto` for one on each core. Default: the environment
   * variable DSYS_WORKERS, or 1, which runs them in this process.
   */
  readonly workers?: number | 'auto';
  /** The number of nodes in the cluster. Default: 3. */
  readonly nodes?: number;
  /**
   * Programs that run alongside the test, each on a host of the same name. They are restarted after a
   * crash.
   */
  readonly programs?: Readonly<Record<string, Program | ProgramFile>>;
  /**
   * Two or more programs that share one disk, and with it their `dir`, clock and power supply. `test` can be
   * one of them.
   */
  readonly sharedDisk?: readonly string[];
  /** Outside HTTP services, by their host names. Each listens on ports 80 and 443, and never crashes. */
  readonly hosts?: Readonly<Record<string, HostHandler>>;
  /** Programs that get no crash, pause, clock skew or disk fault. Their connections still get faults. */
  readonly reliable?: readonly string[];
  /** If true, the Redis gateway runs on the host `redis`. */
  readonly redis?: boolean;
  /** If set, the installed PostgreSQL runs on the host `postgres`. With true, its database is empty. */
  readonly postgres?: boolean | PostgresOptions;
  /** Packages whose native addons may run because they only compute, besides those that dsys knows. */
  readonly addons?: readonly string[];
  /** Runs first in each run, without faults. */
  readonly setup?: Program;
  /** The kinds of faults to inject. Default: all except `failover` and `deploy`. */
  readonly faults?: readonly FaultName[];
  /** The kinds of faults to leave out. */
  readonly exceptFaults?: readonly FaultName[];
  /** If true, an uncaught error fails the test even if a fault caused it. */
  readonly strict?: boolean;
  /**
   * Uncaught errors to excuse after a fault: a code, a part of the message, or a pattern for either.
   * An exit without an error has the message `exit code N`. Default: dsys guesses.
   */
  readonly expectedErrors?: readonly (string | RegExp)[];
  /**
   * How much simulated time a run may take after its last fault, not counting long sleeps. Default:
   * 300,000.
   */
  readonly timeMs?: number;
  /**
   * When all clocks begin in each run, such as `'2027-01-31'` or `'2027-01-31T23:59Z'`. Use a fixed date, or
   * a replay may differ. Default: 14 November 2023.
   */
  readonly startDate?: string | Date;
  /** Directory for the file that repeats a failure. Default: `test.replays` in DSYS_HOME. */
  readonly out?: string;
  /** Directory that keeps the page, trace and replay file of a failure. Default: DSYS_ARTIFACTS, or none. */
  readonly artifacts?: string;
}

/** A kind of failure. The error of `simulate` lists them in `details.failures`. */
export interface SimulateFailure {
  /** The first seed that has failed in this way, and how many have. */
  readonly seed: number;
  readonly count: number;
  readonly message: string;
  /** The kinds of faults in the shrunk example. */
  readonly faults: readonly FaultName[];
  /** The lines of its counterexample. */
  readonly story: readonly string[];
  /** The path of its replay file. */
  readonly replay: string;
  /** With the option `requests`: the name of the request. `count` is then a number of runs. */
  readonly request?: string;
  /** With the option `requests`: what `requests.accept` takes. It is the same for all seeds. */
  readonly id?: string;
}

export interface Coverage {
  /** The injection points that the seeds have reached, by names such as `api: COMMIT to postgres:5432`. */
  readonly points: Readonly<Record<string, CoveredPoint>>;
  /** True if the last tenth of the seeds has still reached a new point. */
  readonly isStillGrowing: boolean;
  /** The pairs of an injection point and an allowed fault in the run without faults. */
  readonly pairs: number;
  /** How many of them a run with a verdict has tried. */
  readonly triedPairs: number;
  /** How many seeds it takes to give each pair its turns. */
  readonly seedsNeeded: number;
}

export interface CoveredPoint {
  /** The number of runs that have reached it. */
  readonly runs: number;
  /** The kinds of faults that can happen there, whether or not the options allow them. */
  readonly possibleFaults: readonly FaultName[];
  /** How often each kind has been injected there. */
  readonly faults: Readonly<Partial<Record<FaultName, number>>>;
}

/** A kind of error that was excused because of a fault. */
export interface ExcusedError {
  readonly program: string;
  readonly message: string;
  readonly location: string | null;
  readonly count: number;
  readonly faults: readonly FaultName[];
  /** The path of a replay file that fails at this error, or null if it could not be written. */
  readonly replay: string | null;
}

export interface SimulateResult {
  readonly seeds: number;
  /** How often the test was executed. That includes extensions, repetitions and the run without faults. */
  readonly runs: number;
  /** Seeds whose run proves nothing, because the test has ended with an error that a fault has caused. */
  readonly undecided: number;
  /** How often a program has crashed with an error, or has exited, because of a fault. */
  readonly excusedCrashes: number;
  /** The most common cause of the undecided runs and excused crashes, or null if there are none. */
  readonly mostCommonCause: string | null;
  /** Up to 20 kinds, the most common first. */
  readonly excused: readonly ExcusedError[];
  /** A hash of all steps. It is the same whenever the programs behave the same. */
  readonly traceHash: string;
  /**
   * The evidence of all runs together. Client calls, requests, file accesses and timers count as
   * operations.
   */
  readonly evidence: Evidence;
  readonly coverage: Coverage;
  /**
   * For each label of `sometimes`, the number of seeds with a decided run in which its condition was true.
   */
  readonly sometimes: Readonly<Record<string, number>>;
  /** Only with the option `requests`, in the order of the path. */
  readonly requests?: readonly RequestResult[];
  /** Only with the option `requests`: those that are not accepted. */
  readonly warnings?: readonly RequestWarning[];
  /** Only with the option `requests`. Everything else that it has observed is as without faults. */
  readonly notCompared?: readonly NotCompared[];
  /** Only with the option `requests`: one for each entry of `accept`. */
  readonly accepted?: readonly AcceptedFinding[];
}
