// Measures processes. What is read from /proc works only on Linux.

import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { readTextIfAny } from '../../src/foundation/atomic-files.ts';
import { packageRoot } from '../../src/foundation/package.ts';

export const dsysProgram = join(packageRoot(), 'bin', 'dsys.js');

/** Runs a program to its end, and measures the elapsed time. Rejects if the exit code is not 0. */
export async function timed(
  program: string,
  args: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<{ readonly ms: number; readonly stdout: string; readonly stderr: string }> {
  const options = { env: { ...process.env, ...variables }, maxBuffer: 64 << 20 };
  const begin = performance.now();
  const output = await promisify(execFile)(program, args, options);
  return { ms: performance.now() - begin, ...output };
}

export function residentMb(pid: number): number {
  const kb = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  return Number(kb) / 1024;
}

/** CPU time used by the process, in ms. The resolution is 10 ms. */
export function cpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The process name may contain spaces and parentheses, so fields are counted from its closing
  // parenthesis. The first one is field 3.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const user = Number(fields[11]);
  const system = Number(fields[12]);
  return (user + system) * 10;
}

/** Finds the processes that have this text in their environment. */
export function processesWith(text: string): number[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.filter((pid) => environmentOf(pid).includes(text)).map(Number);
}

/** Returns an empty text if the process has ended. */
function environmentOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'latin1');
  } catch {
    return '';
  }
}

export type ThreadTimes = Readonly<Record<'main' | 'zeromq' | 'others', number>>;

/** CPU time used by the threads of the process, in microseconds. `others` mostly belong to V8. */
export function threadTimes(pid: number): ThreadTimes {
  const times = { main: 0, zeromq: 0, others: 0 };
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const read = (name: string) => readTextIfAny(`/proc/${pid}/task/${thread}/${name}`) ?? '';
    const isZeroMq = read('comm').startsWith('ZMQ');
    const kind = Number(thread) === pid ? 'main' : isZeroMq ? 'zeromq' : 'others';
    times[kind] += Number(read('schedstat').split(' ')[0]) / 1000;
  }
  return times;
}
