// Tests of the page in Chromium, run by `npm run test:browser`. DSYS_CHROMIUM names the program if it is not
// on the PATH. With DSYS_WRITE_DOCS=1 they update the screenshots in docs/images, and DSYS_SCREENSHOTS
// names a directory for more of them.

import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    root: new URL('../..', import.meta.url).pathname,
    include: ['test/browser/**/*.test.ts'],
    maxWorkers: 1,
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
  },
});
