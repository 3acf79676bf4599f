// Runs other programs. The only file that imports `execa`, which is loaded on first use. Nodes are
// spawned without it, because loading it takes longer than spawning them.

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants } from 'node:os';
import { join } from 'node:path';
import { exitCodes } from '../../../foundation/errors.ts';
import { ownEnvironment, packageRoot } from '../../../foundation/package.ts';
import { clearTimeout, setTimeout } from '../../../foundation/real-time.ts';
import { markDescriptor } from './processes.ts';

interface ProgramResult {
  readonly ok: boolean;
  readonly output: string;
}

/** Runs a program until it exits or times out; never rejects. */
export async function runProgram(options: {
  readonly file: string;
  readonly args: readonly string[];
  readonly timeoutMs: number;
  readonly cwd?: string;
  /** Default: stdout and stderr, interleaved. */
  readonly only?: 'stdout';
}): Promise<ProgramResult> {
  const { execa } = await import('execa');
  const { file, args, timeoutMs, cwd, only } = options;
  const place = cwd === undefined ? {} : { cwd };
  const run = await execa(file, args, { reject: false, timeout: timeoutMs, all: true, ...place });
  const output = only === 'stdout' && !run.failed ? run.stdout : run.all;
  return { ok: !run.failed, output: String(output ?? '') };
}

export interface LaunchOptions {
  /** The program and its arguments. */
  readonly command: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

/** macOS removes these variables when it starts one of its own programs, such as /bin/sh. */
const linkerVariable = /^(DYLD_\w+|LD_LIBRARY_PATH)$/;

/**
 * Passes those variables through the shell under other names. The last shell must begin with the commands
 * in `restore`, which give them their names back.
 */
function carryVariables(given: NodeJS.ProcessEnv): { env: NodeJS.ProcessEnv; restore: string } {
  const env = { ...given };
  let restore = '';
  for (const name of Object.keys(given).filter((each) => linkerVariable.test(each))) {
    env[`DSYS_CARRIED_${name}`] = given[name];
    restore += `export ${name}="$DSYS_CARRIED_${name}"; unset DSYS_CARRIED_${name}; `;
  }
  return { env, restore };
}

/** When descriptor 3 is closed, by this process or by its end, the whole process group is killed. */
const boundScript = '{ read -r _ <&3; kill -9 0; } >/dev/null 2>&1 & exec "$@" 2>&1 3<&-';
const outputBytesMax = 4096;
const stderrTailMax = 400;

/** Runs a program of the user. Nothing of it stays afterwards. `exitCode` is null after a timeout. */
export function runBriefly(
  launch: LaunchOptions,
  timeoutMs: number,
): Promise<{ readonly exitCode: number | null; readonly output: string }> {
  const { env, restore } = carryVariables(launch.env);
  const command = ['/bin/sh', '-c', restore + boundScript, 'dsys', ...launch.command];
  const child = detach({ ...launch, command, env }, ['ignore', 'pipe', 'ignore', 'pipe']);
  if (child?.pid === undefined)
    return Promise.resolve({ exitCode: 126, output: 'cannot start it' });
  let output = '';
  let isLate = false;
  const end = (): void => void child.stdio[3]?.destroy();
  const timer = setTimeout(() => {
    isLate = true;
    end();
    child.stdout?.destroy();
  }, timeoutMs);
  child.stdout?.on('data', (bytes) => {
    output = `${output}${bytes}`.slice(-outputBytesMax);
  });
  child.ref();
  child.on('exit', end);
  return new Promise((resolve) =>
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      resolve({ exitCode: isLate ? code : exitCodeOf(code, signal), output });
    }),
  );
}

/** 128 and the number of the signal if one has ended the program, as in a shell. */
function exitCodeOf(code: number | null, signal: NodeJS.Signals | null): number {
  return code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
}

/** The program begins only after a line on its standard input, and never if that is closed before. */
export function gated(launch: Omit<LaunchOptions, 'cwd'>): Omit<LaunchOptions, 'cwd'> {
  const { env, restore } = carryVariables(launch.env);
  const script = `${restore}read -r _ && exec "$@"`;
  return { command: ['/bin/sh', '-c', script, 'dsys', ...launch.command], env };
}

/**
 * Starts a process that outlives this one, in a session of its own, and appends its output to `logFile`.
 * Returns its pid, or null if that fails.
 */
export function spawnDetached(launch: LaunchOptions, logFile: string): number | null {
  return withFile(logFile, (log) => detach(launch, ['ignore', log, log]))?.pid ?? null;
}

/** A process that has not executed its program yet. */
export interface GatedProcess {
  readonly pid: number;
  readonly monitorPid: number;
  /** Lets it execute the program, or makes it exit. It also exits if this process ends first. */
  open(mayStart: boolean): void;
}

/** Reports its pid on the gate, waits for a line from there, and leaves the gate open as a mark. */
const gateScript =
  `exec >&4 2>&4 4>&- ${markDescriptor}<&3 3<&-; echo $$ >&${markDescriptor} && ` +
  `read -r _ <&${markDescriptor} && exec "$@"`;
/** The trap is for servers that signal their whole process group. */
const monitorScript = (restore: string) =>
  `trap : HUP INT QUIT TERM USR1 USR2; /bin/sh -c '${restore}${gateScript}' dsys "$@"; echo $?`;

/**
 * Like `spawnDetached`, for a program of the user. Only a parent learns how a process has ended, so a shell
 * stays as its monitor and writes the exit status to a file.
 */
export async function spawnMonitored(
  launch: LaunchOptions,
  files: { readonly log: string; readonly exitStatus: string },
): Promise<GatedProcess | null> {
  const { env, restore } = carryVariables(launch.env);
  const command = ['/bin/sh', '-c', monitorScript(restore), 'dsys-monitor', ...launch.command];
  const monitor = withFile(files.log, (log) =>
    withFile(files.exitStatus, (status) =>
      detach({ ...launch, command, env }, ['ignore', status, 'ignore', 'pipe', log]),
    ),
  );
  const gate = monitor?.stdio?.[3];
  if (monitor?.pid === undefined || !(gate instanceof Socket)) return null;
  const pid = await new Promise<number | null>((resolve) => {
    gate.once('data', (line) => resolve(Number(String(line))));
    gate.on('error', () => resolve(null)).on('close', () => resolve(null));
  });
  const open = (mayStart: boolean) => void gate.end(mayStart ? '\n' : '', () => gate.destroy());
  return pid === null ? null : { pid, monitorPid: monitor.pid, open };
}

function withFile<Result>(path: string, use: (descriptor: number) => Result): Result {
  const descriptor = openSync(path, 'a', 0o600);
  try {
    return use(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function detach({ command, cwd, env }: LaunchOptions, stdio: StdioOptions): ChildProcess | null {
  const [file = '', ...args] = command;
  try {
    const child = spawn(file, args, { cwd, env, detached: true, stdio });
    // The missing pid, or the end of the process, reports the error.
    child.on('error', () => undefined);
    child.unref();
    return child;
  } catch {
    // Node throws for some system errors, such as ENOMEM.
    return null;
  }
}

/** One line of JSON to the reaper (reaper.ts). */
export type ReaperCommand =
  | { readonly directory: string }
  | { readonly group: number; readonly runs: boolean };

export interface Reaper {
  /** At the end, the nodes in this directory are killed, and it is deleted. */
  watchDirectory(directory: string): void;
  /** At the end, this process group is killed. Returns what says that it is gone. */
  watchGroup(group: number): () => void;
  /** Lets the program end, and waits for it. */
  end(): Promise<void>;
  /** Ends the program before it does anything. */
  dismiss(): void;
}

/** Starts a program that outlives this process and learns of its end, because its stdin closes then. */
export function spawnReaper(args: readonly string[]): Reaper {
  const stdio = ['pipe', 'ignore', 'ignore'] as const;
  const options = { detached: true, stdio: [...stdio], env: ownEnvironment() };
  const child = spawn(process.execPath, args, options);
  const ended = new Promise<void>((resolve) => {
    child.on('exit', () => resolve());
    child.on('error', () => resolve());
  });
  child.unref();
  if (child.stdin instanceof Socket) child.stdin.unref();
  // After `dismiss`, the pipe is broken.
  child.stdin?.on('error', () => undefined);
  const give = (order: ReaperCommand): void =>
    void child.stdin?.write(`${JSON.stringify(order)}\n`);
  return {
    watchDirectory: (directory) => give({ directory }),
    watchGroup(group) {
      give({ group, runs: true });
      return () => give({ group, runs: false });
    },
    end() {
      child.ref();
      child.stdin?.end();
      return ended;
    },
    dismiss: () => void child.kill('SIGKILL'),
  };
}

interface ForegroundProgram {
  /** The exit code; 128 and the number of the signal if one ended it, as in a shell. */
  readonly ended: Promise<number>;
  /** null: it cannot be started. */
  readonly pid: number | null;
}

/** Runs a program on this terminal. `ended` rejects if it cannot be started. */
export function startForeground(options: {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Stdout belongs to our own output. */
  readonly stdoutToStderr: boolean;
}): ForegroundProgram {
  const [file = '', ...args] = options.command;
  const stdio = ['inherit', options.stdoutToStderr ? 2 : 'inherit', 'inherit'] as const;
  const child = spawn(file, args, { env: options.env, stdio: [...stdio] });
  const ended = new Promise<number>((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code, signal) => resolve(exitCodeOf(code, signal)));
  });
  return { ended, pid: child.pid ?? null };
}

/** Runs this command line once, with --json. Without output, `json` is the end of its standard error. */
export async function runDsys(
  args: readonly string[],
): Promise<{ readonly exitCode: number; readonly json: unknown }> {
  const { execa } = await import('execa');
  const words = [join(packageRoot(), 'bin', 'dsys.js'), ...args, '--json'];
  const options = {
    reject: false,
    killSignal: 'SIGKILL',
    env: ownEnvironment(),
    extendEnv: false,
  } as const;
  const {
    exitCode = exitCodes.bug,
    stdout,
    stderr,
  } = await execa(process.execPath, words, options);
  return { exitCode, json: stdout === '' ? stderr.slice(-stderrTailMax) : JSON.parse(stdout) };
}
