#!/usr/bin/env node
// The process of one node, started by `dsys up` and `dsys start` with `--home DIRECTORY --node NAME`.
const { requireCached } = require('./code-cache.js');

const [, , , cluster = '.'] = process.argv;
const home = `${cluster}/..`;
const { exports: program, save } = requireCached(require.resolve('../dist/node.cjs'), 'node', home);
if (save) program.whenWarm(save);
