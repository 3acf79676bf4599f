// The system calls of one process. A call is first described to the observer and takes effect later, at
// which point it looks up its path or descriptor again.

import { constants } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Random } from '../../core/model/random.ts';
import {
  changesDisk,
  type FileMethod,
  type FileOperation,
} from '../../verification/trace/file-operation.ts';
import type { Guest } from '../guest/guest.ts';
import { expectNoProcessPath } from '../guest/process-table.ts';
import { Contents } from './contents.ts';
import { Descriptors, type OpenFile } from './descriptors.ts';
import { Errno, type FailedCall } from './errors.ts';
import type { FileSystem, Request } from './file-system.ts';
import {
  type Attributes,
  existing,
  expectPermission,
  type File,
  type Follow,
  type Inode,
  type Location,
} from './inodes.ts';
import { realContents } from './real-files.ts';
import { perform, type Steps } from './steps.ts';

const { O_APPEND, O_CREAT, O_DIRECTORY, O_DSYNC, O_EXCL, O_NOFOLLOW } = constants;
const { O_RDONLY, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY, R_OK, W_OK } = constants;

/** Receives what the program writes to its standard output (1) and its standard error (2). */
export type Output = (fd: 1 | 2, data: Uint8Array) => void;

/** A descriptor, a path, or the path of a symbolic link that is not to be followed. */
export type Target = number | string | { readonly link: string };

/** An operation without its path. `failsAs` is how errors name the call, if not by its method. */
type Description = Omit<FileOperation, 'path'> & { readonly failsAs?: FailedCall };

export class SystemCalls {
  readonly descriptors: Descriptors;
  readonly random: Random;
  readonly fileSystem: FileSystem;
  readonly guest: Guest;
  /** The permissions that new files and directories do not get. */
  umask = 0o022;
  readonly #devices: ReadonlyMap<string, OpenFile>;

  constructor(guest: Guest, fileSystem: FileSystem, output: Output) {
    const inode = fileSystem.inodes.create({ kind: 'special' }, 0o666, guest.timeOrigin);
    const device = (path: string, write: (data: Uint8Array) => void): OpenFile => ({
      ...openFile({ ...inode, isSimulated: false }, path, O_RDWR),
      output: write,
    });
    const stdout = device('/dev/stdout', (data) => output(1, data));
    const stderr = device('/dev/stderr', (data) => output(2, data));
    const devices = [stdout, stderr, device('/dev/null', () => undefined)];
    this.descriptors = new Descriptors(guest, [
      device('/dev/stdin', () => undefined),
      stdout,
      stderr,
    ]);
    this.random = guest.random.stream('files');
    this.fileSystem = fileSystem;
    this.guest = guest;
    this.#devices = new Map(devices.map((each) => [each.path, each]));
  }

  open(path: string, flags: number, mode = 0o666): Steps<number> {
    const device = this.#devices.get(path);
    const isExclusive = has(flags, O_CREAT) && has(flags, O_EXCL);
    let follow: Follow = has(flags, O_NOFOLLOW) ? 'before-slash' : 'always';
    if (isExclusive || (has(flags, O_CREAT) && path.endsWith('/'))) follow = 'never';
    const found = device ?? this.#peek(path, follow);
    let method: FileMethod = 'open';
    if (found?.inode === null && has(flags, O_CREAT)) method = 'create';
    if (found?.inode?.kind === 'file' && has(flags, O_TRUNC) && !isExclusive) method = 'truncate';
    const description = { method, failsAs: { syscall: 'open', path } };
    return this.#onPath(path, found, description, (request) =>
      this.descriptors.add(() => {
        if (device !== undefined) return device;
        // A program has no controlling terminal, like a service or a job in CI.
        if (path === '/dev/tty') throw new Errno('ENXIO');
        const inode = this.#open(this.#locate(path, follow), flags, mode & ~this.umask, request);
        return openFile(inode, request.operation.path, flags);
      }),
    );
  }

  close(fd: number): Steps<void> {
    return this.#onDescriptor(fd, { method: 'close' }, () => this.descriptors.remove(fd));
  }

  /** Reads from `position`. If that is null, reads from the current position and advances it. */
  read(fd: number, target: Uint8Array, position: number | null): Steps<number> {
    return this.#onDescriptor(fd, { method: 'read' }, (file, request) => {
      if (has(file.flags, O_WRONLY)) throw new Errno('EBADF');
      if (file.inode.kind === 'directory') throw new Errno('EISDIR');
      if (fd === 0) throw this.guest.refuse('reading file descriptor 0', 'read from process.stdin');
      if (file.inode.kind !== 'file') return 0;
      throwIfInjected(request);
      const count = file.inode.contents.read(target, position ?? file.position);
      if (position === null) file.position += count;
      return count;
    });
  }

  write(fd: number, data: Uint8Array, position: number | null): Steps<number> {
    return this.#onDescriptor(fd, { method: 'write', bytes: data.length }, (file, request) => {
      const { inode, flags } = file;
      if (!isWritable(flags)) throw new Errno('EBADF');
      file.output?.(data);
      if (inode.kind !== 'file' || data.length === 0) return data.length;
      const from = has(flags, O_APPEND) ? inode.contents.size : (position ?? file.position);
      const count = this.#write(file, data, from, request);
      if (position === null) file.position = from + count;
      if (has(flags, O_SYNC | O_DSYNC)) this.fileSystem.sync(inode);
      return count;
    });
  }

  fsync(fd: number, syscall = 'fsync'): Steps<void> {
    return this.#onDescriptor(fd, { method: 'fsync', failsAs: { syscall } }, (file, request) => {
      if (file.inode.kind === 'special') throw new Errno('EINVAL');
      throwIfInjected(request);
      this.fileSystem.sync(file.inode);
    });
  }

  ftruncate(fd: number, bytes: number): Steps<void> {
    const description = { method: 'truncate', bytes, failsAs: { syscall: 'ftruncate' } } as const;
    return this.#onDescriptor(fd, description, ({ inode, flags }, request) => {
      if (inode.kind !== 'file' || !isWritable(flags)) throw new Errno('EINVAL');
      this.fileSystem.truncate(inode, bytes, request);
    });
  }

  /** Finds the inode of `target`, and returns the result of calling `look` on it. */
  stat<Result>(target: Target, syscall: string, look: (inode: Inode) => Result): Steps<Result> {
    return this.#onInode(target, 'stat', syscall, look);
  }

  setAttributes(
    target: Target,
    method: 'chmod' | 'chown' | 'utimes',
    changed: Partial<Attributes>,
  ): Steps<void> {
    const prefix = typeof target === 'string' ? '' : typeof target === 'number' ? 'f' : 'l';
    const syscall = `${prefix}${method === 'utimes' ? 'utime' : method}`;
    return this.#onInode(target, method, syscall, (inode, request) =>
      this.fileSystem.setAttributes(inode, changed, request),
    );
  }

  readdir(path: string, syscall = 'scandir'): Steps<readonly (readonly [string, Inode])[]> {
    return this.#onInode(path, 'readdir', syscall, (inode) => {
      if (inode.kind !== 'directory') throw new Errno('ENOTDIR');
      return this.fileSystem.inodes.children(inode);
    });
  }

  readlink(link: string): Steps<string> {
    return this.#onInode({ link }, 'readlink', 'readlink', (inode) => {
      if (inode.kind !== 'symlink') throw new Errno('EINVAL');
      return inode.target;
    });
  }

  realpath(path: string): Steps<string> {
    return this.#onInode(path, 'stat', 'realpath', () => this.#locate(path, 'always').path);
  }

  /**
   * Resolves the path one component at a time, as Node.js does, so that an error names the first one that
   * fails.
   */
  realpathByNames(given: string): Steps<string> {
    let path = '/';
    for (const name of resolve(given).split('/')) {
      path = join(path, name);
      if (this.#peek(path, 'always')?.inode) continue;
      const entry = this.#peek(path, 'never');
      return this.stat(entry?.path ?? path, entry?.inode ? 'stat' : 'lstat', () => path);
    }
    return this.realpath(path);
  }

  /** Returns the real path of the directory. */
  chdir(dest: string): Steps<string> {
    const failsAs = { syscall: 'chdir', path: resolve(), dest };
    return this.#onPath(dest, null, { method: 'stat', failsAs }, () => {
      const at = this.#locate(dest, 'always');
      if (existing(at).kind !== 'directory') throw new Errno('ENOTDIR');
      return resolve(at.path);
    });
  }

  /**
   * Returns the inode, or throws an Errno. This and the next three methods are internal lookups, not system
   * calls.
   */
  find(path: string): Inode {
    return existing(this.#locate(path, 'always'));
  }

  peek(path: string): Inode | null {
    return this.#peek(path, 'always')?.inode ?? null;
  }

  realPathOf(path: string): string {
    return this.#locate(path, 'always').path;
  }

  /** True if the path leads to a file that is not as it is on the real disk. */
  hasWritten(path: string): boolean {
    const inode = this.peek(path);
    return inode?.kind === 'file' && inode.isSimulated;
  }

  mkdir(path: string, mode: number): Steps<void> {
    return this.#onPath(path, null, { method: 'mkdir' }, (request) =>
      this.fileSystem.mkdir(this.#locate(path, 'never'), mode & ~this.umask, request),
    );
  }

  /** Creates the file of a Unix domain socket, as `bind` does. */
  createSocket(path: string): Steps<Inode> {
    return this.#onPath(path, null, { method: 'create' }, (request) =>
      this.fileSystem.createSocket(this.#locate(path, 'never'), 0o777 & ~this.umask, request),
    );
  }

  remove(method: 'unlink' | 'rmdir', path: string): Steps<void> {
    return this.#onPath(path, null, { method }, (request) =>
      this.fileSystem[method](this.#locate(path, 'never'), request),
    );
  }

  rename(path: string, dest: string): Steps<void> {
    return this.#onPath(path, null, twoPaths('rename', path, dest), (request) =>
      this.fileSystem.rename(this.#locate(path, 'never'), this.#locate(dest, 'never'), request),
    );
  }

  link(path: string, dest: string): Steps<void> {
    return this.#onPath(path, null, twoPaths('link', path, dest), (request) => {
      const inode = existing(this.#locate(path, 'before-slash'));
      this.fileSystem.link(inode, this.#locate(dest, 'never'), request);
    });
  }

  symlink(target: string, path: string): Steps<void> {
    const description = { ...twoPaths('symlink', target, path), to: target };
    return this.#onPath(path, null, description, (request) => {
      if (target === '') throw new Errno('ENOENT');
      this.fileSystem.symlink(this.#locate(path, 'never'), target, request);
    });
  }

  #open(at: Location, flags: number, mode: number, request: Request): Inode {
    const as = (method: FileMethod) => ({
      ...request,
      operation: { ...request.operation, method },
    });
    if (has(flags, O_CREAT)) {
      if (at.endsInSlash) throw new Errno('EISDIR');
      if (at.inode === null) return this.fileSystem.createFile(at, mode, as('create'));
      if (has(flags, O_EXCL)) throw new Errno('EEXIST');
    }
    const inode = existing(at);
    if (has(flags, O_DIRECTORY) && inode.kind !== 'directory') throw new Errno('ENOTDIR');
    if (inode.kind === 'symlink') throw new Errno('ELOOP');
    if (inode.kind === 'special')
      throw this.guest.refuse(`the special file ${at.path}`, 'use a regular file');
    const writes = isWritable(flags) || has(flags, O_TRUNC);
    if (inode.kind === 'directory' && (writes || has(flags, O_CREAT))) throw new Errno('EISDIR');
    expectPermission(inode, (has(flags, O_WRONLY) ? 0 : R_OK) | (writes ? W_OK : 0));
    if (inode.kind === 'directory') return inode;
    if (has(flags, O_TRUNC)) this.fileSystem.truncate(inode, 0, as('truncate'));
    else loadIfSizeIsUnknown(inode);
    return inode;
  }

  /**
   * Writes to a file. An injected ENOSPC may let part of the data through, as on a real disk that fills up.
   * That write then returns a short count, and the next write fails.
   */
  #write(file: OpenFile, data: Uint8Array, from: number, request: Request): number {
    const inode = file.inode as File;
    if (file.isOutOfSpace) {
      file.isOutOfSpace = false;
      throw new Errno('ENOSPC', true);
    }
    if (request.injected !== 'ENOSPC') return this.fileSystem.write(inode, data, from, request);
    const inPlace = Math.max(0, Math.min(data.length, inode.contents.size - from));
    const grows = inPlace < data.length;
    const added = grows && this.random.chance(0.5) ? this.random.below(data.length - inPlace) : 0;
    if (inPlace + added === 0) throw new Errno('ENOSPC', true);
    file.isOutOfSpace = grows;
    const part = data.subarray(0, inPlace + added);
    return this.fileSystem.write(inode, part, from, { ...request, injected: null });
  }

  #onInode<Result>(
    target: Target,
    method: FileMethod,
    syscall: string,
    run: (inode: Inode, request: Request) => Result,
  ): Steps<Result> {
    if (typeof target === 'number')
      return this.#onDescriptor(target, { method, failsAs: { syscall } }, (file, request) =>
        run(file.inode, request),
      );
    const path = typeof target === 'string' ? target : target.link;
    const follow = typeof target === 'string' ? 'always' : 'before-slash';
    const description = { method, failsAs: { syscall, path } };
    return this.#onPath(path, this.#peek(path, follow), description, (request) =>
      run(existing(this.#locate(path, follow)), request),
    );
  }

  /** Performs a system call on a path. `found` is what the path currently resolves to, if known. */
  #onPath<Result>(
    path: string,
    found: Location | OpenFile | null,
    { failsAs, ...described }: Description,
    run: (request: Request) => Result,
  ): Steps<Result> {
    const nearest = found?.inode ?? (found !== null && 'parent' in found ? found.parent : null);
    return perform({
      operation: { ...described, path: resolve(path) },
      isObserved: changesDisk(described.method) || nearest?.isSimulated === true,
      failsAs: failsAs ?? { syscall: described.method, path },
      run,
    });
  }

  #onDescriptor<Result>(
    fd: number,
    { failsAs, ...described }: Description,
    run: (file: OpenFile, request: Request) => Result,
  ): Steps<Result> {
    const known = this.descriptors.find(fd);
    const isOnDisk = known !== undefined && known.inode.kind !== 'special';
    return perform({
      operation: { ...described, path: known?.path ?? '' },
      isObserved: isOnDisk && (known.inode.isSimulated || changesDisk(described.method)),
      failsAs: failsAs ?? { syscall: described.method },
      run: (request) => {
        const file = this.descriptors.find(fd);
        if (file === undefined) throw new Errno('EBADF');
        return run(file, request);
      },
    });
  }

  #locate(path: string, follow: Follow): Location {
    expectNoProcessPath(this.guest, path);
    const isRelative = path !== '' && !path.startsWith('/');
    return this.fileSystem.inodes.locate(isRelative ? `${resolve()}/${path}` : path, follow);
  }

  #peek(path: string, follow: Follow): Location | null {
    try {
      return this.#locate(path, follow);
    } catch (error) {
      if (error instanceof Errno) return null;
      throw error;
    }
  }
}

function openFile(inode: Inode, path: string, flags: number): OpenFile {
  return { inode, path, flags, position: 0, isOutOfSpace: false };
}

function twoPaths(method: FileMethod, path: string, dest: string): Description {
  return { method, to: resolve(dest), failsAs: { syscall: method, path, dest } };
}

/** If a real file reports a size of 0, loads its contents now. Files in /proc report 0 but have contents. */
function loadIfSizeIsUnknown(file: File): void {
  if (file.isSimulated || file.realPath === null || file.contents.size > 0) return;
  file.contents = new Contents();
  file.contents.write(realContents(file.realPath), 0);
}

function throwIfInjected({ injected }: Request): void {
  if (injected !== null) throw new Errno(injected, true);
}

function has(flags: number, any: number): boolean {
  return (flags & any) !== 0;
}

function isWritable(flags: number): boolean {
  return (flags & (O_WRONLY | O_RDWR)) !== O_RDONLY;
}
