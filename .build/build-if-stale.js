// Builds dsys, unless the build is newer than all its inputs. It is plain JavaScript, because it runs before
// the first build.
//
// package.json calls it in `postprepare`, so that `npm ci` builds a clone, and in `prepack`. The usual
// place would be `prepare`, but npm counts that as an install script, and asks users to approve it.

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

const folders = ['src', 'commands', 'bench', '.build', 'test/mutants/bugs'];
const files = ['bin/frequent.json', 'package.json', 'tsconfig.json'];
/** The last step of a build writes this file. */
const lastOutput = '.oclif.manifest.json';

const modifiedAt = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

const list = (folder, options) =>
  existsSync(folder) ? readdirSync(folder, options).map((name) => join(folder, name)) : [];

/** The bundles contain packages, so a newly installed version is an input too. */
function packageManifests() {
  return list('node_modules')
    .flatMap((path) => (path.startsWith('node_modules/@') ? list(path) : [path]))
    .filter((path) => !path.startsWith('node_modules/.'))
    .map((path) => join(path, 'package.json'));
}

// Folders count as well, because deleting a file changes only the time of its folder.
const sources = folders.flatMap((folder) => [folder, ...list(folder, { recursive: true })]);
const builtAt = existsSync('dist/dsys.cjs') ? modifiedAt(lastOutput) : 0;

if ([...files, ...sources, ...packageManifests()].some((path) => modifiedAt(path) > builtAt)) {
  const words = ['run', '--silent', 'build:unchecked'];
  process.exitCode = spawnSync('npm', words, { stdio: 'inherit' }).status ?? 1;
}
