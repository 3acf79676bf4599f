// A replay of `simulate` is the same run, or says that it is not.

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/foundation/package.ts';
import { out } from '../programs/outcomes.ts';

const library = pathToFileURL(join(packageRoot(), 'dist/src/simulation/programs/simulate.js'));

function node(args: readonly string[], more = {}) {
  const env = { ...process.env, DSYS_HOME: out, ...more };
  return spawnSync(process.execPath, args, { cwd: out, env, encoding: 'utf8' });
}

function writeTest(body: string): void {
  writeFileSync(join(out, 'skip.json'), 'false');
  const source = `import assert from 'node:assert';
    import { randomBytes } from 'node:crypto';
    import { simulate } from '${library}';
    import { createRequire } from 'node:module';
    const skip = createRequire(import.meta.url)('./skip.json');
    let pool;
    await simulate({ faults: ['skew'] }, async ({ sleep }) => { ${body} })
      .catch((error) => console.log(error.details.replay ?? error.message));`;
  writeFileSync(join(out, 'test.mjs'), source);
}

function replay(file: string, env = {}) {
  const { status, stdout } = node(
    [join(packageRoot(), 'bin/dsys.js'), 'replay', file, '--json'],
    env,
  );
  return { status, ...JSON.parse(stdout) };
}

const checkClock = (condition: string) => `const before = Date.now();
  await sleep(100 + Math.random() * 100);
  assert.ok(${condition} || Date.now() >= before);`;

test('a pool of random bytes from an earlier run does not change it', () => {
  writeTest(`pool ??= randomBytes(4096); ${checkClock('false')}`);
  expect(replay(node(['test.mjs']).stdout.trim())).toMatchObject({
    status: 1,
    verdict: 'fails-as-before',
    isSameRun: true,
  });
});

test('it passes only if the code has changed, and a comment is no change', () => {
  writeTest(checkClock('process.env.SKIP'));
  const file = node(['test.mjs']).stdout.trim();
  writeTest(`/* later */ ${checkClock('process.env.SKIP')}`);
  expect(replay(file, { SKIP: '1' })).toMatchObject({
    status: 2,
    verdict: 'undecided',
    isSameRun: false,
    changedCode: [],
  });
  writeTest(checkClock('true'));
  expect(replay(file)).toMatchObject({
    status: 0,
    verdict: 'passes',
    firstDifferentStep: 2,
    changedCode: ['test.mjs'],
  });
});

test('a change in a file of settings that the test has required is a change of the code', () => {
  writeTest(checkClock('skip'));
  const file = node(['test.mjs']).stdout.trim();
  writeFileSync(join(out, 'skip.json'), 'true');
  expect(replay(file)).toMatchObject({ status: 0, changedCode: ['skip.json'] });
});

test('a pass prints what the guide shows, and the replay of its excuse fails at that error', () => {
  writeFileSync(join(out, 'app.mjs'), `await fetch('http://bank/pay', { method: 'POST' });`);
  writeFileSync(
    join(out, 'pass.mjs'),
    `import http from 'node:http';
    import { simulate } from '${library}';
    const bank = () => http.createServer((_, response) => response.end()).listen(80);
    await simulate({ seeds: 10, programs: { bank, app: { file: 'app.mjs' } } });`,
  );
  const { stderr } = node(['pass.mjs']);
  const [, file = ''] = /dsys replay (.*)/.exec(stderr) ?? [];
  expect(replay(file)).toMatchObject({ status: 1, verdict: 'fails-as-before', isSameRun: true });
  const guide = readFileSync(join(packageRoot(), 'docs/guide/simulating-your-code.md'), 'utf8');
  const [sample = ''] = /^ {4}simulate tried.*\n(.+\n)+/m.exec(guide) ?? [];
  const normalize = (text: string) => text.replaceAll(/^ +|\S+\.json$/gm, '');
  expect(normalize(stderr)).toBe(normalize(sample));
});
