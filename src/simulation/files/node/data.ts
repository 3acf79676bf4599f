// The functions of `node:fs` that read and write the data of files.

import { constants } from 'node:fs';
import { attributedTo, throwIfAborted } from '../errors.ts';
import type { Inode } from '../inodes.ts';
import { awaited, type Steps, unless } from '../steps.ts';
import type { SystemCalls } from '../system-calls.ts';
import {
  bytesOf,
  descriptorOf,
  expectBoolean,
  flagsOf,
  integerOf,
  modeOf,
  type Options,
  optionsOf,
  outOfRange,
  pathOf,
  viewOf,
  wrongType,
  wrongValue,
} from './arguments.ts';

const { COPYFILE_EXCL, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;

/** The buffer sizes and the file size limit that Node.js uses for reading. */
const defaultReadBytes = 16_384;
const chunkBytes = 512 * 1024;
const readFileBytesMax = 2 ** 31 - 1;

interface Range {
  readonly buffer?: unknown;
  readonly offset?: unknown;
  readonly length?: unknown;
  readonly position?: unknown;
}

export function* read(calls: SystemCalls, given: unknown, first?: unknown, ...rest: unknown[]) {
  const fd = descriptorOf(given);
  const hasBuffer = ArrayBuffer.isView(first) || (first !== undefined && typeof first !== 'object');
  const range: Range = hasBuffer ? { ...rangeOf(rest), buffer: first } : (first ?? {});
  const { buffer = Buffer.alloc(defaultReadBytes) } = range;
  const view = viewOf(buffer);
  if (view.length === 0 && range.length)
    throw wrongValue('buffer', buffer, 'is empty and cannot be written');
  const target = partOf(view, range);
  const bytesRead = yield* calls.read(fd, target, readPositionOf(range.position));
  return { bytesRead, buffer };
}

/**
 * Unlike the asynchronous forms, `readSync` requires a buffer, and a single further argument must be an
 * options object.
 */
export function readSync(calls: SystemCalls, fd: unknown, buffer?: unknown, ...rest: unknown[]) {
  const [options] = rest;
  descriptorOf(fd);
  viewOf(buffer);
  const isObject = typeof options === 'object' && !Array.isArray(options);
  if (rest.length === 1 && options !== undefined && !isObject)
    throw wrongType('options', 'of type object', options);
  return read(calls, fd, buffer, ...rest);
}

export function* readv(calls: SystemCalls, fd: unknown, buffers: unknown, position?: unknown) {
  const views = viewsOf(buffers);
  const all = Buffer.concat(views);
  const bytesRead = yield* calls.read(descriptorOf(fd), all, positionOf(position));
  let offset = 0;
  for (const view of views) offset += all.copy(view, 0, offset);
  return { bytesRead, buffers };
}

export function* write(calls: SystemCalls, fd: unknown, buffer: unknown, ...rest: unknown[]) {
  const isText = typeof buffer === 'string';
  if (isText && rest[1] === 'hex' && buffer.length % 2 !== 0)
    throw wrongValue('encoding', 'hex', `is invalid for data of length ${buffer.length}`);
  const range = isText ? { position: rest[0] } : rangeOf(rest);
  const data = isText ? bytesOf(buffer, rest[1]) : partOf(bytesOf(buffer, null, 'buffer'), range);
  integerOf('length', data.length, 0, 2 ** 31 - 1);
  const bytesWritten = yield* calls.write(descriptorOf(fd), data, positionOf(range.position));
  return { bytesWritten, buffer };
}

export function* writev(calls: SystemCalls, fd: unknown, buffers: unknown, position?: unknown) {
  const data = Buffer.concat(viewsOf(buffers));
  const bytesWritten = yield* calls.write(descriptorOf(fd), data, positionOf(position));
  return { bytesWritten, buffers };
}

export function* readFile(calls: SystemCalls, file: unknown, given?: unknown) {
  const { encoding, flag, signal } = optionsOf(given);
  throwIfAborted(signal);
  const data = yield* withFile(calls, file, [flagsOf(flag, 'r')], (fd) => readAll(calls, fd));
  throwIfAborted(signal);
  return encoding && encoding !== 'buffer' ? data.toString(encoding) : data;
}

export function writeFile(calls: SystemCalls, file: unknown, data: unknown, given?: unknown) {
  const options = optionsOf(given);
  return writeChunks(calls, file, [bytesOf(data, options.encoding)].values(), options);
}

/** In the promise form, the data can also be a stream or another iterable. */
export function writeIterable(calls: SystemCalls, file: unknown, data: unknown, given?: unknown) {
  const iterate = Object(data)[Symbol.asyncIterator] ?? Object(data)[Symbol.iterator];
  if (iterate === undefined || typeof data === 'string' || ArrayBuffer.isView(data))
    return writeFile(calls, file, data, given);
  return writeChunks(calls, file, iterate.call(data), optionsOf(given));
}

/** Derives `appendFile` from a `writeFile` function. */
export function appending(writeWhole: typeof writeFile): typeof writeFile {
  return (calls, file, data, given) => {
    const options = optionsOf(given);
    return writeWhole(calls, file, data, { ...options, flag: options.flag || 'a' });
  };
}

export function ftruncate(calls: SystemCalls, fd: unknown, length?: unknown): Steps<void> {
  return calls.ftruncate(descriptorOf(fd), lengthOf(length));
}

export function truncate(calls: SystemCalls, path: unknown, length?: unknown): Steps<void> {
  const bytes = lengthOf(length);
  return withFile(calls, pathOf(path), [O_RDWR], (fd) => calls.ftruncate(fd, bytes));
}

export function* copyFile(calls: SystemCalls, from: unknown, to: unknown, mode?: unknown) {
  const path = pathOf(from, 'src');
  const dest = pathOf(to, 'dest');
  const isExclusive = (integerOf('mode', mode ?? 0, 0, 7) & COPYFILE_EXCL) !== 0;
  try {
    yield* withFile(calls, path, [O_RDONLY], (fd) => copyTo(calls, fd, dest, isExclusive));
  } catch (error) {
    throw attributedTo({ syscall: 'copyfile', path, dest }, error);
  }
}

function* copyTo(calls: SystemCalls, from: number, dest: string, isExclusive: boolean) {
  const itself = (inode: Inode): Inode => inode;
  const source = yield* calls.stat(from, 'fstat', itself);
  const target = isExclusive ? null : yield* unless(['ENOENT'], calls.stat(dest, 'stat', itself));
  if (source === target) return;
  const { mode } = source.attributes;
  const flags = O_WRONLY | O_CREAT | (isExclusive ? O_EXCL : O_TRUNC);
  yield* withFile(calls, dest, [flags, mode], function* (fd) {
    try {
      yield* calls.setAttributes(fd, 'chmod', { mode });
      yield* writeAll(calls, fd, yield* readAll(calls, from));
    } catch (error) {
      // libuv leaves no partial copy behind.
      yield* unless(['ENOENT', 'EIO'], calls.remove('unlink', dest));
      throw error;
    }
  });
}

function* writeChunks(
  calls: SystemCalls,
  file: unknown,
  chunks: Iterator<unknown> | AsyncIterator<unknown>,
  { encoding, flag, mode, flush, signal }: Options,
): Steps<void> {
  expectBoolean('options.flush', flush ?? undefined);
  throwIfAborted(signal);
  yield* withFile(calls, file, [flagsOf(flag || null, 'w'), modeOf(mode, 0o666)], function* (fd) {
    for (
      let next = yield* awaited(chunks.next());
      !next.done;
      next = yield* awaited(chunks.next())
    ) {
      throwIfAborted(signal);
      yield* writeAll(calls, fd, bytesOf(next.value, encoding));
    }
    throwIfAborted(signal);
    if (flush) yield* calls.fsync(fd);
  });
}

/** Calls `use` with a descriptor. A path is opened and closed here; a descriptor or FileHandle stays open. */
function* withFile<Result>(
  calls: SystemCalls,
  file: unknown,
  [flags, mode]: readonly [flags: number, mode?: number],
  use: (fd: number) => Steps<Result>,
): Steps<Result> {
  const given: unknown = Object(file).fd ?? file;
  if (typeof given === 'number') return yield* use(descriptorOf(given));
  const fd = yield* calls.open(pathOf(file), flags, mode);
  try {
    return yield* use(fd);
  } finally {
    yield* calls.close(fd);
  }
}

function* readAll(calls: SystemCalls, fd: number): Steps<Buffer> {
  const chunks: Buffer[] = [];
  for (;;) {
    const inode = calls.descriptors.find(fd)?.inode;
    const size = inode?.kind === 'file' ? inode.contents.size : 0;
    if (size > readFileBytesMax) {
      const error = new RangeError(`File size (${size}) is greater than 2 GiB`);
      throw Object.assign(error, { code: 'ERR_FS_FILE_TOO_LARGE' });
    }
    // Ask for one byte more than the file has. A short read then shows that the end was reached, which saves
    // a second read.
    const chunk = Buffer.alloc(Math.min(size + 1, chunkBytes));
    const count = yield* calls.read(fd, chunk, null);
    chunks.push(chunk.subarray(0, count));
    if (count < chunk.length) return Buffer.concat(chunks);
  }
}

function* writeAll(calls: SystemCalls, fd: number, data: Uint8Array): Steps<void> {
  for (let done = 0; done < data.length;) done += yield* calls.write(fd, data.subarray(done), null);
}

/** The arguments after a buffer are either three values or one object. */
function rangeOf([offset, length, position]: readonly unknown[]): Range {
  return typeof offset === 'object' && offset !== null ? offset : { offset, length, position };
}

function partOf(view: Uint8Array, range: Range): Uint8Array {
  const offset = countOf('offset', range.offset ?? 0, view.length);
  const rest = view.length - offset;
  return view.subarray(offset, offset + countOf('length', range.length ?? rest, rest));
}

function countOf(name: string, given: unknown, max: number): number {
  const count = integerOf(name, given);
  if (count < 0 || count > max) throw outOfRange(name, count < 0 ? '>= 0' : `<= ${max}`, count);
  return count;
}

/**
 * Parses the `position` argument of `read`. Unlike other `fs` functions, `read` throws for an invalid
 * position instead of using the file's current one.
 */
function readPositionOf(given: unknown): number | null {
  if (typeof given !== 'bigint') return positionOf(integerOf('position', given ?? -1, -1));
  const max = 2n ** 63n - 1n;
  if (given < -1n || given > max) throw outOfRange('position', `>= -1 && <= ${max}`, given);
  return positionOf(Math.min(Number(given), Number.MAX_SAFE_INTEGER));
}

function positionOf(given: unknown): number | null {
  const position = typeof given === 'bigint' ? Number(given) : given;
  return Number.isSafeInteger(position) && Number(position) >= 0 ? Number(position) : null;
}

function lengthOf(given: unknown): number {
  return Math.max(0, integerOf('len', given === undefined ? 0 : given));
}

function viewsOf(buffers: unknown): readonly Uint8Array[] {
  if (!Array.isArray(buffers)) throw wrongType('buffers', 'an ArrayBufferView[]', buffers);
  return buffers.map(viewOf);
}
