// The types of `dsys/sim`. They refer to no others than those of the client library and the evidence.

import type { Db } from '../../database/client/api.ts';
import type { Evidence } from '../../verification/checkers/evidence.ts';

/**
 * Of a program: `pause`, `crash`, `skew` its clock. Of a message: `lose`, `delay`, `slice` it into pieces.
 * Of a connection: `reset`, `half-open`, `refuse`. Between programs or nodes: `split`, `slow`.
 * Of a node: `kill`. Of a disk: `power-cut`, `disk-full`, `disk-error`.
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
  | 'disk-error';

/** What a simulated program can do besides ordinary JavaScript. */
export interface World {
  readonly seed: number;
  /** Of this program. The test itself is `test`. */
  readonly name: string;
  /** 1 at first, and one more after each crash. */
  readonly starts: number;
  /** A directory on the disk of this program. It is empty at first, and survives crashes. */
  readonly dir: string;
  /** Of the Redis gateway, which runs with the option `redis`. */
  readonly redisUrl: string;
  /** A client of the simulated cluster. `connect` of `dsys` does the same while a simulation runs. */
  connect(): Promise<Db>;
  sleep(ms: number): Promise<void>;
  /**
   * Crashes a program, a node such as `node1`, or the `leader`. It starts again after a while. Default: this
   * program; for the test, the leader.
   */
  crash(target?: string): Promise<void>;
  /** Lets the time of day jump for the cluster and all programs, by `'1h'` or by milliseconds. */
  advance(time: string | number): Promise<void>;
  /** Ends all faults, and no more come. Resolves when the cluster works and servers listen again. */
  heal(): Promise<void>;
  /**
   * Resolves when these programs have returned; a file, when it listens or has exited. Default: all other
   * programs.
   */
  finished(...programs: readonly string[]): Promise<void>;
  /** States that the condition must be true in some run. Otherwise `simulate` rejects. */
  sometimes(label: string, condition: unknown): void;
}

export type Program = (world: World) => unknown;

/** A script, as `node FILE` would run it. Each start gets fresh modules. */
export interface ProgramFile {
  /** A URL, or a path. A relative one is tried in the current directory, then beside the calling file. */
  readonly file: string | { readonly href: string };
  readonly args?: readonly string[];
  /** Added to the environment of the test, and to DSYS_DIR and REDIS_URL. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface SimulateOptions {
  /** How many runs. Default 100; with `seed`, 1. */
  readonly seeds?: number;
  /** The first seed. Default: the environment variable DSYS_SEED, or 1. */
  readonly seed?: number | string;
  /** Of the cluster. Default 3. */
  readonly nodes?: number;
  /** They run beside the test, each on a host with its name. After a crash, they start again. */
  readonly programs?: Readonly<Record<string, Program | ProgramFile>>;
  /** True: the Redis gateway runs on the host `redis`. */
  readonly redis?: boolean;
  /** Runs first in each run, without faults. */
  readonly setup?: Program;
  /** Default: all. */
  readonly faults?: readonly FaultName[];
  /** True: an error that a fault has caused and that nothing catches is a failure, too. */
  readonly strict?: boolean;
  /**
   * A run fails if it takes more simulated time after its last fault, besides long sleeps. Default 300,000.
   */
  readonly timeMs?: number;
  /** Directory for the file that repeats a failure. Default: `test.replays` in DSYS_HOME. */
  readonly out?: string;
  /** Directory that keeps the page, trace and replay file of a failure. Default: DSYS_ARTIFACTS, or none. */
  readonly artifacts?: string;
}

export interface SimulateResult {
  readonly seeds: number;
  /** Runs that prove nothing, because the test has ended with an error that a fault has caused. */
  readonly undecided: number;
  /** How often a program has crashed with an error, or has exited, because of a fault. */
  readonly excusedCrashes: number;
  /** Of the undecided runs and the excused crashes; null if there are none. */
  readonly mostCommonCause: string | null;
  /** The same whenever the programs have done the same. */
  readonly traceHash: string;
  /** Of all runs together. Operations are calls of clients, requests, accesses to files, and timers. */
  readonly evidence: Evidence;
  /** For each label of `sometimes`, the number of decided runs in which its condition was true. */
  readonly sometimes: Readonly<Record<string, number>>;
}
