// `npm run bundle [-- DIRECTORY]`: writes one archive that runs on Linux and macOS with nothing but Node.js.
// It has the files of the npm package and its dependencies, whose addons come built for all systems.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));
const { name, version, files, bin } = readJson('package.json');

/** Of the dependencies. */
const unneeded = [
  /\/(win32|android)[^/]*$/,
  /\.(map|[cm]?ts)$/,
  // Addons of earlier releases, which the manifest of zeromq does not list.
  /\/zeromq\/build\/.*\/node\/\d+$/,
];

function copyDependencies(folder: string): void {
  const packages: Record<string, { readonly dev?: true }> = readJson('package-lock.json').packages;
  const filter = (file: string) => !unneeded.some((pattern) => pattern.test(file));
  for (const [path, { dev }] of Object.entries(packages))
    if (path !== '' && !dev) cpSync(path, join(folder, path), { recursive: true, filter });
}

const title = `${name}-${version}`;
const destination = resolve(process.argv[2] ?? '.');
const archive = join(destination, `${title}.tar.gz`);
const stage = 'dist/archive';
const folder = join(stage, title);
rmSync(stage, { recursive: true, force: true });
for (const path of [...files, 'package.json', 'README.md', 'LICENSE'])
  cpSync(path, join(folder, path), { recursive: true, verbatimSymlinks: true });
copyDependencies(folder);
symlinkSync(bin.dsys, join(folder, 'dsys'));
mkdirSync(destination, { recursive: true });
// Otherwise the tar of macOS adds a file with the attributes of each file.
const env = { ...process.env, COPYFILE_DISABLE: '1' };
execFileSync('tar', ['-czf', archive, '-C', stage, title], { env });
console.log(`${archive} (${(statSync(archive).size / 1e6).toFixed(1)} MB)`);
