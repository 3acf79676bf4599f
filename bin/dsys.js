#!/usr/bin/env node
// The command line. The build bundles it into one file, and the frequent commands into a smaller one.
const { requireCached } = require('./code-cache.js');
const frequent = require('./frequent.json');

const [, , command = '--help'] = process.argv;
const bundle = frequent.includes(command) ? '../dist/frequent.cjs' : '../dist/dsys.cjs';
requireCached(require.resolve(bundle), command).main(process);
