// Finds a file that an option of `simulate` names.

import { realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { wrongArgument } from '../../foundation/input/arguments.ts';
import { locationIn, stackHere } from '../guest/source-locations.ts';

/**
 * Returns the absolute path, without symbolic links. A relative path is tried in the current directory, and
 * then beside the calling file. `what` and `expected` are for the error message.
 */
export function resolveGivenFile(what: string, file: unknown, expected: string): string {
  const text = typeof file === 'string' || file instanceof URL ? String(file) : '';
  const caller = locationIn(stackHere()) ?? '.';
  const candidates = text.startsWith('file:')
    ? [fileURLToPath(text)]
    : [resolve(text), resolve(dirname(caller), text)];
  const path = candidates.find((each) => statSync(each, { throwIfNoEntry: false })?.isFile());
  if (path === undefined) throw wrongArgument(what, expected, text || file);
  return realpathSync(path);
}
