// Runs other programs. `execa` is loaded on first use. Nodes are spawned without it, because loading it
// takes longer than spawning them.

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants } from 'node:os';
import { join } from 'node:path';
import { keepOutputTail } from '../../foundation/output-tail.ts';
import { ownEnvironment, packageRoot } from '../../foundation/package.ts';
import { clearTimeout, setTimeout, wallMs } from '../../foundation/real-time.ts';
import { markDescriptor, markVariable, type PidRecord, processFacts } from './processes.ts';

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
  /** Which output to capture. Default: stdout and stderr, interleaved. */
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
  /** Default: the user of this process. */
  readonly user?: { readonly uid: number; readonly gid: number };
}

/** macOS removes these variables when it starts one of its own programs, such as /bin/sh. */
const linkerVariable = /^(DYLD_\w+|LD_LIBRARY_PATH)$/;

/**
 * Renames the linker variables so that they survive /bin/sh on macOS. The innermost shell must first run
 * the commands in `restore`, which give them their names back.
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

/**
 * A shell script that runs a command, and kills its process group when descriptor 3 is closed, as it is
 * when this process ends.
 */
const boundScript = '{ read -r _ <&3; kill -9 0; } >/dev/null 2>&1 & exec "$@" 2>&1 3<&-';
const outputBytesMax = 4096;

/** Runs a user's program and leaves none of its processes behind. `exitCode` is null after a timeout. */
export function runBriefly(
  launch: LaunchOptions,
  timeoutMs: number,
): Promise<{ readonly exitCode: number | null; readonly output: string }> {
  const { env, restore } = carryVariables(launch.env);
  const command = ['/bin/sh', '-c', restore + boundScript, 'dsys', ...launch.command];
  const child = detach({ ...launch, command, env }, ['ignore', 'pipe', 'ignore', 'pipe']);
  if (child?.pid === undefined)
    return Promise.resolve({ exitCode: 126, output: 'cannot start it' });
  const output = keepOutputTail(child, outputBytesMax);
  let isLate = false;
  const end = (): void => void child.stdio[3]?.destroy();
  const timer = setTimeout(() => {
    isLate = true;
    end();
    child.stdout?.destroy();
  }, timeoutMs);
  child.ref();
  child.on('exit', end);
  return new Promise((resolve) =>
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      resolve({ exitCode: isLate ? code : exitCodeOf(code, signal), output: output() });
    }),
  );
}

/** Returns the exit code or, as in a shell, 128 plus the signal number if a signal ended the program. */
function exitCodeOf(code: number | null, signal: NodeJS.Signals | null): number {
  return code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
}

/**
 * Wraps a command so that it starts only after a line arrives on its stdin, and never if stdin is closed
 * first.
 */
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

/**
 * A shell script that reports its pid on a pipe, waits for a line from that pipe, and runs the command. The
 * pipe stays open, so that the process and its children can be recognized by it later.
 */
const gateScript =
  `exec >&4 2>&4 4>&- ${markDescriptor}<&3 3<&-; echo $$ >&${markDescriptor} && ` +
  `read -r _ <&${markDescriptor} && exec "$@"`;
/**
 * A shell script that starts a server, waits for it, and prints its exit status. The script ignores signals,
 * because some servers signal their whole process group.
 */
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

function detach(
  { command, cwd, env, user }: LaunchOptions,
  stdio: StdioOptions,
): ChildProcess | null {
  const [file = '', ...args] = command;
  try {
    const child = spawn(file, args, { ...user, cwd, env, detached: true, stdio });
    // Ignore the error event: the caller notices the missing pid, or that the process has ended.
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
  | { readonly tree: PidRecord }
  | { readonly mark: string }
  | { readonly group: number; readonly runs: boolean };

export interface Reaper {
  /** Registers a directory. When the reaper ends, it kills the nodes in it and deletes it. */
  watchDirectory(directory: string): void;
  /** Registers a process group to kill when the reaper ends. Returns a function that unregisters it. */
  watchGroup(group: number): () => void;
  /** Registers a program, which is killed with all that it has started when the reaper ends. */
  watchTree(pid: number): void;
  /** Registers the mark of a program that is about to start, in case `watchTree` never follows. */
  watchMark(mark: string): void;
  /** Makes the reaper clean up and exit, and waits for it. */
  end(): Promise<void>;
  /** Ends the reaper without any cleanup. */
  dismiss(): void;
}

/** Starts the reaper, a process that outlives this one and notices its end because its stdin closes. */
export function spawnReaper(): Reaper {
  const args = [join(packageRoot(), 'dist/lib/cluster/processes/reaper.js')];
  const stdio = ['pipe', 'ignore', 'ignore'] as const;
  const options = { detached: true, stdio: [...stdio], env: ownEnvironment() };
  const child = spawn(process.execPath, args, options);
  const ended = new Promise<void>((resolve) => {
    child.on('exit', () => resolve());
    child.on('error', () => resolve());
  });
  child.unref();
  if (child.stdin instanceof Socket) child.stdin.unref();
  // Ignore write errors, because the pipe is broken after `dismiss`.
  child.stdin?.on('error', () => undefined);
  const give = (order: ReaperCommand): void =>
    void child.stdin?.write(`${JSON.stringify(order)}\n`);
  return {
    watchDirectory: (directory) => give({ directory }),
    watchGroup(group) {
      give({ group, runs: true });
      return () => give({ group, runs: false });
    },
    watchMark: (mark) => give({ mark: `${markVariable}=${mark}` }),
    watchTree(pid) {
      const { startTime } = processFacts(pid);
      if (startTime !== null)
        give({ tree: { pid, startTime, startedAt: wallMs(), isGroup: true } });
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
  /** Resolves to the exit code or, as in a shell, 128 plus the signal number. */
  readonly ended: Promise<number>;
  /** The pid, or null if the program could not be started. */
  readonly pid: number | null;
}

/** Runs a program on this terminal. `ended` rejects if it cannot be started. */
export function startForeground(options: {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Redirects the program's stdout to stderr, when stdout is reserved for the output of dsys. */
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
