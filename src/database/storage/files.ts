// File operations of the write-ahead log. Their effect, including changes of directories, is durable
// when the promise resolves. Tests replace them to simulate a broken disk.

import {
  closeSync,
  constants,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { type FileHandle, mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { syncHandle, syncPath } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { monotonicMs } from '../node/clock.ts';

export interface DurableFile {
  /** Must not be called again before the promise resolves. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  close(): Promise<void>;
}

export interface Files {
  makeDirectory(path: string): Promise<void>;
  /** Returns an empty list if the directory does not exist. */
  list(directory: string): Promise<string[]>;
  read(path: string): Promise<Buffer>;
  /** Creates or replaces a file of `size` bytes, with `head` and then zeros. */
  create(path: string, head: Uint8Array, size: number): Promise<void>;
  /** For writes that do not change the size of the file. */
  open(path: string): Promise<DurableFile>;
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
}

/**
 * On Linux, writes up to this size block the main thread, which on a fast disk is quicker than using
 * another thread. After a write that took longer than `fastMs`, the next one uses a thread.
 */
const fewBytes = 32 << 10;
const fastMs = 2;
/** On Linux a write with O_DSYNC includes the sync. Other systems need a separate one. */
const syncsOnWrite = process.platform === 'linux';
const zeros = Buffer.alloc(1 << 20);

export const realFiles: Files = {
  async makeDirectory(path) {
    const made = await mkdir(path, { recursive: true });
    if (made !== undefined) await syncPath(dirname(made));
  },
  list: (directory) => readdir(directory).catch(noneIfMissing),
  read: (path) => readFile(path),
  create: createFile,
  async open(path) {
    const flags = constants.O_RDWR | (syncsOnWrite ? constants.O_DSYNC : 0);
    return new SyncedFile(await open(path, flags));
  },
  async rename(from, to) {
    await rename(from, to);
    await syncPath(dirname(to));
  },
  async remove(path) {
    // On macOS, LevelDB's fsync does not flush the drive's cache, so the state that replaces this file may
    // not be durable yet. Sync first: Node.js uses F_FULLFSYNC, which flushes the whole cache.
    if (process.platform === 'darwin') await syncPath(dirname(path));
    await rm(path, { force: true });
    await syncPath(dirname(path));
  },
};

function noneIfMissing(error: NodeJS.ErrnoException): string[] {
  if (error.code === 'ENOENT') return [];
  throw error;
}

/** Writes the head last, so that a file with a head is known to be complete. */
async function createFile(path: string, head: Uint8Array, size: number): Promise<void> {
  const handle = await open(path, 'w');
  try {
    for (let at = 0; at < size; at += zeros.length) {
      await writeAll(handle, zeros.subarray(0, Math.min(zeros.length, size - at)), at);
    }
    await syncHandle(handle);
    await writeAll(handle, head, 0);
    await syncHandle(handle);
  } finally {
    await handle.close();
  }
  await syncPath(dirname(path));
}

class SyncedFile implements DurableFile {
  readonly #handle: FileHandle;
  #isFast = false;

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    const began = monotonicMs();
    if (syncsOnWrite && this.#isFast && bytes.length <= fewBytes) {
      // Yield once, so that this turn's messages are sent before the write blocks the thread.
      await null;
      writeAllSync(this.#handle, bytes, position);
    } else {
      await writeAll(this.#handle, bytes, position);
      if (!syncsOnWrite) await syncHandle(this.#handle);
    }
    this.#isFast = monotonicMs() - began < fastMs;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

function writeAllSync({ fd }: FileHandle, bytes: Uint8Array, position: number): void {
  for (let done = 0; done < bytes.length;)
    done += writeSync(fd, bytes, done, bytes.length - done, position + done);
}

/** Loops, because a single write may write only a part of the bytes. */
async function writeAll(handle: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    const { bytesWritten } = await handle.write(bytes, done, bytes.length - done, position + done);
    done += bytesWritten;
  }
}

/**
 * Remembers the first failed write of a storage. After a failed fsync the content of the disk is unknown,
 * so all later writes fail with the same error.
 */
export class DiskFailure {
  #error: unknown = null;

  get error(): unknown {
    return this.#error;
  }

  /** Records a failure and returns the first one. Errors without a code are bugs, and are not converted. */
  latch(cause: unknown): unknown {
    this.#error ??= codesOf(cause).length === 0 ? cause : diskError(cause);
    return this.#error;
  }

  check(): void {
    if (this.#error !== null) throw this.#error;
  }
}

/** The errors of Node.js have a code, those of LevelDB only the text. */
const noDescriptors = /too many open files/i;
const noRoom = /ENOSPC|EDQUOT|EFBIG|No space left|Disk quota|File too large/i;

export function diskError(cause: unknown): DsysError {
  if (cause instanceof DsysError) return cause;
  const why = messageOf(cause);
  if (noDescriptors.test(why))
    return new DsysError({
      code: 'disk-failed',
      message: `it reached its limit of open files: ${why}; acknowledged writes are safe`,
      hint: advice`raise the limit with ulimit -n, then start the node again: ${dsys`start all`}`,
      cause,
    });
  const isFull = noRoom.test(why);
  const what = isFull ? 'the disk is full' : 'the disk reported an error';
  return new DsysError({
    code: isFull ? 'disk-full' : 'disk-failed',
    message: `${what}: ${why}; acknowledged writes are safe`,
    hint: isFull
      ? advice`free some space, then start the node again: ${dsys`start all`}`
      : 'check the disk (dmesg); then start the node again, or replace it',
    cause,
  });
}

/** Creates the `storage-corrupt` error. The last part of `directory` is the node's name. */
export function corrupt(directory: string, message: string, cause?: unknown): DsysError {
  return new DsysError({
    code: 'storage-corrupt',
    message,
    hint: advice`replace the node: ${dsys`replace ${basename(directory)}`}`,
    cause,
  });
}

/** `location` is the directory of the engine. `finding` is damage that was found before. */
export function engineError(
  { directory, location }: { readonly directory: string; readonly location: string },
  cause: unknown,
  finding: string | null = null,
): DsysError {
  if (cause instanceof DsysError && finding === null) return cause;
  if (codesOf(cause).includes('LEVEL_LOCKED')) {
    return new DsysError({
      code: 'storage-locked',
      message: `another process uses ${directory}`,
      hint: advice`the node is already running: ${dsys`status`}`,
      cause,
    });
  }
  const why = messageOf(cause);
  if (
    noRoom.test(why) ||
    noDescriptors.test(why) ||
    /\b(EIO|EROFS|EACCES)\b|Input\/output|denied/i.test(why)
  ) {
    return diskError(cause);
  }
  return corrupt(directory, `${finding ?? `${location} is damaged`}: ${why}`, cause);
}

/** Includes the causes, where the engine puts the message of the operating system. */
export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  return cause === undefined ? error.message : `${error.message}: ${messageOf(cause)}`;
}

function codesOf(error: unknown): string[] {
  if (!(error instanceof Error)) return [];
  const { code } = error as { code?: unknown };
  return [...(typeof code === 'string' ? [code] : []), ...codesOf(error.cause)];
}

/** The last block that is certainly on the disk ends at `end`. */
export interface LogEnd {
  readonly path: string;
  readonly end: number;
}

interface Request {
  /** The process that must fail. */
  readonly pid: number;
  /** Added by the process. */
  readonly log?: LogEnd | null;
}

const zeroBytes = new Uint8Array(1 << 16);

/**
 * Simulates a power failure, if `dsys kill --lose-unsynced` has requested one in the node's `directory`.
 * Killing the process is not enough, because the operating system would keep its unsynced writes. So the node
 * records where its synced log ends and kills itself, and its next start erases the rest.
 */
export function failIfRequested(directory: string, logEnd: () => LogEnd | null): void {
  const path = requestPath(directory);
  if (!existsSync(path)) return;
  const { pid } = JSON.parse(readFileSync(path, 'utf8')) as Request;
  if (pid !== process.pid) return;
  writeFileSync(path, `${JSON.stringify({ pid, log: logEnd() })}\n`);
  process.kill(pid, 'SIGKILL');
}

/**
 * Completes a simulated power failure by erasing the unsynced end of the log. Called before the storage is
 * opened.
 */
export function eraseUnsynced(directory: string): void {
  const path = requestPath(directory);
  if (!existsSync(path)) return;
  const { log } = JSON.parse(readFileSync(path, 'utf8')) as Request;
  if (log && existsSync(log.path)) eraseFrom(log);
  rmSync(path);
}

function requestPath(directory: string): string {
  return join(directory, 'power-cut.json');
}

/** Overwrites the file with zeros from `end` on, which is how the unused part of a log file looks. */
function eraseFrom({ path, end }: LogEnd): void {
  const file = openSync(path, 'r+');
  const { size } = statSync(path);
  for (let at = end; at < size; at += zeroBytes.length)
    writeSync(file, zeroBytes, 0, Math.min(zeroBytes.length, size - at), at);
  fsyncSync(file);
  closeSync(file);
}
