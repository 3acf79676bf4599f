// Reads the TypeScript files of the repository and bin/, without generated files and dependencies.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseSource, type SourceTree } from './source.ts';

export const root = new URL('../..', import.meta.url).pathname;

/** Made by `npm run etcd:messages`. */
const generated = 'src/database/etcd/rpc.ts';
const folders = ['.build', 'bin', 'src', 'commands', 'bench', 'test', 'docs'];

export function readTree(): SourceTree {
  const paths = folders.flatMap((folder) => filesBelow(folder)).sort();
  return new Map(
    paths.map((path) => [
      path,
      parseSource(
        path,
        path === generated
          ? '// Generated code, which these rules do not apply to.\n'
          : textOf(path),
      ),
    ]),
  );
}

function textOf(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

function filesBelow(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => `${folder}/${name.replaceAll('\\', '/')}`)
    .filter((path) => /\.(tsx?|js)$/.test(path));
}
