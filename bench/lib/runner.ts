// Runs a benchmark: parses the flags, prints the result as text or JSON, sets the exit code, and
// always cleans up, also after Ctrl-C.

import { parseArgs } from 'node:util';

export interface Flags {
  readonly seconds: number;
  readonly seed: string;
  readonly rounds: number;
  /** Size of the cluster. */
  readonly nodes: number;
  /** How many keys are written first, in programs that do this. */
  readonly keys: number;
  /** What the keys and values look like, in programs that have several kinds. */
  readonly shape: string;
  /** The path of a program to compare with, in programs that do this. */
  readonly peer: string | undefined;
  /** The cases to run, by the beginnings of their names, in programs that have several. */
  readonly only: string | undefined;
  /** How many rounds run side by side, in programs that can do this. */
  readonly jobs: number;
  /** The bin/dsys.js of another build, in programs that can test one. */
  readonly program: string | undefined;
  /** False with --no-goals: only correctness counts, and nothing that depends on speed or luck. */
  readonly hasGoals: boolean;
}

export interface Outcome {
  /** Printed with --json. */
  readonly json: Readonly<Record<string, unknown>>;
  readonly text: string;
  /** Violations that do not depend on the speed of the machine. The exit code is then 1. */
  readonly broken: readonly string[];
  /**
   * Time and size goals that were missed, possibly because the machine is busy. The exit code is
   * then 2.
   */
  readonly missed: readonly string[];
}

/**
 * Registers a function that undoes something. They run in reverse order at the end, whatever
 * happens.
 */
export type Cleanup = (undo: () => Promise<void>) => void;

export interface Program {
  readonly defaults: Pick<Flags, 'seconds' | 'seed' | 'rounds' | 'nodes'>;
  run(flags: Flags, tools: { cleanup: Cleanup; say: (line: string) => void }): Promise<Outcome>;
}

export async function runProgram(program: Program): Promise<void> {
  const { flags, json } = readFlags(program.defaults);
  const undo: (() => Promise<void>)[] = [];
  const say = (line: string): void => void process.stderr.write(`${line}\n`);
  let over = false;
  const cleanUp = async (): Promise<void> => {
    over = true;
    for (let step = undo.pop(); step !== undefined; step = undo.pop())
      await step().catch((error: unknown) => say(`cleanup failed: ${String(error)}`));
  };
  // If the program continues after it was interrupted, anything that it still creates is removed
  // immediately.
  const cleanup: Cleanup = (step) => {
    undo.push(step);
    if (!over) return;
    cleanUp().catch(say);
    throw new Error('interrupted');
  };
  const interrupted = interruption();
  let signal: NodeJS.Signals | null = null;
  try {
    const run = program.run(flags, { cleanup, say });
    const measured = await Promise.race([run, interrupted]);
    const outcome = flags.hasGoals ? measured : { ...measured, missed: [] };
    print(outcome, json);
    process.exitCode = outcome.broken.length > 0 ? 1 : outcome.missed.length > 0 ? 2 : 0;
  } catch (error) {
    say(error instanceof Error ? (error.stack ?? error.message) : String(error));
    process.exitCode = 1;
    if (error instanceof Interruption) signal = error.signal;
  }
  await cleanUp();
  // Otherwise the operations in progress would keep the interrupted process alive.
  if (signal !== null) process.kill(process.pid, signal);
}

export function median(numbers: readonly number[]): number {
  return [...numbers].sort((a, b) => a - b)[numbers.length >> 1] ?? 0;
}

class Interruption extends Error {
  readonly signal: NodeJS.Signals;

  constructor(signal: NodeJS.Signals) {
    super(`interrupted by ${signal}`);
    this.signal = signal;
  }
}

/** With --json the text goes to stderr, so that it can be read while a script processes stdout. */
function print({ json, text, broken, missed }: Outcome, asJson: boolean): void {
  const verdicts = [
    ...broken.map((what) => `BROKEN: ${what}`),
    ...missed.map((what) => `MISSED: ${what}`),
  ];
  (asJson ? process.stderr : process.stdout).write(`${[text, ...verdicts].join('\n')}\n`);
  if (!asJson) return;
  process.stdout.write(`${JSON.stringify({ schema: 1, ...json, broken, missed })}\n`);
}

export function readFlags(
  defaults: Program['defaults'],
  args = process.argv.slice(2),
): { flags: Flags; json: boolean } {
  const { values } = parseArgs({
    args,
    options: {
      seconds: { type: 'string', default: String(defaults.seconds) },
      rounds: { type: 'string', default: String(defaults.rounds) },
      seed: { type: 'string', default: defaults.seed },
      nodes: { type: 'string', default: String(defaults.nodes) },
      keys: { type: 'string', default: '100000' },
      shape: { type: 'string', default: 'plain' },
      peer: { type: 'string' },
      only: { type: 'string' },
      jobs: { type: 'string', default: '1' },
      program: { type: 'string' },
      json: { type: 'boolean', default: false },
      'no-goals': { type: 'boolean', default: false },
    },
  });
  const seconds = Number(values.seconds);
  const rounds = Number(values.rounds);
  const nodes = Number(values.nodes);
  const keys = Number(values.keys);
  const jobs = Number(values.jobs);
  if (![seconds, rounds, nodes, keys, jobs].every((number) => number > 0))
    throw new Error('--seconds, --rounds, --nodes, --keys and --jobs must be greater than 0');
  const { seed, shape, peer, only, program, json } = values;
  const hasGoals = !values['no-goals'];
  return {
    flags: { seconds, rounds, seed, nodes, keys, shape, peer, only, jobs, program, hasGoals },
    json,
  };
}

/**
 * Rejects on the first Ctrl-C or SIGTERM, so that the cleanup runs. A second signal ends the
 * process.
 */
function interruption(): Promise<never> {
  return new Promise((_, reject) => {
    const stop = (signal: NodeJS.Signals): void => reject(new Interruption(signal));
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, stop);
  });
}
