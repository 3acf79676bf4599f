// Atomic replacement of small files: write a temporary file, then rename it. The durable variant
// also syncs the file and its directory, because otherwise a power failure can leave an empty file
// or none.

import {
  chmodSync,
  chownSync,
  closeSync,
  fstatSync,
  fsync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { type FileHandle, open, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DsysError, errorMessage } from './errors.ts';
import { ifPossible } from './if-possible.ts';
import { decodeText } from './input/text-file.ts';

/**
 * Replaces the file atomically and durably. `syncOthers` runs before the rename, so that the new
 * file never appears before the files that it depends on.
 */
export async function writeFileDurably(
  path: string,
  text: string,
  syncOthers: () => Promise<unknown> = async () => {},
): Promise<void> {
  const draft = writeDraft(path, text);
  try {
    await Promise.all([syncAll([draft]), syncOthers()]);
    renameSync(draft, path);
  } catch (cause) {
    rmSync(draft, { force: true });
    throw cause;
  }
  await syncAll([dirname(path)]);
}

/** Replaces the file atomically, but not durably: a power failure may leave it empty. */
export function writeFileWhole(path: string, text: string): void {
  const draft = writeDraft(path, text);
  try {
    renameSync(draft, path);
  } catch (cause) {
    rmSync(draft, { force: true });
    throw cause;
  }
}

/** Syncs files and directories in parallel, which lets the disk combine the writes. */
export async function syncAll(paths: readonly string[]): Promise<void> {
  await Promise.all(paths.map(syncPath));
}

/** Syncs a directory and everything in it. */
export async function syncTree(directory: string): Promise<void> {
  const entries = await readdir(directory, { withFileTypes: true, recursive: true });
  await syncAll([directory, ...entries.map((entry) => join(entry.parentPath, entry.name))]);
}

/** Uses `fsync` directly, because Yarn's Plug'n'Play replaces `FileHandle.sync` with a method that throws. */
export function syncHandle({ fd }: FileHandle): Promise<void> {
  return new Promise((resolve, reject) =>
    fsync(fd, (error) => (error ? reject(error) : resolve())),
  );
}

/** For a directory, this makes its created, renamed and removed files durable. */
export async function syncPath(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await syncHandle(handle);
  } finally {
    await handle.close();
  }
}

/**
 * Writes a temporary file next to `path` and returns its path. Leaves no partial file if the disk is full.
 */
function writeDraft(path: string, text: string): string {
  const draft = `${path}.${process.pid}.tmp`;
  try {
    writeFileSync(draft, text, { mode: 0o600 });
    return draft;
  } catch (cause) {
    rmSync(draft, { force: true });
    throw cause;
  }
}

/** The names in the directory, or none if it cannot be read for any reason. */
export function listDirectory(path: string): string[] {
  return ifPossible(() => readdirSync(path)) ?? [];
}

/** The bytes from `position` to the end of the file. */
export function readFrom(path: string, position: number): Buffer {
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(Math.max(0, fstatSync(file).size - position));
    return bytes.subarray(0, readSync(file, bytes, { position }));
  } finally {
    closeSync(file);
  }
}

/** The content of the file, or null if it cannot be read for any reason. */
export function readTextIfPossible(path: string): string | null {
  return ifPossible(() => readFileSync(path, 'utf8'));
}

/** The content of the file, or null if it does not exist. */
export function readTextIfAny(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    if (isMissing(cause)) return null;
    throw cause;
  }
}

/** The text of a file that the user named. `expected` says what the file should be. */
export function readGivenFile(path: string, expected: string): string {
  return decodeText(readGivenBytes(path, expected), path);
}

export function readGivenBytes(path: string, expected: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    const why = errorMessage(cause);
    throw new DsysError({
      code: 'invalid-argument',
      message: isMissing(cause) ? `${path} does not exist` : `cannot read ${path}: ${why}`,
      hint: `use the path of ${expected}`,
      cause,
    });
  }
}

/** Writes a file that the user named. If it is private, only its owner can read it, whatever it replaces. */
export function writeGivenFile(path: string, text: string, { isPrivate = false } = {}): void {
  try {
    if (tryToReplace(path, text, isPrivate)) return;
    if (isPrivate && statSync(path, { throwIfNoEntry: false })?.isFile()) chmodSync(path, 0o600);
    writeFileSync(path, text, { mode: isPrivate ? 0o600 : 0o666 });
  } catch (cause) {
    throw new DsysError({
      code: 'invalid-argument',
      message: `cannot write ${path}: ${errorMessage(cause)}`,
      hint: 'use a file in a directory that exists and can be written',
      cause,
    });
  }
}

/**
 * Replaces a file atomically, so that a full disk does not destroy the old content. Returns false if the file
 * must be written in place: for example a device, a link, or a file in a read-only directory.
 */
function tryToReplace(path: string, text: string, isPrivate: boolean): boolean {
  const old = lstatSync(path, { throwIfNoEntry: false });
  if (!old?.isFile() || old.nlink > 1 || (old.mode & 0o200) === 0) return false;
  let draft: string | undefined;
  try {
    draft = writeDraft(path, text);
    chownSync(draft, old.uid, old.gid);
    if (!isPrivate) chmodSync(draft, old.mode);
    renameSync(draft, path);
    return true;
  } catch (cause) {
    if (draft !== undefined) rmSync(draft, { force: true });
    if (noRoomCodes.some((code) => hasCode(cause, code))) throw cause;
    return false;
  }
}

/** The JSON object in the file, or null if there is none. */
export function readJsonObjectIfAny(path: string): Readonly<Record<string, unknown>> | null {
  const text = readTextIfAny(path);
  return text === null ? null : jsonObjectIn(text);
}

/** Parses the text as a JSON object. Returns null if it is invalid JSON or not an object. */
export function jsonObjectIn(text: string): Readonly<Record<string, unknown>> | null {
  const value: unknown = ifPossible(() => JSON.parse(text));
  return typeof value === 'object' ? (value as Record<string, unknown> | null) : null;
}

export function isMissing(cause: unknown): boolean {
  return hasCode(cause, 'ENOENT');
}

/** Avoids `instanceof Error`, which is false for the errors of Node.js when the code runs under Jest. */
export function hasCode(cause: unknown, code: string): boolean {
  return typeof cause === 'object' && cause !== null && 'code' in cause && cause.code === code;
}

/** True for the error of a system call. */
export function isSystemError(cause: unknown): cause is Error & { readonly code: string } {
  return typeof cause === 'object' && cause !== null && 'syscall' in cause && 'code' in cause;
}

/** The codes with which a write fails for lack of room: on the disk, in the quota, or below `ulimit -f`. */
export const noRoomCodes: readonly string[] = ['ENOSPC', 'EDQUOT', 'EFBIG'];
