// Prints oclif's description of all commands. It has a process of its own, because it loads their bundle.

import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const { cacheCommand } = require('../node_modules/@oclif/core/lib/util/cache-command.js');
const commands = {};
for (const [id, load] of Object.entries(require('../dist/dsys.cjs').commandLoaders))
  commands[id] = { ...(await cacheCommand((await load()).default)), id };
console.log(JSON.stringify({ commands, version: require('../package.json').version }));
