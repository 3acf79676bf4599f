// `node .build/run.js FILE [ARGUMENT…]` runs a TypeScript program, which Node.js 20 cannot do.

import { renameSync } from 'node:fs';

const { build } = await import('esbuild').catch(() => {
  throw new Error('the packages are not installed; run npm ci first');
});
const entryPoints = process.argv.splice(2, 1);
const program = `dist/${entryPoints[0]}.js`;
const outfile = `${program}.${process.pid}`;
await build({ entryPoints, outfile, bundle: true, packages: 'external', format: 'esm' });
// Several commands may start a build at once, and none may read half a file.
renameSync(outfile, program);
await import(`../${program}`);
