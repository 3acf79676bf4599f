// Programs that are files, while V8 measures code coverage.

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../../src/foundation/package.ts';
import { save } from '../scripts.ts';

test('coverage leaves out a simulated file and says so, and a failure still names that file', () => {
  const main = save({
    'main.mjs': `import { simulate } from '${packageRoot()}/dist/src/simulation/programs/simulate.js';
      await simulate({ programs: { app: { file: './app.mjs' } } })
        .catch((error) => console.log(error.details.story.at(-1)));`,
    'app.mjs': `\nthrow new Error('wrong');`,
  });
  const cwd = dirname(main);
  const folder = join(cwd, 'coverage');
  const env = { NODE_V8_COVERAGE: folder, DSYS_HOME: join(cwd, 'home') };
  const { stdout, stderr } = spawnSync(process.execPath, [main], { cwd, env, encoding: 'utf8' });
  const counts = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'));
  expect(counts.join().match(/(?<="file:[^"]*)(main|app)\.mjs/g)).toEqual(['main.mjs']);
  expect(stderr).toContain('code coverage does not count');
  expect(stdout).toContain('(app.mjs:2:7)');
});
