// Runs once before the tests that import dist/, so that they never test an outdated build.

import { execSync } from 'node:child_process';

export function setup(): void {
  execSync('npm run --silent build:if-stale', { cwd: import.meta.dirname, stdio: 'inherit' });
}
