// Follows docs/guide/any-language.md as it is printed, and compares the README with it.
// It needs PostgreSQL, curl and python3-psycopg2.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { Lab } from '../../commands/lab.ts';

const page = readFileSync(new URL('../../../docs/guide/any-language.md', import.meta.url), 'utf8');
const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8');
const lab = await Lab.open();
afterAll(() => lab.close());

function listBlocks(language: string): readonly string[] {
  return page
    .split(`\`\`\`${language}\n`)
    .slice(1)
    .map((rest) => rest.slice(0, rest.indexOf('```')));
}

/** Returns the first command of the page that begins with these words. */
function findCommand(words: string): string {
  const [command = 'false'] = new RegExp(`(?<=^ {4})${words}(.*\\\\\\n)*.*`, 'm').exec(page) ?? [];
  return command;
}

/** The page leaves lines out. Times, counts, paths and the names of connections differ between runs. */
function expectPrinted(output: string, block = ''): void {
  const normalize = (text: string) =>
    text
      .replaceAll(/[\d.]+ m?s\b|#\d+|\d+ (runs|races|faults)|(?<=^PAGE).*/gm, '')
      .split('\n')
      .map((line) => line.trim().replaceAll(/ +/g, ' '))
      .filter((line) => line !== '' && line !== '…');
  expect(block).toContain('VALID');
  expect(normalize(output)).toEqual(expect.arrayContaining(normalize(block)));
}

function applyDiff(text: string, diff: string): string {
  const [before = '', after = ''] = [/^\+.*\n/gm, /^-.*\n/gm].map((other) =>
    diff.replaceAll(other, '').replaceAll(/^./gm, ''),
  );
  expect(text).toContain(before);
  return text.replace(before, () => after);
}

test('the search finds both bugs of the sample, and passes after the fixes', async () => {
  const [invalid, valid] = listBlocks('text');
  const enter = findCommand('cd ');
  const sample = join(lab.home, enter.slice('cd '.length));
  const inLab = (...lines: string[]) => lab.shell([`cd '${lab.home}'`, ...lines].join(' && '));
  expect(await inLab(findCommand('dsys test'))).toMatchObject({ code: 0 });
  expect([readFileSync(join(sample, 'happy-path.sh'), 'utf8')]).toEqual(listBlocks('sh'));

  const first = await inLab(enter, findCommand('dsys run'));
  const [, kept] = /^PAGE +(.*)\/requests\/report\.html$/m.exec(first.stdout) ?? [];
  if (kept !== undefined) rmSync(kept, { recursive: true });
  expect(first.code, first.stdout + first.stderr).toBe(1);
  expectPrinted(first.stdout, invalid);
  expect(readme).toContain(`${enter}\n    ${findCommand('dsys run')}\n`);
  expect(invalid).toContain(/(?<=It reports `)POST [^`]+/.exec(readme)?.[0] ?? 'nothing');

  const app = join(sample, 'app.py');
  writeFileSync(app, listBlocks('diff').reduce(applyDiff, readFileSync(app, 'utf8')));
  const second = await inLab(enter, findCommand('dsys run'));
  expect(second.code, second.stdout + second.stderr).toBe(0);
  expectPrinted(second.stdout, valid);
});
