// An inode as the Stats and Dirent objects of Node.js.

import fs from 'node:fs';
import { outside } from '../../guest/guest.ts';
import { pageBytes } from '../contents.ts';
import type { FileSystem } from '../file-system.ts';
import type { Inode } from '../inodes.ts';
import type { Options } from './arguments.ts';

const times = ['atime', 'mtime', 'ctime', 'birthtime'] as const;
/** The values of uv_dirent_type_t. */
const direntTypes = { file: 1, directory: 2, symlink: 3, socket: 5, special: 6 };

let bigIntPrototype: object | undefined;

export function statsOf(inode: Inode, { bigint }: Options = {}): fs.Stats {
  const { ino, attributes } = inode;
  const size = sizeOf(inode);
  const blocks = Math.ceil(size / pageBytes) * (pageBytes / 512);
  const nlink = linkCountOf(inode);
  const numbers = { dev: 1, ...attributes, nlink, rdev: 0, blksize: pageBytes, ino, size, blocks };
  const dates = times.map((time) => [time, new Date(Math.round(attributes[`${time}Ms`]))]);
  if (!bigint)
    return Object.setPrototypeOf({ ...numbers, ...Object.fromEntries(dates) }, fs.Stats.prototype);
  // Node.js does not export this class.
  bigIntPrototype ??= Object.getPrototypeOf(outside(() => fs.statSync('/', { bigint: true })));
  const nanoseconds = times.map((time) => {
    const microseconds = BigInt(Math.round(attributes[`${time}Ms`] * 1000));
    return [`${time}Ns`, microseconds * 1000n];
  });
  const fields = { ...asBigInts(numbers), ...Object.fromEntries([...nanoseconds, ...dates]) };
  return Object.setPrototypeOf(fields, bigIntPrototype ?? null);
}

/** What `fs.watchFile` reports for a missing file. */
export function emptyStats({ inodes }: FileSystem, options: Options): fs.Stats {
  const stats = statsOf(inodes.root, options);
  const zero = options.bigint ? 0n : 0;
  for (const [name, value] of Object.entries(stats))
    Reflect.set(stats, name, typeof value === 'object' ? new Date(0) : zero);
  return stats;
}

export function fileSystemStatsOf(fileSystem: FileSystem, { bigint }: Options): object {
  const all = fileSystem.capacityPages;
  const free = fileSystem.countFreePages();
  const space = { bsize: pageBytes, blocks: all, bfree: free, bavail: free };
  const numbers = { type: 0, ...space, files: all, ffree: free };
  return bigint ? asBigInts(numbers) : numbers;
}

export function direntOf(name: string | Buffer, inode: Inode, parentPath: string): fs.Dirent {
  const isSocket = (inode.attributes.mode & fs.constants.S_IFMT) === fs.constants.S_IFSOCK;
  return Reflect.construct(fs.Dirent, [
    name,
    direntTypes[isSocket ? 'socket' : inode.kind],
    parentPath,
  ]);
}

function sizeOf(inode: Inode): number {
  if (inode.kind === 'file') return inode.contents.size;
  if (inode.kind === 'symlink') return Buffer.byteLength(inode.target);
  return inode.kind === 'directory' ? pageBytes : 0;
}

/** A directory is also linked by its own `.`, and by the `..` of each subdirectory. */
function linkCountOf(inode: Inode): number {
  const { nlink } = inode.attributes;
  if (inode.kind !== 'directory' || nlink === 0) return nlink;
  return 2 + [...inode.entries.values()].filter((child) => child?.kind === 'directory').length;
}

function asBigInts(numbers: Readonly<Record<string, number>>): object {
  const entries = Object.entries(numbers);
  return Object.fromEntries(entries.map(([name, value]) => [name, BigInt(Math.trunc(value))]));
}
