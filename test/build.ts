// Lets tests import dist/ instead of src/. Node.js loads and runs it faster than the module runner of vitest.

import { execSync } from 'node:child_process';
import { join } from 'node:path';

const root = join(import.meta.dirname, '..');

/** Options of vitest. */
export const compiledImports = {
  globalSetup: 'test/build.ts',
  alias: [{ find: /^(?:\.\.\/)+(src\/.*)\.ts$/, replacement: join(root, 'dist/$1.js') }],
  server: { deps: { external: [/\/dist\/src\//] } },
};

/** Runs once before the tests, so that they never test an outdated build. */
export function setup(): void {
  execSync('node .build/build.ts modules bugs.json viewer.html', {
    cwd: root,
    stdio: 'inherit',
  });
}
