// The modules that a program has written to its simulated disk, where Node.js cannot find them.

import { isAbsolute, join, resolve } from 'node:path';
import { mountOf, writtenFile } from '../../files/disk.ts';
import type { SystemCalls } from '../../files/system-calls.ts';
import type { Guest } from '../../guest/guest.ts';
import { textOf } from './sources.ts';

/** Reads a module from the simulated disk, or else from the real one. `path` must have no symbolic links. */
export function moduleText(guest: Guest, path: string): string {
  const file = writtenFile(guest, path);
  if (file === undefined) return textOf(path);
  const bytes = new Uint8Array(file.contents.size);
  file.contents.read(bytes, 0);
  return new TextDecoder().decode(bytes);
}

export interface Search {
  /** The directory of the importing module. */
  readonly directory: string;
  /** The folders for packages. */
  readonly paths: readonly string[];
  /** The extensions to try, or null if the file name must be complete, as in an ES module. */
  readonly extensions: readonly string[] | null;
}

/**
 * Looks on the simulated disk for a module that Node.js did not find. Returns a path without symbolic
 * links.
 */
export function findWritten(guest: Guest, name: string, search: Search): string | undefined {
  const calls = mountOf(guest, 'if-used')?.calls;
  if (calls === undefined) return undefined;
  const isPath = isAbsolute(name) || /^\.\.?(\/|$)/.test(name);
  const extensions = search.extensions ?? ['.js'];
  for (const folder of isPath ? [search.directory] : search.paths) {
    const path = resolve(folder, name);
    const isExact = isPath && search.extensions === null;
    for (const candidate of isExact ? [path] : candidates(calls, path, extensions))
      if (calls.hasWritten(candidate)) return calls.realPathOf(candidate);
  }
  return undefined;
}

/** Yields the files that `require` would try for this path, in order. */
function* candidates(calls: SystemCalls, path: string, extensions: readonly string[]) {
  const asFile = (stem: string) => [stem, ...extensions.map((each) => stem + each)];
  const asFolder = (folder: string) => asFile(join(folder, 'index')).slice(1);
  yield* asFile(path);
  const manifest = join(path, 'package.json');
  if (calls.hasWritten(manifest)) {
    const { exports, main = '' } = JSON.parse(moduleText(calls.guest, calls.realPathOf(manifest)));
    if (exports !== undefined)
      throw calls.guest.refuse(
        `the field exports of ${manifest}, which the program has written,`,
        'install the package before the simulation',
      );
    if (main) yield* [...asFile(join(path, main)), ...asFolder(join(path, main))];
  }
  yield* asFolder(path);
}
