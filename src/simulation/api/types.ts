// The types of `dsys/sim`. They refer to no others than those of the client library and the evidence.

import type { Db } from '../../database/client/api.ts';
import type { Evidence } from '../../verification/checkers/evidence.ts';

export const faultNames = [
  'lose',
  'delay',
  'pause',
  'crash',
  'skew',
  'kill',
  'split',
  'slow',
] as const;

/**
 * Of a program: `lose` a request or its response, `delay` a request beyond its timeout, `pause`, `crash`,
 * `skew` its clock. Of the cluster: `kill` a node, `split` the network, `slow` links.
 */
export type FaultName = (typeof faultNames)[number];

/** What a simulated program can do besides ordinary JavaScript. */
export interface World {
  readonly seed: number;
  /** Of this program. The test itself is `test`. */
  readonly name: string;
  /** 1 at first, and one more after each crash. */
  readonly starts: number;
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
  /** Ends all faults, and no more come. Resolves when the cluster works again. */
  heal(): Promise<void>;
  /** Resolves when these programs have returned. Default: all other programs. */
  finished(...programs: readonly string[]): Promise<void>;
}

export type Program = (world: World) => unknown;

export interface SimulateOptions {
  /** How many runs. Default 100; with `seed`, 1. */
  readonly seeds?: number;
  /** The first seed. Default: the environment variable DSYS_SEED, or 1. */
  readonly seed?: number | string;
  /** Of the cluster. Default 3. */
  readonly nodes?: number;
  /** They run beside the test. After a crash, their function is called again. */
  readonly programs?: Readonly<Record<string, Program>>;
  /** Runs first in each run, without faults. */
  readonly setup?: Program;
  /** Default: all. */
  readonly faults?: readonly FaultName[];
  /** True: an error of dsys that a fault has caused and that nothing catches is a failure, too. */
  readonly strict?: boolean;
  /** A run fails if it takes more simulated time, besides faults and long sleeps. Default 300,000. */
  readonly timeMs?: number;
  /** Directory for the file that repeats a failure. Default: `test.replays` in DSYS_HOME. */
  readonly out?: string;
}

export interface SimulateResult {
  readonly seeds: number;
  /** Runs that prove nothing, because the test has ended with an error of dsys that a fault has caused. */
  readonly undecided: number;
  /** The same whenever the programs have done the same. */
  readonly traceHash: string;
  /** Of all runs together. Operations are the calls of clients and the timers that have fired. */
  readonly evidence: Evidence;
}
