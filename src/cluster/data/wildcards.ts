// Users of Redis and of shells expect `user:*` to be a pattern. A delete of such a key or prefix fails if it
// finds nothing, because success would suggest that the keys are gone.

import { advice, type DsysError, dsys, usageError } from '../../foundation/errors.ts';

export function looksLikePattern(text: string): boolean {
  return text.endsWith('*');
}

export function notAPattern(text: string, what: 'name' | 'prefix'): DsysError {
  const prefix = text.slice(0, -1);
  const many = prefix.includes('*') ? dsys`del --prefix PREFIX` : dsys`del --prefix ${prefix}`;
  return usageError(
    `* is not a wildcard in ${JSON.stringify(text)}, and no key has this ${what}; nothing was deleted`,
    prefix === ''
      ? advice`to delete all keys, use ${dsys`reset`}`
      : advice`to delete many keys, use ${many}`,
  );
}
