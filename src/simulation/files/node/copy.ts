// `fs.cp`, which copies files, links and whole directories.

import { constants } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { nodeError } from '../errors.ts';
import type { Inode } from '../inodes.ts';
import { awaited, type Steps, unless } from '../steps.ts';
import type { SystemCalls } from '../system-calls.ts';
import { integerOf, pathOf, wrongType } from './arguments.ts';
import { copyFile } from './data.ts';
import { mkdir } from './directories.ts';

interface CopyOptions {
  readonly dereference?: boolean;
  readonly errorOnExist?: boolean;
  readonly filter?: (from: string, to: string) => boolean | Promise<boolean>;
  readonly force?: boolean;
  readonly mode?: unknown;
  readonly preserveTimestamps?: boolean;
  readonly recursive?: boolean;
  readonly verbatimSymlinks?: boolean;
}

interface Copy {
  readonly from: string;
  readonly to: string;
  readonly source: Inode;
  /** The inode that already exists at the destination, if any. */
  readonly target: Inode | undefined;
}

export function cp(calls: SystemCalls, from: unknown, to: unknown, given?: unknown): Steps<void> {
  return copyAny(calls, pathOf(from, 'src'), pathOf(to, 'dest'), copyOptionsOf(given));
}

const switches = /^(dereference|errorOnExist|force|preserveTimestamps|recursive|verbatimSymlinks)$/;

function copyOptionsOf(given: unknown): CopyOptions {
  if (given === undefined) return {};
  if (typeof given !== 'object' || given === null)
    throw wrongType('options', 'of type object', given);
  const options: CopyOptions = given;
  for (const [name, value] of Object.entries(options))
    if (switches.test(name) && typeof value !== 'boolean')
      throw wrongType(`options.${name}`, 'of type boolean', value);
  integerOf('mode', options.mode ?? 0, 0, 7);
  if (options.dereference && options.verbatimSymlinks)
    throw nodeError(
      'ERR_INCOMPATIBLE_OPTION_PAIR',
      'the options dereference and verbatimSymlinks cannot be used together',
    );
  return options;
}

function* copyAny(calls: SystemCalls, from: string, to: string, options: CopyOptions): Steps<void> {
  if (options.filter !== undefined && !(yield* awaited(options.filter(from, to)))) return;
  const find = (path: string): Steps<Inode> =>
    options.dereference
      ? calls.stat(path, 'stat', (inode) => inode)
      : calls.stat({ link: path }, 'lstat', (inode) => inode);
  const copy = { from, to, source: yield* find(from), target: yield* unless(['ENOENT'], find(to)) };
  expectPossible(calls, copy, options);
  if (
    !(yield* unless(
      ['ENOENT'],
      calls.stat(dirname(to), 'stat', () => true),
    ))
  )
    yield* mkdir(calls, dirname(to), { recursive: true });
  if (copy.source.kind === 'directory') yield* copyDirectory(calls, copy, options);
  else if (copy.source.kind === 'symlink') yield* copyLink(calls, copy, options);
  else yield* copyRegularFile(calls, copy, options);
}

function expectPossible(calls: SystemCalls, copy: Copy, { recursive }: CopyOptions): void {
  const { from, to, source, target } = copy;
  const isDirectory = source.kind === 'directory';
  if (source === target) throw copyError('CP_EINVAL', 'src and dest cannot be the same', to);
  if (target !== undefined && isDirectory !== (target.kind === 'directory'))
    throw isDirectory
      ? copyError('CP_DIR_TO_NON_DIR', `cannot overwrite a file with the directory ${from}`, to)
      : copyError('CP_NON_DIR_TO_DIR', `cannot overwrite a directory with the file ${from}`, to);
  if (isDirectory && isBelow(calls, resolve(to), source))
    throw copyError('CP_EINVAL', `cannot copy ${from} into itself`, to);
  if ((source.attributes.mode & constants.S_IFMT) === constants.S_IFSOCK)
    throw copyError('CP_SOCKET', 'cannot copy a socket', to);
  if (isDirectory && !recursive)
    throw copyError('EISDIR', 'a directory is copied only with the option recursive', from);
}

function* copyDirectory(calls: SystemCalls, copy: Copy, options: CopyOptions): Steps<void> {
  const { from, to, source, target } = copy;
  if (target === undefined) yield* calls.mkdir(to, 0o777);
  for (const [name] of yield* calls.readdir(from))
    yield* copyAny(calls, join(from, name), join(to, name), options);
  if (target === undefined)
    yield* calls.setAttributes(to, 'chmod', { mode: source.attributes.mode });
}

function* copyLink(calls: SystemCalls, { from, to, target }: Copy, options: CopyOptions) {
  const text = yield* calls.readlink(from);
  const wanted = options.verbatimSymlinks ? text : resolve(dirname(from), text);
  if (target?.kind === 'symlink') {
    const present = resolve(dirname(to), yield* calls.readlink(to));
    if (isWithin(present, resolve(wanted)))
      throw copyError('CP_EINVAL', `cannot copy ${wanted} into itself`, to);
    if (isWithin(resolve(wanted), present))
      throw copyError(
        'CP_SYMLINK_TO_SUBDIRECTORY',
        `cannot overwrite ${present} with ${wanted}`,
        to,
      );
    yield* calls.remove('unlink', to);
  }
  yield* calls.symlink(wanted, to);
}

function* copyRegularFile(calls: SystemCalls, copy: Copy, options: CopyOptions): Steps<void> {
  const { from, to, source, target } = copy;
  if (target !== undefined && options.force === false) {
    if (options.errorOnExist) throw copyError('CP_EEXIST', 'the file already exists', to);
    return;
  }
  if (target !== undefined) yield* calls.remove('unlink', to);
  yield* copyFile(calls, from, to, options.mode ?? constants.COPYFILE_FICLONE);
  const { atimeMs, mtimeMs } = source.attributes;
  if (options.preserveTimestamps) yield* calls.setAttributes(to, 'utimes', { atimeMs, mtimeMs });
}

/** Is `path` inside `directory`, directly or through a symbolic link? */
function isBelow(calls: SystemCalls, path: string, directory: Inode): boolean {
  const parent = dirname(path);
  return parent !== path && (calls.peek(parent) === directory || isBelow(calls, parent, directory));
}

function isWithin(path: string, directory: string): boolean {
  return join(path, '/').startsWith(join(directory, '/'));
}

function copyError(code: string, reason: string, path: string): Error {
  return nodeError(`ERR_FS_${code}`, `${reason}: ${path}`, { syscall: 'cp', path });
}
