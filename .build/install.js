// The first step of `npm start` and `npm test`: installs the packages of the lock file, if needed.
// It is plain JavaScript without dependencies, because it runs in a fresh clone.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';

const read = (path) => JSON.parse(readFileSync(path, 'utf8'));

/** Compares versions, because a checkout changes file times, and `--omit=dev` leaves packages out. */
function isInstalled([folder, { version, optional }]) {
  const manifest = `${folder}/package.json`;
  return existsSync(manifest) ? read(manifest).version === version : optional;
}

const { '': _root, ...packages } = read('package-lock.json').packages;
// npm writes this file last, so an interrupted installation does not have it.
const isComplete = existsSync('node_modules/.package-lock.json');

if (!isComplete || !Object.entries(packages).every(isInstalled)) {
  // With NODE_ENV=production, npm would leave out the compiler and the bundled packages. No script is needed:
  // the addons come compiled, and the caller builds what it needs.
  const flags =
    '--engine-strict --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund';
  process.exitCode =
    spawnSync('npm', ['ci', ...flags.split(' ')], { stdio: 'inherit' }).status ?? 1;
}
