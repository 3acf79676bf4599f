// The files, directories and links of one disk, and how a path leads to them. The tree begins as a view of
// the real one: a real file gets an inode when it is first looked up, and all changes go to that inode.

import { constants } from 'node:fs';
import { join } from 'node:path';
import { Contents } from './contents.ts';
import { Errno } from './errors.ts';
import { realLinkTarget, realNames, realStats } from './real-files.ts';

export interface Attributes {
  /** The type and the permissions. */
  readonly mode: number;
  readonly nlink: number;
  readonly uid: number;
  readonly gid: number;
  readonly atimeMs: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;
  readonly birthtimeMs: number;
}

interface Common {
  readonly ino: number;
  /** The path of the underlying real file, or null if the program created the inode. */
  readonly realPath: string | null;
  /** False while the inode is an unmodified real file. */
  isSimulated: boolean;
  attributes: Attributes;
}

type Body =
  | { readonly kind: 'file'; contents: Contents }
  /** An entry that is null hides the real file of that name. */
  | { readonly kind: 'directory'; readonly entries: Map<string, Inode | null> }
  | { readonly kind: 'symlink'; readonly target: string }
  /** A device, a pipe or a socket. */
  | { readonly kind: 'special' };

export type Inode = Common & Body;
export type File = Inode & { readonly kind: 'file' };
export type Directory = Inode & { readonly kind: 'directory' };

/** The result of resolving a path. All components except the last one exist. */
export interface Location {
  /** The directories from the root down to `parent`. */
  readonly ancestors: readonly Directory[];
  readonly parent: Directory;
  /** `.` or `..` if the path does not end in the name of an entry. */
  readonly name: string;
  readonly inode: Inode | null;
  readonly endsInSlash: boolean;
  /** The resolved path, without symbolic links. */
  readonly path: string;
}

/**
 * When a symbolic link at the end of a path is followed: always (`stat`), only if a slash comes after it
 * (`lstat`), or never (`unlink`).
 */
export type Follow = 'always' | 'before-slash' | 'never';

const typeBits = {
  file: constants.S_IFREG,
  directory: constants.S_IFDIR,
  symlink: constants.S_IFLNK,
  special: constants.S_IFCHR,
};
const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
/** The limits of Linux. */
const symlinksMax = 40;
const nameBytesMax = 255;
const pathBytesMax = 4095;

export class Inodes {
  readonly root: Directory;
  /** The timestamp given to all real files, whose own timestamps would differ between checkouts. */
  readonly #originMs: number;
  #count = 1;

  constructor(originMs: number) {
    // Make real files older than anything that a program writes.
    this.#originMs = originMs - 60_000;
    this.root = this.#fromReal('/') as Directory;
  }

  create<Kind extends Body>(body: Kind, permissions: number, nowMs: number): Common & Kind {
    const times = { atimeMs: nowMs, mtimeMs: nowMs, ctimeMs: nowMs, birthtimeMs: nowMs };
    const attributes = { mode: typeBits[body.kind] | permissions, nlink: 1, ...owner, ...times };
    return { ino: ++this.#count, realPath: null, isSimulated: true, attributes, ...body };
  }

  /** `path` is absolute. */
  locate(path: string, follow: Follow): Location {
    if (path === '') throw new Errno('ENOENT');
    if (Buffer.byteLength(path) > pathBytesMax) throw new Errno('ENAMETOOLONG');
    const trail: { readonly name: string; readonly directory: Directory }[] = [];
    const remaining = namesIn(path);
    let endsInSlash = path.endsWith('/');
    for (let symlinks = 0; ;) {
      const name = remaining.shift() ?? '.';
      if (name === '..') trail.pop();
      const parent = trail.at(-1)?.directory ?? this.root;
      const inode = isDots(name) ? parent : this.child(parent, name);
      const isLast = remaining.length === 0;
      const follows = !isLast || follow === 'always' || (follow === 'before-slash' && endsInSlash);
      if (inode?.kind === 'symlink' && follows) {
        if (++symlinks > symlinksMax) throw new Errno('ELOOP');
        if (inode.target.startsWith('/')) trail.length = 0;
        endsInSlash ||= isLast && inode.target.endsWith('/');
        remaining.unshift(...namesIn(inode.target));
      } else if (isLast) {
        const ancestors = [this.root, ...trail.map(({ directory }) => directory)];
        const found = join('/', ...trail.map((step) => step.name), isDots(name) ? '' : name);
        return { ancestors, parent, name, inode, endsInSlash, path: found };
      } else if (inode?.kind !== 'directory') throw new Errno(inode ? 'ENOTDIR' : 'ENOENT');
      else if (!isDots(name)) trail.push({ name, directory: inode });
    }
  }

  child({ entries, realPath }: Directory, name: string): Inode | null {
    if (Buffer.byteLength(name) > nameBytesMax) throw new Errno('ENAMETOOLONG');
    if (realPath !== null && !entries.has(name))
      entries.set(name, this.#fromReal(join(realPath, name)));
    return entries.get(name) ?? null;
  }

  /** Like `locate` for a path without symbolic links, but it does not look at real files. */
  known(path: string): Inode | undefined {
    let inode: Inode | null | undefined = this.root;
    for (const name of namesIn(path))
      inode = inode?.kind === 'directory' ? inode.entries.get(name) : undefined;
    return inode ?? undefined;
  }

  /** Sorted by name. */
  children(directory: Directory): readonly (readonly [string, Inode])[] {
    const { entries, realPath } = directory;
    const names = new Set([...entries.keys(), ...(realPath === null ? [] : realNames(realPath))]);
    return [...names].sort().flatMap((name) => {
      const inode = this.child(directory, name);
      return inode === null ? [] : [[name, inode] as const];
    });
  }

  /** All inodes that have a name, each with one of its paths. */
  paths(): ReadonlyMap<Inode, string> {
    const paths = new Map<Inode, string>([[this.root, '']]);
    for (const [inode, path] of paths)
      if (inode.kind === 'directory')
        for (const [name, child] of inode.entries) if (child) paths.set(child, `${path}/${name}`);
    return paths;
  }

  #fromReal(realPath: string): Inode | null {
    const stats = realStats(realPath);
    if (stats === undefined) return null;
    let body: Body = { kind: 'special' };
    if (stats.isFile()) body = { kind: 'file', contents: new Contents(realPath, stats.size) };
    if (stats.isDirectory()) body = { kind: 'directory', entries: new Map() };
    if (stats.isSymbolicLink()) body = { kind: 'symlink', target: realLinkTarget(realPath) };
    const inode = this.create(body, 0, this.#originMs);
    const attributes = { ...inode.attributes, mode: stats.mode };
    return { ...inode, realPath, isSimulated: false, attributes };
  }
}

export function existing({ inode, endsInSlash }: Location): Inode {
  if (inode === null) throw new Errno('ENOENT');
  if (endsInSlash && inode.kind !== 'directory') throw new Errno('ENOTDIR');
  return inode;
}

/**
 * Throws unless the access is permitted. The program owns all files, so only the owner's bits count, and
 * root may do anything. Real files are not checked, because their permissions are meant for another owner.
 */
export function expectPermission({ realPath, attributes }: Inode, wanted: number): void {
  if (owner.uid !== 0 && realPath === null && (wanted & ~(attributes.mode >> 6)) !== 0)
    throw new Errno('EACCES');
}

export function isDots(name: string): boolean {
  return name === '.' || name === '..';
}

function namesIn(path: string): string[] {
  return path.split('/').filter((name) => name !== '');
}
