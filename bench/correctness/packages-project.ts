// Installs the packages of `npm run bench -- packages`, which do not come with dsys. Old versions are
// installed under aliases, and a link gives them their own name, so that one test file runs with any
// version.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { packageRoot } from '../../src/foundation/package.ts';
import { currentVersions, publishedBugs } from './packages-cases.ts';

const tests = join(packageRoot(), 'bench/correctness/packages');

/** Also copies the tests into the directory, where their imports get the current versions. */
export function installPackages(directory: string): void {
  const current = Object.entries(currentVersions).map(([name, version]) => `${name}@${version}`);
  const old = publishedBugs.flatMap(({ package: name, versions }) =>
    versions.map((version) => `${aliasOf(name, version)}@npm:${name}@${version}`),
  );
  install(directory, [...current, ...old]);
}

/**
 * Returns a directory inside the project with the tests and the packages of one case. They are installed
 * only now, so that a run of other cases does not wait for them.
 */
export function withPackages(project: string, name: string, packages: readonly string[]): string {
  const directory = join(project, `with-${name}`);
  install(directory, packages);
  return directory;
}

/** Returns a directory inside the project with the tests, in which one package has another version. */
export function withVersion(project: string, name: string, version: string): string {
  const alias = aliasOf(name, version);
  const directory = join(project, alias);
  mkdirSync(join(directory, 'node_modules'), { recursive: true });
  symlinkSync(join(project, 'node_modules', alias), join(directory, 'node_modules', name));
  cpSync(tests, directory, { recursive: true });
  return directory;
}

/** Compiles the addon of a package that comes without a binary. That is much faster without optimization. */
export function compileAddon(project: string, name: string): void {
  const env = {
    ...process.env,
    CFLAGS: '-O0',
    CXXFLAGS: '-O0',
    npm_config_build_from_source: 'true',
  };
  execFileSync('npm', ['rebuild', '--prefix', project, name], { env, stdio: 'pipe' });
}

function install(directory: string, packages: readonly string[]): void {
  // redis-semaphore 5.3 asks for an older ioredis, but only uses the client that it is given.
  const flags = '--ignore-scripts --legacy-peer-deps --no-audit --no-fund --prefer-offline'.split(
    ' ',
  );
  execFileSync('npm', ['install', '--prefix', directory, ...flags, ...packages], { stdio: 'pipe' });
  cpSync(tests, directory, { recursive: true });
}

function aliasOf(name: string, version: string): string {
  return `${name}-${version}`;
}

/** Returns the module `dsys/sim` of the build with this bin/dsys.js, or else of this build. */
export function simulatorOf(program: string | undefined): string {
  const root = program === undefined ? packageRoot() : resolve(program, '../..');
  return createRequire(join(root, 'package.json')).resolve('dsys/sim');
}
