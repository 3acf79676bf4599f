// The cache of compiled code must never change what a program does.

import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';

const loader = fileURLToPath(new URL('../../bin/code-cache.js', import.meta.url));
const printing = (word: string): string => `exports.main = () => console.log('${word}');`;

function installed(source: string) {
  const folder = mkdtempSync(join(tmpdir(), 'dsys-cache-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const bundle = join(folder, 'bundle.cjs');
  writeFileSync(bundle, source);
  const run = (use = 'get'): string => {
    const script = 'require(process.argv[1]).requireCached(...process.argv.slice(2)).main()';
    const { status, stdout, stderr } = spawnSync(process.execPath, [
      '-e',
      script,
      loader,
      bundle,
      use,
    ]);
    return `${status} ${stdout}${stderr}`.trim();
  };
  return { bundle, run, cache: `${bundle}.${process.version}-${process.arch}.cache` };
}

it('is written once for each use', () => {
  const { run, cache } = installed(printing('apple'));
  run();
  const written = ['get', 'put', 'get'].map((use) => {
    utimesSync(cache, 0, 0);
    expect(run(use)).toBe('0 apple');
    return statSync(cache).mtimeMs > 0;
  });
  expect(written).toEqual([false, true, false]);
});

it('is not used for another program of the same length', () => {
  const { run, bundle } = installed(printing('apple'));
  run();
  writeFileSync(bundle, printing('lemon'));
  expect(run()).toBe('0 lemon');
});

it('is not used if it is damaged or empty', () => {
  const { run, cache } = installed(printing('apple'));
  run();
  const code = readFileSync(cache, 'latin1');
  expect(code).toContain('apple');
  for (const damaged of [code.replace('apple', 'lemon'), '']) {
    writeFileSync(cache, damaged, 'latin1');
    expect(run()).toBe('0 apple');
  }
});

it('does not fail a command if it cannot be written', () => {
  const { run, cache } = installed(printing('apple'));
  mkdirSync(cache);
  expect(run()).toBe('0 apple');
});

it('is not written by a command that fails, which has compiled little', () => {
  const { run, cache } = installed('exports.main = () => { process.exitCode = 2; };');
  expect(run()).toBe('2');
  expect(existsSync(cache)).toBe(false);
});

it('is not written with other flags of V8 than it will be read with', () => {
  const { run, cache } = installed(
    "exports.main = () => require('v8').setFlagsFromString('--max-inlined-bytecode-size-cumulative=200');",
  );
  expect(run()).toBe('0');
  expect(existsSync(cache)).toBe(false);
});
