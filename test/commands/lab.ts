// An environment for process tests: the real command line with its own DSYS_HOME and ports. close()
// removes all processes and files.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { releasePorts } from '../../src/cluster/ports/reservations.ts';
import { send } from '../../src/cluster/processes/processes.ts';
import { waitUntil } from '../../src/cluster/wait-until.ts';

/** Ends a command that hangs. On a busy machine commands can take minutes. */
const hangsMs = 240_000;

const entry = new URL('../../bin/dsys.js', import.meta.url).pathname;

export async function eventually(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  const ask = async () => (await isTrue()) || null;
  if ((await waitUntil({ ask, everyMs: 50, timeoutMs: hangsMs })) === null)
    throw new Error(`never true: ${isTrue}`);
}

export interface Ran {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly ms: number;
}

export class Lab {
  readonly home: string;
  readonly #basePort: number;
  readonly #entry: string;

  private constructor(options: { home: string; basePort: number; entry: string }) {
    this.home = options.home;
    this.#basePort = options.basePort;
    this.#entry = options.entry;
  }

  static async open(): Promise<Lab> {
    const home = mkdtempSync(join(tmpdir(), 'dsys-lab-'));
    return new Lab({ home, basePort: await randomBlock(undefined, { owner: home }), entry });
  }

  /** The same environment with the command line of another build. */
  of(otherEntry: string): Lab {
    return new Lab({ home: this.home, basePort: this.#basePort, entry: otherEntry });
  }

  get basePort(): number {
    return this.#basePort;
  }

  /** Runs `dsys …` and waits for its end. */
  async run(args: readonly string[], input = '', timeout = hangsMs): Promise<Ran> {
    const startedAt = performance.now();
    const run = await execa(process.execPath, [this.#entry, ...args], {
      reject: false,
      input,
      stripFinalNewline: false,
      env: this.#env(),
      timeout,
    });
    const ms = performance.now() - startedAt;
    return { code: run.exitCode ?? -1, stdout: run.stdout, stderr: run.stderr, ms };
  }

  /** Runs a command that must succeed. Otherwise the test fails with its output. */
  async succeed(args: readonly string[]): Promise<Ran> {
    const run = await this.run(args);
    if (run.code === 0) return run;
    throw new Error(`dsys ${args.join(' ')} exited with ${run.code}:\n${run.stdout}${run.stderr}`);
  }

  /** Runs a line of bash in which `dsys` is the tested build. */
  async shell(line: string): Promise<{ code: number; stdout: string; stderr: string }> {
    const script = `dsys() { "${process.execPath}" "${this.#entry}" "$@"; }\n${line}`;
    const options = { reject: false, stripFinalNewline: false, timeout: hangsMs } as const;
    // A first shell whose input is a socket would read ~/.bashrc, which can change the PATH.
    const run = await execa('bash', ['--norc', '-c', script], { ...options, env: this.#env() });
    return { code: run.exitCode ?? -1, stdout: run.stdout, stderr: run.stderr };
  }

  /** Runs `dsys … --json` and returns the JSON value. */
  async json(args: readonly string[]): Promise<{ code: number; json: Json }> {
    const run = await this.run([...args, '--json']);
    return { code: run.code, json: new Json(JSON.parse(run.stdout)) };
  }

  /** Like `json`, with another DSYS_HOME. */
  async jsonIn(home: string, args: readonly string[]): Promise<{ code: number; json: Json }> {
    const env = { ...this.#env(), DSYS_HOME: home };
    const options = { reject: false, env, timeout: hangsMs, forceKillAfterDelay: 500 } as const;
    const run = await execa(process.execPath, [this.#entry, ...args, '--json'], options);
    return { code: run.exitCode ?? -1, json: new Json(JSON.parse(run.stdout)) };
  }

  /** Starts `dsys …` without waiting for its end. */
  start(args: readonly string[]) {
    return execa(process.execPath, [this.#entry, ...args], { reject: false, env: this.#env() });
  }

  /**
   * Starts `dsys …` on a terminal of its own, whose keyboard is `stdin`. It is the only child of the
   * process.
   */
  startOnTerminal(args: readonly string[]) {
    const words = [process.execPath, this.#entry, ...args].map((word) => `'${word}'`);
    const command = `exec ${words.join(' ')}`;
    const options = { reject: false, env: this.#env(), timeout: hangsMs } as const;
    return execa('script', ['--quiet', '--return', '--command', command, '/dev/null'], options);
  }

  /** Runs `dsys up` with the ports of this environment. */
  up(...args: string[]): Promise<Ran> {
    const patient = args.includes('--timeout') ? [] : ['--timeout', '200s'];
    return this.run(['up', '--base-port', String(this.#basePort), ...patient, ...args]);
  }

  /** The pids of all node processes of this environment. */
  pids(): number[] {
    return pidsWith('cmdline', this.home);
  }

  /** The command lines of these processes. */
  commands(): string[] {
    return this.pids().map((pid) => wordsOf(pid, 'cmdline'));
  }

  async close(): Promise<void> {
    // A user's server has the home only in its environment.
    for (const pid of [...this.pids(), ...pidsWith('environ', `DSYS_HOME=${this.home} `)])
      send(pid, 'SIGKILL');
    rmSync(this.home, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
    releasePorts(this.home);
  }

  #env(): Record<string, string | undefined> {
    return { DSYS_HOME: this.home, DSYS_CLUSTER: undefined, NO_COLOR: '1' };
  }
}

/** A JSON value whose fields can be read without type checks. */
export class Json {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }

  /** The value at this path, or undefined. */
  at(...path: readonly (string | number)[]): unknown {
    let value = this.value;
    for (const name of path) value = (value as Record<string | number, unknown> | null)?.[name];
    return value;
  }
}

function pidsWith(file: 'cmdline' | 'environ', text: string): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => wordsOf(pid, file).includes(text) && conditionOf(pid) !== 'Z');
}

function wordsOf(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8').replace(/\0/g, ' ');
  } catch {
    return '';
  }
}

function conditionOf(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3);
  } catch {
    return 'Z';
  }
}
