// Refuses writes to keys that snapshots and copies leave out, because their values would be lost.

import { argumentError, type DsysError } from '../../../foundation/errors.ts';

/** The Redis gateway stores the logs of large collections here. Redis clients cannot reach these keys. */
export const internalPrefix = '~dsys-redis/';
/** The gateway, copies and restores write such keys through this library, so they are allowed. */
const partOfLog = /^(logs|segments\/[\w-]{16})\/[\w-]{16}$/;

export function isPartOfLog(key: string): boolean {
  return key.startsWith(internalPrefix) && partOfLog.test(key.slice(internalPrefix.length));
}

export function checkWritable(key: string): void {
  if (key.startsWith(internalPrefix) && !isPartOfLog(key))
    throw reservedKey(internalPrefix, 'the Redis gateway');
}

export function reservedKey(prefix: string, owner: string): DsysError {
  return argumentError(
    `keys that begin with ${prefix} are reserved for ${owner}`,
    'nothing was changed: use another key',
  );
}
