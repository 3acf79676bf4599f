// The package has only a part of the repository, of dist/ and of node_modules. In a clone, code and links
// that need the rest would work.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { expect, it } from 'vitest';
import { anchorsOf, targetsOf } from './docs/links.ts';

const root = new URL('..', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');
const { files, dependencies } = JSON.parse(read('package.json')) as {
  files: string[];
  dependencies: object;
};
const isDirectory = (path: string): boolean => statSync(new URL(path, root)).isDirectory();
const addedByNpm = ['package.json', 'README.md', 'LICENSE'];
/** Follows `files` instead of asking `npm pack`, which would build the package first. */
const packed = [...addedByNpm, ...files].flatMap(filesUnder);

function filesUnder(path: string): string[] {
  if (!isDirectory(path)) return [path];
  return readdirSync(new URL(path, root)).flatMap((name) => filesUnder(`${path}/${name}`));
}

/** The first group of each match, in the packed files of dist/ with such names. */
function matches(names: RegExp, pattern: RegExp): string[] {
  // The bundler continues long strings in the next line.
  const texts = packed
    .filter((path) => path.startsWith('dist/') && names.test(path))
    .map((path) => read(path).replaceAll('\\\n', ''));
  return texts.flatMap((text) => [...text.matchAll(pattern)].map(([, found = '']) => found));
}

it('has every file of dist/ that its code names', () => {
  const paths = matches(/\.c?js$/, /"(dist\/[^"]+)"/g);
  expect(paths).toContain('dist/lib/redis/main.js');
  const computed = ['bugs.json', 'viewer.html', 'simulator.cjs', 'node.cjs.map'].map(
    (name) => `dist/${name}`,
  );
  expect([...paths, ...computed].filter((path) => !packed.includes(path))).toEqual([]);
});

it('has every file and heading that its README and its manual link to', () => {
  const pages = packed.filter((path) => path.endsWith('.md'));
  expect(pages).toContain('docs/README.md');
  const anchors = new Map(pages.map((page) => [page, anchorsOf(read(page))]));
  const broken = pages.flatMap((page) =>
    targetsOf(page, read(page))
      .filter(({ path, anchor }) =>
        anchor === undefined ? !packed.includes(path) : !anchors.get(path)?.includes(anchor),
      )
      .map(({ link }) => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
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
