#!/usr/bin/env node
// The command line. The build bundles it into one file, and the frequent commands into a smaller one.
const { requireCached } = require('./code-cache.js');
const frequent = require('./frequent.json');

const [, , command = '--help'] = process.argv;
const bundle = frequent.includes(command) ? '../dist/frequent.cjs' : '../dist/dsys.cjs';
const home = process.env.DSYS_HOME || `${process.env.HOME}/.dsys`;
const { exports: program, save } = requireCached(require.resolve(bundle), command, home);
// A command that fails has compiled little.
if (save) process.once('exit', (exitCode) => exitCode === 0 && save());
program.main(process);
