// How npm installs and builds a clone. Uses the scripts of dsys with a build that only creates a marker.

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it } from 'vitest';

const source = new URL('../../package.json', import.meta.url);

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'dsys-npx-'));
  const { name, version, bin, scripts } = JSON.parse(readFileSync(source, 'utf8'));
  write(
    'package.json',
    JSON.stringify({
      name,
      version,
      bin,
      type: 'module',
      scripts,
    }),
  );
  write('.build/install.js', readFileSync(new URL('.build/install.js', source), 'utf8'));
  write('bin/dsys.js', '#!/usr/bin/env node\nconsole.log("dsys ran")');
  write('.build/build.ts', `(await import('node:fs')).writeFileSync('built', '');`);
  write('.build/start.ts', `console.log('started');`);
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function write(path: string, text: string): void {
  mkdirSync(join(folder, path, '..'), { recursive: true });
  writeFileSync(join(folder, path), text, { mode: 0o755 });
}

/** Returns the output of the command and whether it ran a build. */
async function run(file: string, ...args: string[]): Promise<{ output: string; built: boolean }> {
  const mark = join(folder, 'built');
  rmSync(mark, { force: true });
  const env = { npm_config_cache: join(folder, 'cache'), npm_config_offline: 'true' };
  const { stdout } = await execa(file, args, { cwd: folder, env });
  return { output: stdout, built: existsSync(mark) };
}

it('npm install and npm pack build the clone, and npx does not', async () => {
  expect(await run('npm', 'install')).toMatchObject({ built: true });
  expect(await run('npx', 'dsys')).toEqual({ output: 'dsys ran', built: false });
  expect(await run('npm', 'pack')).toMatchObject({ built: true });
});

it('npm start installs what the lock file has, but only once, even in production', async () => {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const pack = async (version: string) => {
    write('tool/package.json', JSON.stringify({ name: 'tool', version }));
    await run('npm', 'pack', './tool');
    const devDependencies = { tool: `file:tool-${version}.tgz` };
    write('package.json', JSON.stringify({ ...manifest, devDependencies }));
    await run('npm', 'install', '--package-lock-only', '--ignore-scripts');
  };
  const start = async () => (await run('env', 'NODE_ENV=production', 'npm', 'start')).output;
  const installed = () => readFileSync(join(folder, 'node_modules/tool/package.json'), 'utf8');
  await pack('1.0.0');
  expect(await start()).toMatch(/added 1 package.*started$/s);
  expect(await start()).toMatch(/start\.ts\s+started$/);
  await run('npm', 'ci', '--omit=dev');
  await start();
  expect(installed()).toContain('1.0.0');
  await pack('2.0.0');
  await start();
  expect(installed()).toContain('2.0.0');
});

it('the package has no script that npm would run, or ask to run, when it is installed', () => {
  const { scripts } = JSON.parse(readFileSync(source, 'utf8'));
  for (const name of ['preinstall', 'install', 'postinstall', 'prepare'])
    expect(scripts).not.toHaveProperty(name);
});
