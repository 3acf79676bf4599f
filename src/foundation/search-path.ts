// Finds programs in the directories of PATH, and in further directories whose names may contain a `*`.

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { byNumber } from '../core/model/ids.ts';
import { listDirectory } from './atomic-files.ts';
import { succeeds } from './if-possible.ts';

/** PATH, followed by the directories that match. For a `*`, the highest version comes first. */
export function extendedPath(patterns: readonly string[], directory: string): string {
  const found = patterns.flatMap((pattern) => matchingPaths(resolve(directory, pattern)));
  return [process.env.PATH, ...found].filter(Boolean).join(delimiter);
}

/** Returns the first program with this name in `path`, which is a list like PATH, or null. */
export function findProgram(name: string, path = process.env.PATH ?? ''): string | null {
  // As in a shell, a name with a slash is a path.
  const directories = name.includes('/') ? ['.'] : path.split(delimiter);
  const files = directories.map((directory) => resolve(directory, name));
  return files.find(isProgram) ?? null;
}

export function isProgram(path: string): boolean {
  return succeeds(() => accessSync(path, constants.X_OK)) && statSync(path).isFile();
}

function matchingPaths(pattern: string): readonly string[] {
  const [, parent, start = '', end = '', rest = ''] =
    /^([^*]*\/)([^/*]*)\*([^/]*)(.*)$/.exec(pattern) ?? [];
  if (parent === undefined) return existsSync(pattern) ? [pattern] : [];
  const names = listDirectory(parent);
  return names
    .filter((name) => name.startsWith(start) && name.endsWith(end) && !name.includes('*'))
    .sort((a, b) => byNumber(b, a))
    .flatMap((name) => matchingPaths(`${parent}${name}${rest}`));
}
