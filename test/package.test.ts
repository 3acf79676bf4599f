// The package has only a part of dist/ and of node_modules. In a clone, code that needs the rest would work.

import { readdirSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { expect, it } from 'vitest';

const root = new URL('..', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');
const { files, dependencies } = JSON.parse(read('package.json')) as {
  files: string[];
  dependencies: object;
};
const isPacked = (path: string): boolean => files.some((each) => `${path}/`.startsWith(`${each}/`));
const packed = readdirSync(new URL('dist', root), { recursive: true })
  .map((path) => `dist/${path}`)
  .filter(isPacked);

/** The first group of each match, in the packed files with such names. */
function matches(names: RegExp, pattern: RegExp): string[] {
  // The bundler continues long strings in the next line.
  const texts = packed
    .filter((path) => names.test(path))
    .map((path) => read(path).replaceAll('\\\n', ''));
  return texts.flatMap((text) => [...text.matchAll(pattern)].map(([, found = '']) => found));
}

it('has every file of dist/ that its code names', () => {
  const paths = matches(/\.c?js$/, /packageRoot\(\s*\),\s*["`](dist\/[^"`]+)/g);
  expect(paths).toContain('dist/bugs.json');
  expect(paths.filter((path) => !isPacked(path))).toEqual([]);
});

it('imports only packages that are installed with it', () => {
  const names = matches(/\.c?js$/, /\bimport\(\s*"([^."][^"]*)"/g);
  expect(names.filter((name) => !isBuiltin(name) && !(name in dependencies))).toEqual([]);
  expect(matches(/\.d\.ts$/, / from '([^.][^']*)';/g)).toEqual([]);
});

it('has a text for every license, also for that of libsodium and inside the page', () => {
  const [, ...notices] = read('dist/licenses.txt').split(/^={80}\n/m);
  expect(notices.filter((notice) => !notice.trim().includes('\n'))).toEqual([]);
  expect(notices).toContainEqual(expect.stringMatching(/^libsodium .*Permission to use/s));
  for (const name of ['preact', 'uplot', 'murmurhash'])
    expect(read('dist/viewer.html')).toMatch(new RegExp(`^${name} \\d[^=]+Copyright`, 'm'));
});

it('has the licenses of what the programs and the page contain', () => {
  for (const name of ['@oclif/core', 'inquirer', 'murmurhash', 'preact'])
    expect(read('dist/licenses.txt')).toMatch(new RegExp(`^${name} \\d[^=]+Copyright`, 'm'));
});
