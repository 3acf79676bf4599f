// The changes that programs can make to a disk. Each checks its preconditions in the same order as Linux,
// so that it fails with the same error, and is then journaled with a function that undoes it.

import { constants } from 'node:fs';
import type { Random } from '../../core/model/random.ts';
import type {
  FileOperation,
  InjectedErrorCode,
  Loss,
} from '../../verification/trace/file-operation.ts';
import { Contents, pageBytes } from './contents.ts';
import { Errno } from './errors.ts';
import {
  type Attributes,
  type Directory,
  existing,
  expectPermission,
  type File,
  type Inode,
  Inodes,
  isDots,
  type Location,
} from './inodes.ts';
import { Journal } from './journal.ts';
import { Watches } from './watches.ts';

/** The circumstances of one system call. */
export interface Request {
  readonly operation: FileOperation;
  readonly nowMs: number;
  /** The error to inject, if any. It is thrown only if the call would otherwise have succeeded. */
  readonly injected: InjectedErrorCode | null;
}

export interface FileSystemOptions {
  /** The program's own directory. It starts out empty, whatever the real one contains. */
  readonly directory: string;
  readonly capacityBytes: number;
  readonly originMs: number;
  /** Returns the inodes that are open. They take up space even after they have been unlinked. */
  readonly openInodes: () => readonly Inode[];
}

type Entry = readonly [location: Location, inode: Inode | null];

export class FileSystem {
  readonly inodes: Inodes;
  readonly capacityPages: number;
  readonly watches = new Watches();
  readonly #journal = new Journal();
  readonly #openInodes: () => readonly Inode[];
  /**
   * An upper bound on the pages in use. It is not lowered when pages are freed. Instead, the pages are
   * recounted when the disk seems full.
   */
  #usedPages = 0;

  constructor({ directory, capacityBytes, originMs, openInodes }: FileSystemOptions) {
    this.inodes = new Inodes(originMs);
    this.capacityPages = Math.floor(capacityBytes / pageBytes);
    this.#openInodes = openInodes;
    let path = '';
    for (const each of directory.split('/').slice(1)) {
      path += `/${each}`;
      const { parent, name, inode } = this.inodes.locate(path, 'always');
      if (inode?.kind !== 'directory' || path === directory)
        parent.entries.set(name, this.#newDirectory(0o755, originMs));
    }
  }

  createFile(at: Location, mode: number, request: Request): File {
    const body = { kind: 'file', contents: new Contents() } as const;
    const file = this.inodes.create(body, mode & 0o7777, request.nowMs);
    this.#add(at, file, request);
    return file;
  }

  mkdir(at: Location, mode: number, request: Request): void {
    this.#add(at, this.#newDirectory(mode, request.nowMs), request);
  }

  symlink(at: Location, target: string, request: Request): void {
    this.#add(at, this.inodes.create({ kind: 'symlink', target }, 0o777, request.nowMs), request);
  }

  createSocket(at: Location, mode: number, request: Request): Inode {
    const socket = this.inodes.create({ kind: 'special' }, mode, request.nowMs);
    update(socket, { mode: constants.S_IFSOCK | mode });
    this.#add(at, socket, request);
    return socket;
  }

  link(inode: Inode, at: Location, request: Request): void {
    expectFree(at, false);
    if (inode.kind === 'directory') throw new Errno('EPERM');
    this.#allocate(1);
    this.#setEntries([[at, inode]], request);
  }

  unlink(at: Location, request: Request): void {
    if (existing(at).kind === 'directory') throw new Errno('EISDIR');
    this.#setEntries([[at, null]], request);
  }

  rmdir(at: Location, request: Request): void {
    if (isDots(at.name)) throw new Errno(at.name === '.' ? 'EINVAL' : 'ENOTEMPTY');
    this.#expectEmptyDirectory(existing(at));
    this.#setEntries([[at, null]], request);
  }

  rename(from: Location, to: Location, request: Request): void {
    if (isDots(from.name) || isDots(to.name)) throw new Errno('EBUSY');
    const moved = existing(from);
    const replaced = to.inode;
    if (moved.kind !== 'directory' && to.endsInSlash) throw new Errno('ENOTDIR');
    if (to.ancestors.some((each) => each === moved)) throw new Errno('EINVAL');
    if (from.ancestors.some((each) => each === replaced)) throw new Errno('ENOTEMPTY');
    if (moved === replaced) return;
    if (moved.kind === 'directory' && replaced !== null) this.#expectEmptyDirectory(replaced);
    else if (replaced?.kind === 'directory') throw new Errno('EISDIR');
    const removal: Entry = [from, null];
    this.#setEntries([removal, [to, moved]], request);
  }

  setAttributes(inode: Inode, changed: Partial<Attributes>, request: Request): void {
    this.#change([inode], request, () => {
      const type = inode.attributes.mode & constants.S_IFMT;
      update(inode, {
        ...changed,
        mode: type | ((changed.mode ?? inode.attributes.mode) & 0o7777),
      });
      return () => undefined;
    });
    this.watches.onChange('attrib', inode);
  }

  truncate(file: File, size: number, request: Request): void {
    const { contents } = file;
    this.#change([file], request, () => {
      this.#journal.truncate(file, size);
      update(file, { mtimeMs: request.nowMs });
      return () => {
        file.contents = contents;
      };
    });
    this.watches.onChange('modify', file);
  }

  /** Writes as much as there is space for, and returns the number of bytes written. */
  write(file: File, data: Uint8Array, position: number, request: Request): number {
    const gaps = file.contents.gapsIn(position, position + data.length);
    const firstWithoutSpace = gaps[this.#allocateUpTo(gaps.length)];
    const part =
      firstWithoutSpace === undefined ? data : data.subarray(0, firstWithoutSpace - position);
    if (part.length === 0) throw new Errno('ENOSPC');
    this.#change([file], request, () => {
      update(file, { mtimeMs: request.nowMs });
      return this.#journal.write(file, part, position);
    });
    this.watches.onChange('modify', file);
    return part.length;
  }

  sync(inode: Inode): void {
    this.#journal.sync(inode);
  }

  cutPower(random: Random, nowMs: number, hitsOneFile = false): readonly Loss[] {
    this.#journal.writeBackIfDue(nowMs);
    const paths = () => this.inodes.paths();
    const losses = hitsOneFile
      ? this.#journal.damageOneFile(random, paths())
      : this.#journal.cutPower(random, paths);
    this.countFreePages();
    return losses;
  }

  /**
   * Recounts the free pages. Each name costs a page, so that creating endless empty files also fills the
   * disk.
   */
  countFreePages(): number {
    this.#usedPages = 0;
    for (const inode of new Set([...this.inodes.paths().keys(), ...this.#openInodes()]))
      if (inode.isSimulated)
        this.#usedPages +=
          inode.attributes.nlink + (inode.kind === 'file' ? inode.contents.pageCount : 0);
    return Math.max(0, this.capacityPages - this.#usedPages);
  }

  #newDirectory(mode: number, nowMs: number): Directory {
    const body = { kind: 'directory', entries: new Map() } as const;
    return this.inodes.create(body, mode & 0o1777, nowMs);
  }

  #expectEmptyDirectory(inode: Inode): void {
    if (inode.kind !== 'directory') throw new Errno('ENOTDIR');
    if (this.inodes.children(inode).length > 0) throw new Errno('ENOTEMPTY');
  }

  #add(at: Location, inode: Inode, request: Request): void {
    expectFree(at, inode.kind === 'directory');
    this.#allocate(1);
    update(inode, { nlink: 0 });
    this.#setEntries([[at, inode]], request);
  }

  #allocate(pages: number): void {
    if (this.#allocateUpTo(pages) < pages) throw new Errno('ENOSPC');
  }

  #allocateUpTo(pages: number): number {
    const fits = this.#usedPages + pages <= this.capacityPages;
    const granted = fits ? pages : Math.min(pages, this.countFreePages());
    this.#usedPages += granted;
    return granted;
  }

  #setEntries(entries: readonly Entry[], request: Request): void {
    for (const [{ parent }] of entries) expectPermission(parent, constants.W_OK);
    const inodes = entries.flatMap(([at, inode]) =>
      [at.parent, at.inode ?? [], inode ?? []].flat(),
    );
    this.#change(inodes, request, () => {
      for (const [at, inode] of entries) {
        setEntry(at, inode);
        update(at.parent, { mtimeMs: request.nowMs });
        if (at.inode) update(at.inode, { nlink: at.inode.attributes.nlink - 1 });
        if (inode) update(inode, { nlink: inode.attributes.nlink + 1 });
      }
      return () => {
        for (const [at] of entries) setEntry(at, at.inode);
      };
    });
    this.watches.onEntries(entries, request.operation.method === 'link');
  }

  /**
   * Makes a change by calling `apply`, and records it in the journal so that a power cut can undo it. `apply`
   * returns the undo function. The attributes of `inodes` are saved and restored here.
   */
  #change(inodes: readonly Inode[], request: Request, apply: () => () => void): void {
    const { operation, nowMs, injected } = request;
    if (injected !== null) throw new Errno(injected, true);
    this.#journal.writeBackIfDue(nowMs);
    const before = inodes.map((inode) => [inode, inode.attributes] as const);
    for (const inode of inodes) {
      inode.isSimulated = true;
      update(inode, { ctimeMs: nowMs });
    }
    const undoRest = apply();
    const undo = (): void => {
      undoRest();
      for (const [inode, attributes] of before) inode.attributes = attributes;
    };
    this.#journal.record({
      operation: operation.method === 'write' ? null : operation,
      inodes,
      undo,
    });
  }
}

function expectFree({ inode, endsInSlash }: Location, isForDirectory: boolean): void {
  if (inode !== null) throw new Errno('EEXIST');
  if (endsInSlash && !isForDirectory) throw new Errno('ENOENT');
}

function setEntry({ parent, name }: Location, inode: Inode | null): void {
  if (inode === null && parent.realPath === null) parent.entries.delete(name);
  else parent.entries.set(name, inode);
}

function update(inode: Inode, changed: Partial<Attributes>): void {
  inode.attributes = { ...inode.attributes, ...changed };
}
