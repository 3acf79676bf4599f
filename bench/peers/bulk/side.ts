// What the bulk benchmark asks of a store. Each method uses the quickest way that the store offers to users.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import type { Db } from '../../../src/database/client/api.ts';
import type { Data, Pair, Tally } from './data.ts';

/** Reads a result after its time was taken. */
export type Result = () => Tally | Promise<Tally>;

export interface Side {
  readonly name: string;
  /** For the single puts and the watchers. */
  connect(): Promise<Db>;
  /** Writes atomically. */
  put(pairs: readonly Pair[]): Promise<unknown>;
  get(key: string): Promise<Uint8Array | null | undefined>;
  /** `csv` is a file with the same data. */
  load(data: Data, csv: string): Promise<void>;
  scan(prefix: string): Promise<Tally>;
  /** The highest keys, from the last one down. */
  scanLast(prefix: string, limit: number): Promise<string[]>;
  count(prefix: string): Promise<number>;
  scanByCommand(prefix: string, file: string): Promise<Result>;
  scanOverHttp(prefix: string): Promise<Result>;
  exportJson(prefix: string, file: string): Promise<Result>;
  save(file: string): Promise<void>;
  /** Replaces the cluster with one that is made from the file, and waits until that serves. */
  restore(file: string): Promise<void>;
  deletePrefix(prefix: string): Promise<void>;
  reset(): Promise<void>;
  stop(): Promise<void>;
}

/** Runs a program with its output in a file, as a shell would. Rejects unless it succeeds. */
export async function runInto(
  file: string,
  [program = '', ...words]: readonly string[],
  variables: NodeJS.ProcessEnv,
): Promise<void> {
  const output = openSync(file, 'w');
  const env = { ...process.env, ...variables };
  const child = spawn(program, words, { env, stdio: ['ignore', output, 'pipe'] });
  closeSync(output);
  const [errors, [code]] = await Promise.all([child.stderr?.toArray(), once(child, 'close')]);
  if (code !== 0) throw new Error(`${program} ${words.join(' ')}: ${errors?.join('')}`);
}
