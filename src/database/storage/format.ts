// The version number of the storage format. Every segment of the log and the engine contain it, and it
// is checked first, so that data of another version is not reported as damaged.

import { basename, dirname } from 'node:path';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';

/**
 * Must be increased when older data becomes unreadable. Version 2 added the time of a client's last write
 * to session rows, and this version number to the log mark.
 */
export const storageFormat = 2;

/** `directory` is that of the node, `path` the file with the number. */
export function checkFormat(found: number, directory: string, path: string): void {
  if (found === storageFormat) return;
  const cluster = basename(dirname(directory));
  throw new DsysError({
    code: 'storage-format',
    message:
      `${path} was written by another version of dsys: ` +
      `expected format ${storageFormat}, found format ${found}`,
    hint: [
      'run the version that wrote it, ',
      advice`or create the cluster again: ${dsys`rm ${cluster}`}, `,
      advice`then ${dsys`up --name ${cluster}`}`,
    ],
    details: { expected: storageFormat, found },
  });
}
