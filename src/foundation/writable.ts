// Finds out whether files can be written to a directory, before the work that produces them begins.

import { existsSync, lstatSync, mkdtempSync, rmdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { getSystemErrorMap } from 'node:util';

/** null if the directory can be written, or created. It tries that, because permissions do not tell all. */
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
