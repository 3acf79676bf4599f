// The functions of `node:fs` that are simulated, by the name of their callback form. Those that are little
// more than one system call are defined here.

import { constants } from 'node:fs';
import { Errno, errnoOf, nodeError } from '../errors.ts';
import { expectPermission } from '../inodes.ts';
import { type Steps, unless } from '../steps.ts';
import type { SystemCalls, Target } from '../system-calls.ts';
import {
  descriptorOf,
  encoded,
  flagsOf,
  integerOf,
  modeOf,
  optionsOf,
  pathOf,
  timeMsOf,
} from './arguments.ts';
import { cp } from './copy.ts';
import * as data from './data.ts';
import { mkdir, mkdtemp, readdir, rm, rmdir } from './directories.ts';
import { fileSystemStatsOf, statsOf } from './stats.ts';

/** The arguments are whatever the program has passed, without the callback. */
export type FileFunction = (calls: SystemCalls, ...given: unknown[]) => Steps<unknown>;

/**
 * Turns the first argument into a descriptor, path or link. This is all that differs between `fstat`,
 * `stat` and `lstat`, and between the functions that set attributes.
 */
type TargetOf = (given: unknown) => Target;

const linkOf: TargetOf = (given) => ({ link: pathOf(given) });

/**
 * The functions that return a count and a buffer. The sync, callback and promise forms each return them
 * differently.
 */
export const transfers = {
  read: data.read,
  readv: data.readv,
  write: data.write,
  writev: data.writev,
} satisfies Record<string, FileFunction>;

export const functions = {
  ...transfers,
  open: (calls, path, flags, mode) =>
    calls.open(pathOf(path), flagsOf(flags, 'r'), modeOf(mode, 0o666)),
  close: (calls, fd) => calls.close(descriptorOf(fd)),
  fsync: (calls, fd) => calls.fsync(descriptorOf(fd)),
  fdatasync: (calls, fd) => calls.fsync(descriptorOf(fd), 'fdatasync'),
  readFile: data.readFile,
  writeFile: data.writeFile,
  appendFile: data.appending(data.writeFile),
  copyFile: data.copyFile,
  truncate: data.truncate,
  ftruncate: data.ftruncate,
  rename: (calls, from, to) => calls.rename(pathOf(from, 'oldPath'), pathOf(to, 'newPath')),
  link: (calls, from, to) => calls.link(pathOf(from, 'existingPath'), pathOf(to, 'newPath')),
  symlink,
  unlink: (calls, path) => calls.remove('unlink', pathOf(path)),
  readlink: resolving('readlink'),
  realpath: resolving('realpathByNames'),
  stat: stat(pathOf, 'stat'),
  fstat: stat(descriptorOf, 'fstat'),
  lstat: stat(linkOf, 'lstat'),
  statfs: (calls, path, options) =>
    calls.stat(pathOf(path), 'statfs', () =>
      fileSystemStatsOf(calls.fileSystem, optionsOf(options)),
    ),
  access,
  chmod: chmod(pathOf),
  fchmod: chmod(descriptorOf),
  chown: chown(pathOf),
  fchown: chown(descriptorOf),
  lchown: chown(linkOf),
  utimes: utimes(pathOf),
  futimes: utimes(descriptorOf),
  lutimes: utimes(linkOf),
  mkdir,
  mkdtemp,
  readdir,
  rmdir,
  rm,
  cp,
} satisfies Record<string, FileFunction>;

/**
 * The functions of `fs.promises`. They differ from the callback forms in three ways: writes also accept
 * iterables, `realpath` behaves like `realpath.native`, and `lchmod` fails as it does on Linux.
 */
export const promiseFunctions = {
  ...functions,
  lchmod() {
    throw nodeError('ERR_METHOD_NOT_IMPLEMENTED', 'The lchmod() method is not implemented');
  },
  realpath: resolving('realpath'),
  writeFile: data.writeIterable,
  appendFile: data.appending(data.writeIterable),
} satisfies Record<string, FileFunction>;

export function* exists(calls: SystemCalls, path?: unknown): Steps<boolean> {
  try {
    yield* access(calls, path);
    return true;
  } catch (error) {
    if (errnoOf(error) === undefined && !(error instanceof TypeError)) throw error;
    return false;
  }
}

/** `type` is validated but otherwise ignored, because it matters only on Windows. */
function symlink(
  calls: SystemCalls,
  target?: unknown,
  path?: unknown,
  type?: unknown,
): Steps<void> {
  if (typeof type === 'string' && !['dir', 'file', 'junction'].includes(type))
    throw nodeError(
      'ERR_FS_INVALID_SYMLINK_TYPE',
      `Symlink type must be one of "dir", "file", or "junction". Received "${type}"`,
    );
  return calls.symlink(pathOf(target, 'target'), pathOf(path));
}

function access(calls: SystemCalls, path: unknown, mode?: unknown): Steps<void> {
  const wanted = integerOf('mode', mode ?? 0, 0, 7);
  return calls.stat(pathOf(path), 'access', (inode) => {
    expectPermission(inode, wanted);
    // Even root cannot execute a file that nobody may execute.
    if (
      wanted & constants.X_OK &&
      inode.kind !== 'directory' &&
      (inode.attributes.mode & 0o111) === 0
    )
      throw new Errno('EACCES');
  });
}

function resolving(method: 'readlink' | 'realpath' | 'realpathByNames'): FileFunction {
  return function* (calls, path, given) {
    const options = optionsOf(given);
    return encoded(yield* calls[method](pathOf(path)), options);
  };
}

function stat(targetOf: TargetOf, syscall: string): FileFunction {
  return (calls, target, given) => {
    const options = optionsOf(given);
    const steps = calls.stat(targetOf(target), syscall, (inode) => statsOf(inode, options));
    return options.throwIfNoEntry === false ? unless(['ENOENT', 'ENOTDIR'], steps) : steps;
  };
}

function chmod(targetOf: TargetOf): FileFunction {
  return (calls, target, mode) =>
    calls.setAttributes(targetOf(target), 'chmod', { mode: modeOf(mode) });
}

/** Creates a `chown` function. An id of -1 leaves the owner or group unchanged. */
function chown(targetOf: TargetOf): FileFunction {
  return (calls, target, uid, gid) => {
    const ids = Object.entries({ uid, gid }).filter(
      ([name, id]) => integerOf(name, id, -1, 2 ** 32 - 1) !== -1,
    );
    return calls.setAttributes(targetOf(target), 'chown', Object.fromEntries(ids));
  };
}

function utimes(targetOf: TargetOf): FileFunction {
  return (calls, target, atime, mtime) => {
    const times = { atimeMs: timeMsOf(atime), mtimeMs: timeMsOf(mtime) };
    return calls.setAttributes(targetOf(target), 'utimes', times);
  };
}
