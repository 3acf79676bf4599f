// The operations of a simulated disk, and what a power cut has lost, as the plain data of a trace.

import { relative } from 'node:path';
import { count, cutToWidth } from '../../foundation/phrases.ts';

export type InjectedErrorCode = 'ENOSPC' | 'EIO';

const reads = { changesDisk: false, errors: [] } as const;
const updates = { changesDisk: true, errors: ['EIO'] } as const;
const allocates = { changesDisk: true, errors: ['ENOSPC', 'EIO'] } as const;

const methods = {
  open: reads,
  close: reads,
  stat: reads,
  readdir: reads,
  readlink: reads,
  read: { changesDisk: false, errors: ['EIO'] },
  create: allocates,
  write: allocates,
  mkdir: allocates,
  link: allocates,
  symlink: allocates,
  truncate: updates,
  fsync: updates,
  rename: updates,
  unlink: updates,
  rmdir: updates,
  chmod: updates,
  chown: updates,
  utimes: updates,
  /** A statement of SQLite. Its own system calls are not simulated, so they cannot be made to fail. */
  sql: { changesDisk: true, errors: [] },
} as const;

/** An `open` that makes a new file is a `create`, and one that empties a file is a `truncate`. */
export type FileMethod = keyof typeof methods;

/**
 * One system call. Paths are absolute, and a descriptor is represented by the path that it was opened with.
 */
export interface FileOperation {
  readonly method: FileMethod;
  readonly path: string;
  /** The new name, for `rename` and `link`; the target, for `symlink`. */
  readonly to?: string;
  /** How much is written, for `write`; the new size, for `truncate`. */
  readonly bytes?: number;
  /** Set afterwards for a short write: the number of bytes that were written without an error. */
  readonly written?: number;
  /** The text of the statement, for `sql`. */
  readonly sql?: string;
}

/** Both methods are called in the async context of the program's call, and may kill or pause the guest. */
export interface FileObserver {
  /** Returns the error to inject. It is ignored if the operation cannot fail in that way. */
  before(operation: FileOperation): InjectedErrorCode | null;
  /** A write that has run out of space is reported with ENOSPC, even if a part of it has succeeded. */
  after(operation: FileOperation, errorCode: string | null): void;
}

export type Loss =
  /** A change to a directory, or to the size or attributes of a file, was lost. */
  | { readonly kind: 'operation'; readonly path: string; readonly operation: FileOperation }
  | { readonly kind: DataLossKind; readonly path: string; readonly bytes: number };

/** `dropped`: whole writes. `torn`: parts of writes. `zeroed`: the file has grown, but without the data. */
export type DataLossKind = 'dropped' | 'torn' | 'zeroed';

export function changesDisk(method: FileMethod): boolean {
  return methods[method].changesDisk;
}

export function injectableErrors(method: FileMethod): readonly InjectedErrorCode[] {
  return methods[method].errors;
}

/** For example `rename state.json.123 to state.json`. Paths inside `directory` are relative to it. */
export function formatFileOperation(operation: FileOperation, directory: string): string {
  const { method, to, bytes = 0 } = operation;
  const path = shortPath(operation.path, directory);
  if (operation.sql !== undefined) return `${shortSql(operation.sql)} in ${path}`;
  if (method === 'write') return `write ${formatBytes(bytes)} to ${path}`;
  if (method === 'truncate' && bytes > 0) return `truncate ${path} to ${formatBytes(bytes)}`;
  return `${method} ${path}${to === undefined ? '' : ` to ${shortPath(to, directory)}`}`;
}

export function formatLoss(loss: Loss, directory: string): string {
  if (loss.kind === 'operation')
    return `\`${formatFileOperation(loss.operation, directory)}\` is lost`;
  const path = shortPath(loss.path, directory);
  const bytes = formatBytes(loss.bytes);
  if (loss.kind === 'zeroed') return `${path} has zeros in place of ${bytes}`;
  return `${path} loses ${bytes}${loss.kind === 'torn' ? ' in a torn write' : ''}`;
}

const sqlLengthMax = 80;

function shortSql(sql: string): string {
  const line = sql.replaceAll(/\s+/g, ' ').replace(/[ ;]+$/, '');
  return cutToWidth(line, sqlLengthMax);
}

/** Names an operation as an injection point: by its method, or by the first words of its statement. */
export function pointNameOf({ method, sql }: FileOperation): string {
  return sql?.match(/^[a-z_]+(\s+["`]?[a-z_]+){0,2}/i)?.[0].replaceAll(/\W+/g, ' ') ?? method;
}

function shortPath(path: string, directory: string): string {
  return `${path}/`.startsWith(`${directory}/`) ? relative(directory, path) || '.' : path;
}

export function formatBytes(bytes: number): string {
  return count(bytes, 'byte');
}
