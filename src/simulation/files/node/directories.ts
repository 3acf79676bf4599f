// The functions of `node:fs` that make, list and remove directories.

import type { Dirent } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { pick } from '../../../core/model/random.ts';
import type { Guest } from '../../guest/guest.ts';
import { attributedTo, errnoOf, nodeError } from '../errors.ts';
import type { Inode } from '../inodes.ts';
import { type Steps, unless } from '../steps.ts';
import type { SystemCalls } from '../system-calls.ts';
import {
  encoded,
  expectBoolean,
  modeOf,
  type Options,
  optionsOf,
  pathOf,
  wrongValue,
} from './arguments.ts';
import { direntOf } from './stats.ts';

const nameCharacters = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789'];

const kindOf = ({ kind }: Inode): Inode['kind'] => kind;

export function* mkdir(calls: SystemCalls, given: unknown, second?: unknown) {
  const options: Options = typeof second === 'object' ? (second ?? {}) : { mode: second };
  const path = pathOf(given);
  const mode = modeOf(options.mode, 0o777);
  expectBoolean('options.recursive', options.recursive);
  if (!options.recursive) return yield* calls.mkdir(path, mode);
  try {
    return yield* mkdirWithParents(calls, path, mode);
  } catch (error) {
    throw attributedTo({ syscall: 'mkdir', path }, error);
  }
}

/** Returns the first directory that it has made. */
function* mkdirWithParents(
  calls: SystemCalls,
  path: string,
  mode: number,
): Steps<string | undefined> {
  try {
    yield* calls.mkdir(path, mode);
    return path;
  } catch (error) {
    const code = errnoOf(error)?.code;
    if (code === 'EEXIST' && (yield* calls.stat(path, 'stat', kindOf)) === 'directory')
      return undefined;
    if (code !== 'ENOENT' || path === '' || dirname(path) === path) throw error;
  }
  const first = yield* mkdirWithParents(calls, dirname(path), mode);
  yield* unless(['EEXIST'], calls.mkdir(path, mode));
  return first ?? path;
}

const warned = new WeakSet<Guest>();

/** As in Node.js: with its words, and once per process. */
function warnOfTemplate(guest: Guest): void {
  if (warned.has(guest)) return;
  warned.add(guest);
  process.emitWarning(
    'mkdtemp() templates ending with X are not portable. For details see: https://nodejs.org/api/fs.html',
  );
}

export function* mkdtemp(calls: SystemCalls, given: unknown, second?: unknown) {
  const prefix = pathOf(given, 'prefix');
  const options = optionsOf(second);
  if (prefix.endsWith('X')) warnOfTemplate(calls.guest);
  for (;;) {
    const suffix = Array.from({ length: 6 }, () => pick(calls.random, nameCharacters)).join('');
    const path = `${prefix}${suffix}`;
    try {
      yield* calls.mkdir(path, 0o700);
      return encoded(path, options);
    } catch (error) {
      if (errnoOf(error)?.code !== 'EEXIST')
        throw attributedTo({ syscall: 'mkdtemp', path }, error);
    }
  }
}

export function* readdir(calls: SystemCalls, given: unknown, second?: unknown) {
  const path = pathOf(given);
  const options = optionsOf(second);
  const entries = yield* entriesOf(calls, path, options, 'scandir');
  return entries.map(({ name, inode, parent }) =>
    options.withFileTypes
      ? direntOf(encoded(name, options), inode, parent)
      : encoded(parent === path ? name : join(relative(path, parent), name), options),
  );
}

export function* direntsOf(calls: SystemCalls, path: string, options: Options): Steps<Dirent[]> {
  const entries = yield* entriesOf(calls, path, options, 'opendir');
  return entries.map(({ name, inode, parent }) => direntOf(encoded(name, options), inode, parent));
}

function* entriesOf(calls: SystemCalls, path: string, options: Options, syscall: string) {
  // Like Node.js, follow symbolic links to directories only in a `readdir` without `withFileTypes`.
  const followsLinks = syscall === 'scandir' && !options.withFileTypes;
  const entries: { name: string; inode: Inode; parent: string }[] = [];
  const parents = [path];
  for (const parent of parents)
    for (const [name, inode] of yield* calls.readdir(parent, syscall)) {
      entries.push({ name, inode, parent });
      if (!options.recursive) continue;
      const child = join(parent, name);
      const kind =
        inode.kind === 'symlink' && followsLinks
          ? yield* unless(['ENOENT', 'ENOTDIR', 'ELOOP'], calls.stat(child, 'stat', kindOf))
          : inode.kind;
      if (kind === 'directory') parents.push(child);
    }
  return entries;
}

export function* rmdir(calls: SystemCalls, given: unknown, second?: unknown): Steps<void> {
  const path = pathOf(given);
  const { recursive } = optionsOf(second);
  if (recursive !== undefined)
    throw wrongValue('options.recursive', recursive, 'is no longer supported');
  yield* calls.remove('rmdir', path);
}

export function* rm(calls: SystemCalls, given: unknown, second?: unknown): Steps<void> {
  const path = pathOf(given);
  const { recursive, force } = optionsOf(second);
  const kind = yield* unless(force ? ['ENOENT'] : [], calls.stat({ link: path }, 'lstat', kindOf));
  if (kind === 'directory' && !recursive) {
    const call = { syscall: 'rm', path };
    const message = `Path is a directory: rm returned EISDIR (is a directory) ${path}`;
    throw nodeError('ERR_FS_EISDIR', message, call);
  }
  if (kind !== undefined) yield* removeTree(calls, path, kind);
}

/** Removes a directory tree. Entries that another call removes in the meantime are ignored. */
function* removeTree(calls: SystemCalls, path: string, kind: Inode['kind']): Steps<void> {
  if (kind === 'directory')
    for (const [name, inode] of (yield* unless(['ENOENT'], calls.readdir(path))) ?? [])
      yield* removeTree(calls, `${path}/${name}`, inode.kind);
  yield* unless(['ENOENT'], calls.remove(kind === 'directory' ? 'rmdir' : 'unlink', path));
}
