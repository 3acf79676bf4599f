// Makes crash reports name the source instead of the bundles. The source maps are read only after a crash,
// because `--enable-source-maps` would parse them at every start.

import { readFileSync, statSync } from 'node:fs';
import nodeModule, { type SourceMap, type SourceMapping } from 'node:module';
import { fileURLToPath } from 'node:url';

const maps = new Map<string, SourceMap>();

/** Returns the stack trace of an error, with locations such as `src/core/raft/log.ts:12:5`. */
export function sourceStack(error: unknown): string {
  const frames = /(?<=\(|at |async )((?:file:)?\/.*\/dist\/.*):(\d+):(\d+)(?=\)?$)/gm;
  return String(Object(error).stack ?? error).replace(
    frames,
    (location, file, line, column) => findSource(file, line - 1, column - 1) ?? location,
  );
}

/** Does the same for the report that Node.js prints for an uncaught error. */
export function mapUncaughtErrors(): void {
  process.on('uncaughtExceptionMonitor', (error) => {
    Reflect.set(Object(error), 'stack', sourceStack(error));
  });
}

function findSource(file: string, line: number, column: number): string | null {
  try {
    const path = `${file.startsWith('file:') ? fileURLToPath(file) : file}.map`;
    // The map of a later build describes other code than this process has loaded.
    if (statSync(path).mtimeMs > performance.timeOrigin) return null;
    const map = maps.get(path) ?? new nodeModule.SourceMap(JSON.parse(readFileSync(path, 'utf8')));
    maps.set(path, map);
    const { originalSource, originalLine, originalColumn } = map.findEntry(
      line,
      column,
    ) as SourceMapping;
    return `${originalSource.replace(/^(\.\.\/)+/, '')}:${originalLine + 1}:${originalColumn + 1}`;
  } catch {
    // The file or the position has no mapping. The crash must still be reported.
    return null;
  }
}
