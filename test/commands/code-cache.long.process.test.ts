// The cache of compiled code must never change what a program does.

import { execFile, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { Lab } from './lab.ts';

const isRoot = process.geteuid?.() === 0;
const nobody = 65_534;
const printing = (word: string): string => `exports.main = () => console.log('${word}');`;
const cacheOf = (parent: string, bundle = 'frequent.cjs'): string =>
  join(parent, 'code.cache', `${bundle}.${process.version}-${process.arch}`);

/** A folder with a copy of these parts of the package. */
function copyPackage(...parts: string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'dsys-cache-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const part of parts)
    cpSync(join(packageRoot(), part), join(folder, part), { recursive: true });
  return folder;
}

/** An installation whose frequent commands are `source`. */
function installed(source: string) {
  const folder = copyPackage('bin');
  const dist = join(folder, 'dist');
  const home = join(folder, 'home');
  const temporary = join(folder, 'tmp');
  for (const directory of [dist, home, temporary]) mkdirSync(directory);
  const bundle = join(dist, 'frequent.cjs');
  writeFileSync(bundle, source);
  const program = join(folder, 'bin/dsys.js');
  const env = { DSYS_HOME: home, TMPDIR: temporary };
  const run = (use = 'get'): string => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [program, use], { env });
    return `${status} ${stdout}${stderr}`.trim();
  };
  const start = () => promisify(execFile)(process.execPath, [program, 'get'], { env });
  return { bundle, run, start, dist, home, temporary, cache: cacheOf(dist) };
}

/** Changes the cache, and corrects its checksum. */
function rewrite(
  { bundle, cache }: { bundle: string; cache: string },
  change: (body: string) => string,
) {
  const body = Buffer.from(change(readFileSync(cache, 'latin1').slice(4)), 'latin1');
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32(body, crc32(readFileSync(bundle))));
  writeFileSync(cache, Buffer.concat([checksum, body]));
}

/** An installation of a program that prints "apple", with a cache that prints "lemon". */
function withOtherCode() {
  const installation = installed(printing('apple'));
  installation.run();
  rewrite(installation, (body) => body.replace('apple', 'lemon'));
  expect(installation.run()).toBe('0 lemon');
  return installation;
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

it('is not read from a named pipe', () => {
  const { run, cache } = installed(printing('apple'));
  mkdirSync(dirname(cache), { mode: 0o700 });
  expect(spawnSync('mkfifo', ['-m', '600', cache]).status).toBe(0);
  expect(run()).toBe('0 apple');
});

it('does not fail a command if it cannot be written', () => {
  const { run, cache } = installed(printing('apple'));
  mkdirSync(cache, { recursive: true, mode: 0o700 });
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

it('is replaced if V8 rejects it, as it does with the code of another version', () => {
  const installation = withOtherCode();
  // The version of V8 follows the uses and a magic number.
  rewrite(installation, (body) => `${body.slice(0, 8)}none${body.slice(12)}`);
  expect(installation.run()).toBe('0 apple');
  expect(readFileSync(installation.cache, 'latin1')).toContain('apple');
});

it('survives programs that start at once', async () => {
  const { run, start, cache } = installed(printing('apple'));
  const runs = await Promise.all(Array.from({ length: 8 }, start));
  expect(runs.map(({ stdout, stderr }) => stdout + stderr)).toEqual(Array(8).fill('apple\n'));
  utimesSync(cache, 0, 0);
  expect(run()).toBe('0 apple');
  expect(statSync(cache).mtimeMs).toBe(0);
});

it.for<[string, (cache: string) => void]>([
  ['the group can write the file', (cache) => chmodSync(cache, 0o660)],
  ['everyone can write the directory', (cache) => chmodSync(dirname(cache), 0o1777)],
  ['another user owns the file', (cache) => chownSync(cache, nobody, nobody)],
  ['another user owns the directory', (cache) => chownSync(dirname(cache), nobody, nobody)],
  [
    'the directory is a link',
    (cache) => {
      renameSync(dirname(cache), `${dirname(cache)}.moved`);
      symlinkSync('code.cache.moved', dirname(cache));
    },
  ],
])('is not read if %s', ([name, share], context) => {
  if (name.includes('owns') && !isRoot) return context.skip('changing the owner needs root');
  const { run, cache } = withOtherCode();
  share(cache);
  expect(run()).toBe('0 apple');
});

it('is in DSYS_HOME if the installation cannot be written, and never in the temporary directory', () => {
  const { run, dist, home, temporary } = installed(printing('apple'));
  // Permissions do not bind root.
  if (isRoot) chownSync(dist, nobody, nobody);
  else chmodSync(dist, 0o555);
  onTestFinished(() => chmodSync(dist, 0o755));
  expect(run()).toBe('0 apple');
  expect(readFileSync(cacheOf(home), 'latin1')).toContain('apple');

  rmSync(home, { recursive: true });
  expect(run()).toBe('0 apple');
  expect(existsSync(home)).toBe(false);
  expect([readdirSync(dist), readdirSync(temporary)]).toEqual([['frequent.cjs'], []]);
});

it('is written by a node, in a form that the next node accepts', async () => {
  const folder = copyPackage(
    'bin',
    'package.json',
    'dist/dsys.cjs',
    'dist/node.cjs',
    'dist/packages',
  );
  symlinkSync(join(packageRoot(), 'node_modules'), join(folder, 'node_modules'));
  const lab = (await Lab.open()).of(join(folder, 'bin/dsys.js'));
  onTestFinished(() => lab.close());
  expect((await lab.up('--nodes', '1')).code).toBe(0);
  const cache = cacheOf(join(folder, 'dist'), 'node.cjs');
  await waitUntil({ ask: () => existsSync(cache) || null, everyMs: 20, timeoutMs: 200_000 });
  await lab.succeed(['down']);

  const check = `const [bundle, cache] = process.argv.slice(1).map((path) => fs.readFileSync(path));
    const cachedData = cache.subarray(4 + 'node\\n'.length);
    new vm.Script(require('module').wrap(bundle.toString()), { cachedData }).cachedDataRejected`;
  const args = ['-p', check, join(folder, 'dist/node.cjs'), cache];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout).toBe('false\n');
  expect((await lab.up()).code).toBe(0);
});
