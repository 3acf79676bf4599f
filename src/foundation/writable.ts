// Finds out whether files can be written to a directory, before the work that produces them begins.

import { existsSync, lstatSync, mkdtempSync, rmdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { getSystemErrorMap } from 'node:util';

/**
 * Returns why the directory cannot be written or created, or null if it can. It tries to write, because
 * permissions alone do not show that.
 */
export function whyUnwritable(directory: string): string | null {
  try {
    let nearest = resolve(directory);
    while (!existsSync(nearest) && !lstatSync(nearest, { throwIfNoEntry: false }))
      nearest = dirname(nearest);
    rmdirSync(mkdtempSync(join(nearest, '.dsys-')));
    return null;
  } catch (cause) {
    const { errno, message } = Object(cause);
    return getSystemErrorMap().get(errno)?.[1] ?? message;
  }
}
