// The command lines of this machine's processes, by which the nodes of any DSYS_HOME are recognized. They
// come from /proc on Linux, and from `ps` elsewhere.

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { readTextIfPossible } from './atomic-files.ts';

/**
 * The command line of a process, or null if it cannot be read. White space in arguments is kept, because
 * nodes are recognized by their directories.
 */
export function processCommand(pid: number): string | null {
  if (process.platform !== 'linux') return ps(pid, 'command=');
  const text = readTextIfPossible(`/proc/${pid}/cmdline`);
  return text === null ? null : text.replace(/\0+$/, '').replaceAll('\0', ' ') || readComm(pid);
}

export interface RunningProgram {
  readonly pid: number;
  readonly command: string;
}

/** All processes with a readable command line. */
export function runningPrograms(): RunningProgram[] {
  if (process.platform !== 'linux') return programsFromPs();
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.map(Number).flatMap((pid) => {
    const command = processCommand(pid);
    return command === null ? [] : [{ pid, command }];
  });
}

/** The node, gateway or proxy that has this command line, in any DSYS_HOME. */
export function nodeOfCommand(
  command: string,
): { readonly clusterRoot: string; readonly node: string } | null {
  const usual =
    /(?:node\.cjs|(?:proxy|redis)\/main\.js|dsys\.js serve)(?: \S+){0,3} --home (\S.*) --node (\S+)$/s;
  const etcd = /--data-dir (\S.*)\/([^/]+)\/etcd$/s;
  const [, clusterRoot, node] = usual.exec(command) ?? etcd.exec(command) ?? [];
  return clusterRoot === undefined || node === undefined ? null : { clusterRoot, node };
}

/** A UTF-8 locale for reading command lines. In the C locale, `ps` would escape non-ASCII characters. */
const readable = { LC_ALL: 'en_US.UTF-8' };

export function programsFromPs(flags: readonly string[] = []): RunningProgram[] {
  const lines = runPs([...flags, '-axo', 'pid=,command='], readable)?.split('\n') ?? [];
  return lines.flatMap((line) => {
    const [, pid, command] = /^\s*(\d+) (.+)$/.exec(line) ?? [];
    return pid === undefined || command === undefined ? [] : [{ pid: Number(pid), command }];
  });
}

export function readComm(pid: number): string | null {
  return readTextIfPossible(`/proc/${pid}/comm`)?.trim() ?? null;
}

function ps(pid: number, columns: string): string | null {
  return runPs(['-p', String(pid), '-o', columns], readable);
}

export function runPs(args: readonly string[], language: NodeJS.ProcessEnv): string | null {
  const env = { ...process.env, ...language };
  try {
    return (
      execFileSync('ps', args, {
        encoding: 'utf8',
        stdio: 'pipe',
        env,
        maxBuffer: 64 << 20,
      }).trim() || null
    );
  } catch {
    return null;
  }
}
