// Checks that the documentation matches the code: generated tables are current, links work, every
// dependency is listed. `npm run docs` (DSYS_WRITE_DOCS=1) updates the generated tables.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { limits } from '../src/core/model/limits.ts';
import { readCommands } from './docs/manifest.ts';
import { blockOf, commandReference, errorTable, exitTable, withBlock } from './docs/reference.ts';
import { root } from './tidy/tree.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const pages = [
  'README.md',
  'CHANGELOG.md',
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
].sort();

const generated = {
  errors: errorTable,
  'exit-codes': exitTable,
  commands: () => commandReference(readCommands()),
};

const reference = 'docs/reference/commands.md';

describe(reference, () => {
  for (const [name, render] of Object.entries(generated)) {
    it(`has the current ${name}; \`npm run docs\` updates them`, () => {
      if (process.env.DSYS_WRITE_DOCS === '1') {
        writeFileSync(
          join(root, reference),
          withBlock(read(reference), { name, content: render() }),
        );
      }
      expect(blockOf(read(reference), name)).toBe(render());
    });
  }
});

it('the help of every command has an example', () => {
  const without = readCommands().filter(({ examples = [] }) => examples.length === 0);
  expect(without.map(({ id }) => id)).toEqual([]);
});

describe('README.md', () => {
  it('is short', () => {
    expect(read('README.md').split('\n').length).toBeLessThan(250);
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

  it('mentions every folder of src/ in docs/internals/architecture.md', () => {
    const house = read('docs/internals/architecture.md');
    for (const folder of readdirSync(join(root, 'src'), { withFileTypes: true })) {
      if (folder.isDirectory()) expect(house).toContain(`  ${folder.name}/`);
    }
  });
});

describe('the documentation', () => {
  it('contains no broken links', () => {
    const broken = pages.flatMap((page) =>
      [...read(page).matchAll(/\]\((?!https?:|#|mailto:)([^)#\s]+)/g)]
        .map((match) => match[1] ?? '')
        .filter((target) => !existsSync(join(root, dirname(page), target)))
        .map((target) => `${page}: ${target}`),
    );
    expect(broken).toEqual([]);
  });

  it('names only existing source files', () => {
    const gone = pages.flatMap((page) =>
      [...read(page).matchAll(/`((?:src|test|bench|bin|commands|docs)\/[\w./-]+)`/g)]
        .map((match) => match[1] ?? '')
        .filter((target) => !existsSync(join(root, target)))
        .map((target) => `${page}: ${target}`),
    );
    expect(gone).toEqual([]);
  });

  it('is completely linked from the README', () => {
    const linked = read('README.md');
    for (const page of pages.filter((each) => /^docs\/[^/]+\.md$/.test(each))) {
      expect(linked).toContain(`(${page})`);
    }
  });

  it('has decision records with consecutive numbers, a situation and a decision', () => {
    const records = readdirSync(join(root, 'docs/internals/decisions')).sort();
    records.forEach((name, index) => {
      expect(name.slice(0, 4)).toBe(`${String(index + 1).padStart(3, '0')}-`);
      expect(read(`docs/internals/decisions/${name}`)).toMatch(
        /\*\*Situation\.\*\*[\s\S]*\*\*Decided\.\*\*/,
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
