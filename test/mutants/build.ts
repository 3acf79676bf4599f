// Builds the simulator or a test with or without a bug. The source files are not changed: the text is
// replaced while the bundler reads them.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { type Bug, withBug } from './bug.ts';

export interface BuildPaths {
  readonly root: string;
  /** Must be in the repository, so that the bundle finds the packages. */
  readonly folder: string;
}

/** Returns the path of a module for a Worker. `null` builds the original source. */
export async function buildSimulator(
  { root, folder }: BuildPaths,
  bug: Bug | null,
): Promise<string> {
  const outfile = join(folder, `${bug?.id ?? 'without-bug'}.js`);
  return bundle(root, 'test/mutants/simulator-worker.ts', outfile, bug);
}

export async function bundle(
  root: string,
  entry: string,
  outfile: string,
  bug: Bug | null,
): Promise<string> {
  await build({
    entryPoints: [join(root, entry)],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    packages: 'external',
    logLevel: 'error',
    plugins: bug === null ? [] : [insertBug(root, bug)],
  });
  return outfile;
}

function insertBug(root: string, bug: Bug): Plugin {
  const path = join(root, bug.file);
  let isInserted = false;
  return {
    name: 'plant',
    setup: ({ onLoad, onEnd }) => {
      onLoad({ filter: new RegExp(`${bug.file}$`) }, async (file) => {
        if (file.path !== path) return null;
        isInserted = true;
        return { contents: withBug(await readFile(path, 'utf8'), bug), loader: 'ts' };
      });
      onEnd(() => {
        if (!isInserted) throw new Error(`${bug.id}: the bundle does not use ${bug.file}`);
      });
    },
  };
}
