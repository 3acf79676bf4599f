// Tests that `dsys copy` loads and writes a long file without keeping its keys in memory.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { Lab } from './lab.ts';

const entry = new URL('../../bin/dsys.js', import.meta.url).pathname;
const lines = 1_000_000;
/** The keys alone would need more than this. */
const heapMiB = 64;

test.each([
  ['csv', (key: string) => `${key},01067`],
  ['json', (key: string) => `{"key":"${key}","value":"01067"}`],
  ['jsonl', (key: string) => `{"key":"${key}","value":"01067"}`],
])(
  'a million keys in %s are loaded and exported with a small heap',
  async (extension, format) => {
    const lab = await Lab.open();
    onTestFinished(() => lab.close());
    expect((await lab.up('--nodes', '1')).code).toBe(0);
    const keyAt = (at: number) => `customers/${String(at).padStart(60, '0')}`;
    const path = join(lab.home, `long.${extension}`);
    const rows = Array.from({ length: lines }, (_, at) => format(keyAt(at)));
    writeFileSync(path, extension === 'json' ? `[${rows.join()}]` : rows.join('\n'));
    for (const sides of [
      [path, 'lab', ...(extension === 'csv' ? ['--no-header'] : [])],
      ['lab', path, '--yes'],
    ]) {
      const words = [`--max-old-space-size=${heapMiB}`, entry, 'copy', ...sides, '--quiet'];
      const { stdout } = await execa(process.execPath, words, { env: { DSYS_HOME: lab.home } });
      expect(stdout).toBe(String(lines));
    }
    expect((await lab.succeed(['get', keyAt(lines - 1), '--timeout', '1m'])).stdout).toBe('01067');
  },
  1_800_000,
);
