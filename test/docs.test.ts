// Checks that the documentation matches the code: generated parts are current, links work, every
// dependency is listed. `npm run docs` (DSYS_WRITE_DOCS=1) updates the generated parts.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { limits } from '../src/core/model/limits.ts';
import { settingNames } from '../src/foundation/home/settings.ts';
import { apiReference } from './docs/api.ts';
import { anchorsOf, targetsOf } from './docs/links.ts';
import { readCommands } from './docs/manifest.ts';
import {
  blockOf,
  commandReference,
  errorTable,
  exitTable,
  faultPlaceTable,
  settingTable,
  withBlock,
} from './docs/reference.ts';
import { root } from './tidy/tree.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const pages = [
  'README.md',
  'CHANGELOG.md',
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
].sort();

const index = 'docs/README.md';
const architecture = 'docs/internals/architecture.md';

const generated = [
  { page: 'docs/reference/commands.md', name: 'errors', render: errorTable },
  { page: 'docs/reference/commands.md', name: 'exit-codes', render: exitTable },
  {
    page: 'docs/reference/commands.md',
    name: 'commands',
    render: () => commandReference(readCommands()),
  },
  { page: 'docs/reference/fault-kinds.md', name: 'faults', render: faultPlaceTable },
  { page: 'docs/reference/settings.md', name: 'settings', render: settingTable },
  { page: 'docs/reference/api.md', name: 'api', render: apiReference },
];

it.each(generated)(
  '$page has the current $name; `npm run docs` updates the page',
  ({ page, name, render }) => {
    const content = render();
    if (process.env.DSYS_WRITE_DOCS === '1')
      writeFileSync(join(root, page), withBlock(read(page), { name, content }));
    expect(blockOf(read(page), name)).toBe(content);
  },
);

it('the help of every command has an example', () => {
  const without = readCommands().filter(({ examples = [] }) => examples.length === 0);
  expect(without.map(({ id }) => id)).toEqual([]);
});

describe('docs/reference/settings.md', () => {
  const text = read('docs/reference/settings.md');

  it("has every key of a cluster's dsys.yaml", () => {
    expect(settingNames.filter((name) => !text.includes(`| \`${name}: `))).toEqual([]);
  });

  it('has every variable that the source names', () => {
    // dsys passes these between its own processes, or its build replaces them.
    const internal = /^DSYS_(CARRIED_|FEATURE_LEVEL|KEEP_DEFAULT|LOCKSTEP|REPLAY|WORKER_SOCKET)$/;
    const names = ['src', 'commands'].flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
        .filter((name) => name.endsWith('.ts'))
        .flatMap((name) => read(`${folder}/${name}`).match(/\bDSYS_\w+/g) ?? []),
    );
    expect(names).toContain('DSYS_LOCK_TOKEN');
    expect(names.filter((name) => !internal.test(name) && !text.includes(`\`${name}\``))).toEqual(
      [],
    );
  });
});

describe('README.md', () => {
  it('is short', () => {
    expect(read('README.md').split('\n').length).toBeLessThan(140);
  });

  it('has the search of the tutorial, and one of its findings', () => {
    const text = read('README.md');
    const tutorial = read('docs/guide/any-language.md');
    const shown = /^( {4}cd .*\n)((?: {4}.*\n)+)\nIt reports `([^`]+)/m.exec(text)?.slice(1);
    expect(shown).toHaveLength(3);
    for (const part of shown ?? []) expect(tutorial).toContain(part);
  });

  it('states the limits that users encounter', () => {
    const text = read('README.md');
    expect(text).toContain(`${limits.keyBytesMax / 1024} KiB`);
    expect(text).toContain(`${limits.valueBytesMax / (1 << 20)} MiB`);
    expect(read('docs/reference/limits.md')).toContain(`${limits.frameBytesMax / (1 << 20)} MiB`);
    expect(read('docs/reference/limits.md')).toContain(
      limits.pendingRequestsMax.toLocaleString('en'),
    );
  });
});

describe('the documentation', () => {
  it('names only benchmarks that exist', () => {
    const names = pages.flatMap(
      (page) => read(page).match(/(?<=npm run bench -- )\w[\w-]*/g) ?? [],
    );
    const list = read('bench/all.ts');
    expect(names).toContain('put');
    expect(names.filter((name) => !list.includes(`'${name}'`))).toEqual([]);
  });

  it('links only to files, images and headings that exist', () => {
    const anchors = new Map(pages.map((page) => [page, anchorsOf(read(page))]));
    const broken = pages.flatMap((page) =>
      targetsOf(page, read(page))
        .filter(({ path, anchor }) =>
          anchor === undefined
            ? !existsSync(join(root, path))
            : !anchors.get(path)?.includes(anchor),
        )
        .map(({ link }) => `${page}: ${link}`),
    );
    expect(broken).toEqual([]);
  });

  it('names only existing source files', () => {
    const gone = pages.flatMap((page) =>
      [
        ...read(page).matchAll(
          /`((?:src|test|bench|bin|commands|docs|templates|\.build|\.ci)\/[\w./-]+)`/g,
        ),
      ]
        .map((match) => match[1] ?? '')
        .filter((target) => !existsSync(join(root, target)))
        .map((target) => `${page}: ${target}`),
    );
    expect(gone).toEqual([]);
  });

  it('names only existing npm scripts', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
    const gone = pages.flatMap((page) =>
      [...read(page).matchAll(/npm run (\w[\w:-]*)/g)]
        .filter(([, script = '']) => !(script in scripts))
        .map(([command]) => `${page}: ${command}`),
    );
    expect(gone).toEqual([]);
  });

  const isDecision = (page: string): boolean => page.includes('/decisions/');
  const linkedFrom = (page: string) => targetsOf(page, read(page)).map(({ path }) => path);

  it(`lists every page in ${index}, and links to each decision record from another page`, () => {
    const listed = new Set([
      index,
      ...linkedFrom(index),
      ...pages
        .filter((page) => !isDecision(page))
        .flatMap((page) => linkedFrom(page).filter(isDecision)),
    ]);
    expect(pages.filter((page) => page.startsWith('docs/') && !listed.has(page))).toEqual([]);
  });

  it('has no two pages with the same name', () => {
    const names = pages.filter((page) => page.startsWith('docs/')).map((page) => basename(page));
    expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
  });

  it('names no commit, and shows no fix as a call of sed', () => {
    const found = pages.flatMap(
      (page) => read(page).match(/\bcommit `?[\da-f]{7,}|\bsed -i.*/g) ?? [],
    );
    expect(found).toEqual([]);
  });

  it(`describes every layer of src/ and its folders in ${architecture}`, () => {
    const foldersOf = (path: string): string[] =>
      readdirSync(join(root, path), { withFileTypes: true })
        .filter((each) => each.isDirectory())
        .map(({ name }) => name);
    const text = read(architecture);
    const missing = foldersOf('src').flatMap((layer) => {
      const section = text.split(`### src/${layer}\n`)[1]?.split('\n#')[0] ?? '';
      return foldersOf(`src/${layer}`)
        .filter((folder) => !section.includes(`\`${folder}/\``))
        .map((folder) => `src/${layer}/${folder}`);
    });
    expect(missing).toEqual([]);
  });

  it('has decision records with consecutive numbers, a context and a decision', () => {
    const records = readdirSync(join(root, 'docs/internals/decisions')).sort();
    records.forEach((name, index) => {
      expect(name.slice(0, 4)).toBe(`${String(index + 1).padStart(3, '0')}-`);
      expect(read(`docs/internals/decisions/${name}`)).toMatch(
        /\*\*Context\.\*\*[\s\S]*\*\*Decision\.\*\*/,
      );
    });
  });
});

describe('docs/dependencies.md', () => {
  const manifest = JSON.parse(read('package.json')) as {
    dependencies: Record<string, string>;
    devDependencies: Record<string, string>;
  };
  const listed = [...read('docs/dependencies.md').matchAll(/^\| `([^`]+)` \| (.+?) \|/gm)];

  it('lists every dependency with its reason, and no others', () => {
    const names = [...Object.keys(manifest.dependencies), ...Object.keys(manifest.devDependencies)];
    expect(listed.map((match) => match[1]).sort()).toEqual(names.sort());
    for (const [, , reason] of listed) expect(reason?.length).toBeGreaterThan(15);
  });
});
