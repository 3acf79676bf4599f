// Tells input that was meant for this command from a stdin that it has only inherited, and never waits.

import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  type Stats,
  statSync,
} from 'node:fs';
import { isSystemError } from '../../foundation/atomic-files.ts';
import { isStartedByNpm } from '../../foundation/input/command-line.ts';

/**
 * May take a byte of the input. A stdin that is also the caller's may belong to a `while read` loop, and is
 * left alone. Always false without /proc.
 */
export function hasOwnInput(): boolean {
  try {
    const own = fstatSync(0);
    const descriptors = `/proc/${findCaller()}/fd`;
    if (isSameFile(own, `${descriptors}/0`)) return false;
    if (own.isFile()) return own.size > 0;
    if (own.isSocket()) {
      // A socket cannot be opened again, but creating this stream makes it non-blocking.
      void process.stdin;
      return hasByte(0) === true;
    }
    if (!own.isFIFO()) return false;
    const pipe = openSync('/proc/self/fd/0', constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      // Programs often start a command with a pipe that they never use. If the writer is not the caller, it
      // is an earlier command of a pipeline, which may only be slow.
      return hasByte(pipe) ?? !writesTo(descriptors, own);
    } finally {
      closeSync(pipe);
    }
  } catch (cause) {
    if (isSystemError(cause)) return false;
    throw cause;
  }
}

/** True for /dev/stdin, and for a file that is also redirected to this command. */
export function isStandardInput(path: string): boolean {
  return isSameFile(fstatSync(0), path);
}

/** The parent process. npx and npm run start dsys through a shell, so then it is the parent of npm. */
function findCaller(): number {
  const parentOf = (pid: number) =>
    Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  if (!isStartedByNpm()) return process.ppid;
  const isNpm = (pid: number) => readFileSync(`/proc/${pid}/comm`, 'utf8').startsWith('npm ');
  const npm = [process.ppid, parentOf(process.ppid)].find(isNpm);
  return npm === undefined || !isSameFile(fstatSync(0), `/proc/${npm}/fd/0`)
    ? process.ppid
    : parentOf(npm);
}

/** Null if the input is open and silent. */
function hasByte(descriptor: number): boolean | null {
  try {
    return readSync(descriptor, Buffer.alloc(1)) > 0;
  } catch (cause) {
    if (isSystemError(cause) && cause.code === 'EAGAIN') return null;
    throw cause;
  }
}

/** The permissions of a link in /proc/PID/fd show how the file was opened. */
function writesTo(descriptors: string, pipe: Stats): boolean {
  return readdirSync(descriptors).some((name) => {
    const link = `${descriptors}/${name}`;
    const mode = lstatSync(link, { throwIfNoEntry: false })?.mode ?? 0;
    return (mode & constants.S_IWUSR) !== 0 && isSameFile(pipe, link);
  });
}

function isSameFile({ dev, ino }: Stats, path: string): boolean {
  const other = statSync(path, { throwIfNoEntry: false });
  return other?.dev === dev && other.ino === ino;
}
