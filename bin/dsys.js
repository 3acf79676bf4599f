#!/usr/bin/env node
// The command line. The build bundles it into one file, and the frequent commands into a smaller one.
const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { requireCached } = require('./code-cache.js');
const frequent = require('./frequent.json');

const [, , command = '--help'] = process.argv;
const bundle = frequent.includes(command) ? 'dist/frequent.cjs' : 'dist/dsys.cjs';
const home = process.env.DSYS_HOME || `${process.env.HOME}/.dsys`;
const { exports: program, save } = requireCached(findBundle(), command, home);
// A command that fails has compiled little.
if (save) process.once('exit', (exitCode) => exitCode === 0 && save());
program.main(process);

function findBundle() {
  const root = join(__dirname, '..');
  const path = join(root, bundle);
  if (existsSync(path)) return path;
  const hint = existsSync(join(root, '.build'))
    ? `run npm ci in ${root}`
    : 'to install it from git, use: npm install -g "$(npm pack GIT_URL)"';
  process.stderr.write(`✖ dsys is not built\n  → ${hint}\n`);
  process.exit(70);
}
