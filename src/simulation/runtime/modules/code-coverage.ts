// Keeps the modules that dsys loads out of code coverage. V8 counts by offsets in the code that it runs, and
// coverage tools would apply them to another text: the file, or their own translation of it.

import { pathToFileURL } from 'node:url';
import { realProcess } from './node-module.ts';

const isMeasured = Boolean(
  realProcess.env.NODE_V8_COVERAGE ||
    Reflect.get(globalThis, '__vitest_worker__')?.config?.coverage?.enabled,
);
let hasWarned = false;

/** Gives the code a URL that is not that of a file. Tools skip such code, as they skip packages. */
export function hideFromCoverage(code: string, path: string): string {
  if (!isMeasured || path.includes('/node_modules/')) return code;
  if (!hasWarned)
    realProcess.stderr.write(
      'dsys: code coverage does not count simulated programs that are files\n',
    );
  hasWarned = true;
  return `${code}\n//# sourceURL=dsys:${pathToFileURL(path)}`;
}
