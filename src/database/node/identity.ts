// Checks that a node starts with its own, current data directory. With an empty directory, that of
// another node, or an old copy, it could vote twice in a term and lose acknowledged writes.

import { open, readFile, rename } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  type ClusterId,
  type Incarnation,
  incarnation,
  type NodeId,
  type StorageId,
} from '../../core/model/ids.ts';
import { syncHandle, syncPath } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys, type ErrorCode, errorMessage } from '../../foundation/errors.ts';
import {
  formatIdentityFile,
  type IdentityFile,
  isOldCopy,
  parseIdentityFile,
} from '../../foundation/wire/json-file.ts';
import { diskError, realFiles } from '../storage/files.ts';
import { createLog, hasLog } from '../storage/wal.ts';

/** The identity that cluster.json gives this node. */
export interface ExpectedIdentity {
  readonly clusterId: ClusterId;
  readonly node: NodeId;
  readonly storageId: StorageId;
}

/**
 * Checks the directory, and increments the node's incarnation durably. Rejects with `storage-wiped`,
 * `storage-foreign`, `storage-restored`, `storage-corrupt` or the error of the disk; then the
 * directory is unchanged.
 */
export async function openIdentity(
  directory: string,
  expected: ExpectedIdentity,
): Promise<{ readonly incarnation: Incarnation }> {
  const found = await readIdentity(directory);
  checkOwner(directory, expected, found);
  await checkAge(directory, found);
  const next = incarnation(found.incarnation + 1);
  try {
    await checkLog(directory, found);
    await writeIdentity(directory, { ...found, incarnation: next });
  } catch (cause) {
    throw cause instanceof DsysError ? cause : diskError(cause);
  }
  return { incarnation: next };
}

/** Records a clean shutdown, so that copies which were made before it can be recognized as old. */
export async function countStop(directory: string): Promise<void> {
  const path = join(directory, 'identity.json');
  const found = parseIdentityFile(await readFile(path, 'utf8'), path);
  await writeIdentity(directory, { ...found, stops: found.stops + 1 });
}

/**
 * Writes identity.json, and then its copy outside the directory (see `startRecordOf`). The order matters: if
 * a crash left the copy newer, the directory would be mistaken for an old backup.
 */
async function writeIdentity(directory: string, identity: IdentityFile): Promise<void> {
  const text = formatIdentityFile(identity);
  await writeDurably(join(directory, 'identity.json'), text);
  const record = startRecordOf(directory, identity);
  await realFiles.makeDirectory(dirname(record));
  await writeDurably(record, text);
}

async function readIdentity(directory: string): Promise<IdentityFile> {
  const path = join(directory, 'identity.json');
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (cause) {
    if (!isMissing(cause)) throw diskError(cause);
    const message = `${path} is missing: the data directory was deleted or emptied`;
    throw identityError({ code: 'storage-wiped', directory, message, cause });
  }
  try {
    return parseIdentityFile(text, path);
  } catch (cause) {
    throw identityError({ code: 'storage-corrupt', directory, message: damageOf(cause), cause });
  }
}

function checkOwner(directory: string, expected: ExpectedIdentity, found: IdentityFile): void {
  const path = join(directory, 'identity.json');
  for (const field of ['clusterId', 'node', 'storageId'] as const) {
    if (found[field] === expected[field]) continue;
    const message = `${path}: expected ${field} ${expected[field]}, found ${found[field]}`;
    throw identityError({ code: 'storage-foreign', directory, message });
  }
}

/**
 * The path of the start record, a copy of identity.json outside the node's directory. If someone restores the
 * directory from a backup, the record is newer and reveals that. The file is not named after the node, so
 * that it is not restored along with the directory.
 *
 * A restore goes undetected only if the backup was made after the last start, and the node then crashed.
 */
function startRecordOf(directory: string, { storageId }: Pick<IdentityFile, 'storageId'>): string {
  return join(dirname(directory), 'starts', `${storageId}.json`);
}

async function checkAge(directory: string, found: IdentityFile): Promise<void> {
  const path = startRecordOf(directory, found);
  const text = await readFile(path, 'utf8').catch((cause: unknown) => {
    if (isMissing(cause)) return null;
    throw diskError(cause);
  });
  // The record is missing before the first start, or if only the nodes' directories were copied.
  if (text === null) return;
  const last = parseStartRecord(text, path);
  if (!isOldCopy(found, last)) return;
  const countsOf = ({ incarnation: starts, stops }: IdentityFile): string =>
    `${starts} starts and ${stops} stops`;
  const message =
    `${directory} is an old copy: it has recorded ${countsOf(found)} of the node, ` +
    `but ${path} has ${countsOf(last)}`;
  const hint = advice`restore the newest copy, or replace the node: ${dsys`replace ${basename(directory)}`}`;
  throw new DsysError({ code: 'storage-restored', message, hint });
}

function parseStartRecord(text: string, path: string): IdentityFile {
  try {
    return parseIdentityFile(text, path);
  } catch (cause) {
    const message = damageOf(cause);
    const hint = 'remove this file, unless the data directory was restored from a backup';
    throw new DsysError({ code: 'storage-corrupt', message, hint, cause });
  }
}

function damageOf(cause: unknown): string {
  return `damaged file: ${errorMessage(cause)}`;
}

/**
 * Creates the log at the first start, before the incarnation is incremented. At later starts, it must
 * exist.
 */
async function checkLog(directory: string, { incarnation: starts }: IdentityFile): Promise<void> {
  if (starts === 0) return createLog(realFiles, directory);
  if (await hasLog(realFiles, directory)) return;
  const message = `${join(directory, 'wal')} contains no log, but the node has started ${starts} times`;
  throw identityError({ code: 'storage-wiped', directory, message });
}

/** Replaces the file atomically. */
async function writeDurably(path: string, text: string): Promise<void> {
  const draft = `${path}.new`;
  const handle = await open(draft, 'w');
  try {
    await handle.writeFile(text);
    await syncHandle(handle);
  } finally {
    await handle.close();
  }
  await rename(draft, path);
  await syncPath(dirname(path));
}

function identityError(options: {
  readonly code: ErrorCode;
  readonly directory: string;
  readonly message: string;
  readonly cause?: unknown;
}): DsysError {
  const { code, directory, message, cause } = options;
  const hint = advice`replace the node: ${dsys`replace ${basename(directory)}`}`;
  return new DsysError({ code, message, hint, cause });
}

function isMissing(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException).code;
  return code === 'ENOENT' || code === 'ENOTDIR';
}
