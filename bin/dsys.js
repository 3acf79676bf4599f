#!/usr/bin/env node
// The command line. The build bundles it into one file, and the frequent commands into a smaller one.
const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { requireCached } = require('./code-cache.js');
const frequent = require('./frequent.json');

// An older version would report a syntax error in the bundle.
if (Number.parseInt(process.versions.node, 10) < 26)
  refuse(
    `dsys needs Node.js 26 or newer; this is ${process.versions.node}`,
    'install it from https://nodejs.org',
  );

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
  return refuse('dsys is not built', hint);
}

function refuse(message, hint) {
  process.stderr.write(`✖ ${message}\n  → ${hint}\n`);
  process.exit(70);
}
