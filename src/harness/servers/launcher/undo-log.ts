// The undo logs that undo-log.c writes, and how a power cut applies them. Afterwards each file has the size
// and the bytes that it had when it was last synced. Only files with all their names inside the node's
// directory are changed.

import {
  type BigIntStats,
  chmodSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  realpathSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Loss } from '../../../cluster/nodes/node-manager.ts';
import { hasCode } from '../../../foundation/atomic-files.ts';
import { succeeds } from '../../../foundation/if-possible.ts';

export interface UndoPlace {
  /** The node's directory. */
  readonly data: string;
  /** The directory of the logs. */
  readonly logs: string;
  /** The file in which the launcher says why the logs cannot be trusted. */
  readonly problem: string;
}

/** `Record` in undo-log.c. The old bytes follow it in the log, at `position`. */
interface UndoRecord {
  readonly fileSize: number;
  readonly offset: number;
  readonly length: number;
  readonly position: number;
}

/** The marks of undo-log.c, which lie among the logs. */
const syncMark = 'synced';
const delayMark = 'delay';
const renameMarkEnd = '.renamed';
const recordBytes = 24;
const problemBytesMax = 200;
/** A file is restored in blocks of this size, so that memory does not depend on the size of its log. */
const blockBytes = 64 << 10;
/** Only the beginning of a file is searched, because a mapped one can be terabytes of holes. */
const searchedBytesMax = 256 << 20;

/**
 * Forgets the old logs, and returns the launcher's arguments. What is in the directory now counts as synced,
 * because other programs may have changed and synced it while the node was down.
 */
export function startUndoLogs({ data, logs, problem }: UndoPlace): readonly string[] {
  rmSync(logs, { recursive: true, force: true });
  mkdirSync(logs, { mode: 0o700 });
  // The blanks reserve the space that the launcher needs to report a full disk.
  writeFileSync(problem, ' '.repeat(problemBytesMax), { mode: 0o600 });
  return ['-d', `${realpathSync(data)}/`, '-l', logs, '-p', problem];
}

/** Makes everything that has been written so far durable, as `sync` does. The server may be running. */
export function deleteUndoLogs({ logs }: UndoPlace): void {
  for (const entry of readdirSync(logs, { withFileTypes: true }))
    if (entry.isFile()) rmSync(join(logs, entry.name), { force: true });
}

/** Resets `syncCount` to zero. */
export function deleteSyncMark({ logs }: UndoPlace): void {
  rmSync(join(logs, syncMark), { force: true });
}

/** Makes the next sync wait for a second. Returns false if that fails, which only makes a cut lose less. */
export function createDelayMark({ logs }: UndoPlace): boolean {
  return succeeds(() => writeFileSync(join(logs, delayMark), '', { flag: 'wx' }));
}

/** Returns why the logs cannot be trusted, or null if they can. */
export function readProblem({ problem }: UndoPlace): string | null {
  return readFileSync(problem, 'utf8').trim() || null;
}

/** The functions that open the files of a node, and must therefore run as its user. */
export const fileTasks = { applyUndoLogs, findFilesWith };

/** Drops the unsynced writes. All processes of the node must have ended, and there must be no problem. */
export function applyUndoLogs(place: UndoPlace): Loss {
  const logs = new Map(
    readdirSync(place.logs, { withFileTypes: true }).map((log) => [log.name, log]),
  );
  const startedNs = lstatSync(place.problem, { bigint: true }).mtimeNs;
  const dropped: [name: string, bytes: number][] = [];
  const mappedFiles: string[] = [];
  const renamedFiles: string[] = [];
  const outsideFiles = [...logs.values()]
    .filter((log) => log.isSymbolicLink())
    .map(({ name }) => readlinkSync(join(place.logs, name)))
    .filter((path) => existsSync(path) && !/^\/(proc|sys)\//.test(path));
  let hasWritten = false;
  for (const [key, { path, stats, names }] of findFiles(place.data)) {
    const name = String(path).slice(place.data.length + 1);
    hasWritten ||= stats.mtimeNs > startedNs;
    if (logs.has(`${key}${renameMarkEnd}`)) renamedFiles.push(name);
    if (logs.get(key)?.isDirectory()) mappedFiles.push(name);
    else if (logs.has(key) && names === stats.nlink)
      dropped.push([name, restoreFile(path, Number(stats.mode), join(place.logs, key))]);
    else if (logs.has(key)) outsideFiles.push(name);
  }
  return {
    droppedBytes: dropped.reduce((sum, [, bytes]) => sum + bytes, 0),
    droppedByFile: Object.fromEntries(dropped.filter(([, bytes]) => bytes > 0)),
    mappedFiles,
    renamedFiles,
    outsideFiles,
    hasWritten,
    hasSynced: logs.has(syncMark),
    syncCount: logs.has(syncMark) ? lstatSync(join(place.logs, syncMark)).size : 0,
  };
}

/** Lists the files of the node that have this text in their name or content. The server may be running. */
function findFilesWith({ data }: UndoPlace, text: string): readonly string[] {
  const block = Buffer.alloc(blockBytes + Buffer.byteLength(text));
  const hasText = (file: number): boolean => {
    for (let position = 0; position < searchedBytesMax; position += blockBytes) {
      const length = readSync(file, block, { position });
      if (block.subarray(0, length).includes(text)) return true;
      if (length < block.length) break;
    }
    return false;
  };
  return [...findFiles(data).values()].flatMap(({ path }) => {
    const name = String(path).slice(data.length + 1);
    const search = () => withOpenFile(path, constants.O_RDONLY, hasText);
    return name.includes(text) || unlessDeleted(search) ? [name] : [];
  });
}

function unlessDeleted<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (cause) {
    if (hasCode(cause, 'ENOENT')) return null;
    throw cause;
  }
}

interface FoundFile {
  /** In bytes, because a name need not be valid UTF-8. */
  readonly path: Buffer;
  readonly stats: BigIntStats;
  /** How many of its hard links are in the directory. */
  names: bigint;
}

/** Finds the regular files below `directory` by their `Key` in undo-log.c. It follows no symbolic links. */
function findFiles(directory: string): ReadonlyMap<string, FoundFile> {
  const files = new Map<string, FoundFile>();
  const visit = (path: Buffer): void => {
    const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false });
    const names = stats?.isDirectory() ? unlessDeleted(() => readdirSync(path, 'buffer')) : null;
    for (const name of names ?? []) visit(Buffer.concat([path, Buffer.from('/'), name]));
    if (!stats?.isFile()) return;
    const key = `${stats.dev}-${stats.ino}-${stats.birthtimeNs}`;
    const file = files.get(key) ?? { path, stats, names: 0n };
    file.names += 1n;
    files.set(key, file);
  };
  visit(Buffer.from(directory));
  return files;
}

/** Returns the number of bytes that the file has lost. */
function restoreFile(path: Buffer, mode: number, logPath: string): number {
  const ownerMayWrite = constants.S_IRUSR | constants.S_IWUSR;
  const isProtected = (mode & ownerMayWrite) !== ownerMayWrite;
  if (isProtected) chmodSync(path, mode | ownerMayWrite);
  try {
    return withOpenFile(logPath, constants.O_RDONLY, (log) =>
      withOpenFile(path, constants.O_RDWR, (file) => undoWrites(file, log)),
    );
  } finally {
    if (isProtected) chmodSync(path, mode);
  }
}

function withOpenFile<Result>(
  path: Buffer | string,
  flags: number,
  use: (file: number) => Result,
): Result {
  const file = openSync(path, flags | constants.O_NOFOLLOW);
  try {
    return use(file);
  } finally {
    closeSync(file);
  }
}

function undoWrites(file: number, log: number): number {
  const records = readRecords(log);
  const { size } = fstatSync(file);
  const syncedSize = records[0]?.fileSize ?? size;
  // The launcher has deleted the log at each truncation by the server, so another program has replaced these
  // bytes, and may have synced them.
  if (size < syncedSize) return 0;
  let dropped = size - syncedSize;
  if (dropped > 0) ftruncateSync(file, syncedSize);
  for (const [start, overlapping] of recordsByBlock(records, syncedSize)) {
    const current = Buffer.alloc(Math.min(blockBytes, syncedSize - start));
    readSync(file, current, { position: start });
    const synced = Buffer.from(current);
    for (const { offset, length, position } of overlapping.toReversed()) {
      const from = Math.max(offset, start);
      const until = Math.min(offset + length, start + synced.length);
      readSync(log, synced, from - start, until - from, position + from - offset);
    }
    dropped += synced.reduce((sum, byte, at) => sum + Number(byte !== current[at]), 0);
    for (let at = 0; at < synced.length;) at += writeSync(file, synced, at, undefined, start + at);
  }
  return dropped;
}

/** Ignores an incomplete last record. The launcher was killed while it wrote that, so its write never ran. */
function readRecords(log: number): readonly UndoRecord[] {
  const { size } = fstatSync(log);
  const header = Buffer.alloc(recordBytes);
  const records: UndoRecord[] = [];
  for (let at = 0; readSync(log, header, { position: at }) === recordBytes;) {
    const field = (index: number) => Number(header.readBigInt64LE(8 * index));
    const record = {
      fileSize: field(0),
      offset: field(1),
      length: field(2),
      position: at + recordBytes,
    };
    at = record.position + record.length;
    if (at <= size) records.push(record);
  }
  return records;
}

/** Groups the records by the offsets of the blocks that they touch in the first `size` bytes. */
function recordsByBlock(records: readonly UndoRecord[], size: number) {
  const blocks = new Map<number, UndoRecord[]>();
  for (const record of records) {
    const end = Math.min(record.offset + record.length, size);
    for (let at = record.offset; at < end; at += blockBytes - (at % blockBytes)) {
      const start = at - (at % blockBytes);
      const block = blocks.get(start) ?? [];
      block.push(record);
      blocks.set(start, block);
    }
  }
  return blocks;
}
