// `npm run test:mutants`: runs test/mutants/run.ts. The build leaves out test/, and Node.js 20 cannot run
// TypeScript, so the program is bundled first.

import { build } from 'esbuild';

const outfile = 'node_modules/.cache/dsys/mutants.js';

await build({
  entryPoints: ['test/mutants/run.ts'],
  outfile,
  bundle: true,
  packages: 'external',
  platform: 'node',
  target: 'node20',
  format: 'esm',
  logLevel: 'warning',
});
await import(`../${outfile}`);
