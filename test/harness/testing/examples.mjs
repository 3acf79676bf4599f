// `node test/harness/testing/examples.mjs TARBALL`: follows docs/guide/clusters-in-tests.md in an empty
// project with the installed tarball: runs the examples with vitest, node:test and jest, and compiles them with
// several versions of TypeScript. Needs the npm registry, so `.ci/run examples` calls it, not `npm test`.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const [, , tarball = ''] = process.argv;
const readGuide = (name) =>
  readFileSync(new URL(`../../../docs/guide/${name}.md`, import.meta.url), 'utf8');
const page = readGuide('clusters-in-tests');
const examples = [...page.matchAll(/```(?:ts|js)\n(\/\/ (\S+\.test\.m?[jt]s).*?)```/gs)];
if (examples.length !== 4) throw new Error(`found ${examples.length} examples instead of 4`);
const [, pnpmSettings = ''] = /```yaml\n(.*?)```/s.exec(readGuide('installing')) ?? [];

const project = mkdtempSync(join(tmpdir(), 'dsys-examples-'));
const write = (path, text) => writeFileSync(join(project, path), text);
const writeJson = (path, value) => write(path, JSON.stringify(value));
const run = (file, args, { cwd = project, ...env } = {}) =>
  execFileSync(file, args, { cwd, stdio: 'inherit', env: { ...process.env, ...env } });

const strict = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  target: 'es2022',
  module: 'nodenext',
};

const use = `
import { connect, DsysError, type Db } from 'dsys';
import { startCluster, type TestCluster } from 'dsys/testing';
import { simulate } from 'dsys/sim';
export const simulated = simulate({ faults: ['lose'] }, ({ sleep }) => sleep(1));
export async function use(): Promise<string | null> {
  const cluster: TestCluster = await startCluster({ nodes: 3 });
  const db: Db = await connect({ home: cluster.home });
  for await (const { key } of db.scan({ prefix: 'a' })) await db.del(key);
  return (await db.get('a', { timeoutMs: 10 })).text;
}
// @ts-expect-error: fails if the types were not found
export const wrong: number = DsysError;
`;

/** Without the types of Node.js, and with the oldest and newest versions. */
function compileEverywhere() {
  const resolutions = {
    nodenext: {},
    bundler: { module: 'esnext', moduleResolution: 'bundler' },
    node10: { module: 'commonjs', moduleResolution: 'node10' },
    'without other libraries': { lib: ['es2022'] },
  };
  write('use.ts', use);
  for (const version of ['5.4', '5.9', 'latest'])
    for (const [name, options] of Object.entries(resolutions)) {
      // TypeScript 7 has no such option.
      if (version === 'latest' && name === 'node10') continue;
      console.log(`TypeScript ${version}, ${name}`);
      const compilerOptions = { ...strict, noEmit: true, types: [], ...options };
      writeJson('tsconfig.json', { compilerOptions, files: ['use.ts'] });
      run(process.execPath, [`node_modules/typescript-${version}/bin/tsc`]);
    }
}

const env = {
  ...process.env,
  DSYS_HOME: join(project, 'home'),
  NODE_OPTIONS: '--experimental-vm-modules',
};
const expectFailure = (line, pattern) => {
  const { status, output } = spawnSync(line, { cwd: project, env, shell: true });
  const found = pattern.exec(output.join(''));
  if (status !== 1 || found === null) throw new Error(`${line}: ${output.join('')}`);
  return found;
};
const runners = {
  'node:test': 'node --test',
  vitest: 'npx vitest run',
  '@jest/globals': 'npx jest',
};

/** The examples of docs/guide/simulating-your-code.md must fail in each runner, and be repeated there. */
function simulateEverywhere() {
  const text = readGuide('simulating-your-code');
  const [service, checkout, , pay] = [...text.matchAll(/```js\n(.*?)```/gs)].map(
    ([, code]) => code,
  );
  write('src/payments.mjs', service);
  const tests = {
    'src/pay.test.mjs': [pay, / ! test [^\n]*\(src.pay.test.mjs:9:.*?replay (\S+json)/s],
    'src/checkout.test.mjs': [
      checkout,
      /RPUSH charges 7[^\n]*\(src.payments.mjs:8:.*?replay (\S+json)/s,
    ],
  };
  const traceOf = (file) =>
    expectFailure(`npx dsys replay ${file}`, /in the same way\n.*^trace (\w+), as before/ms)[1];
  for (const [name, command] of Object.entries(runners))
    for (const [path, [example, pattern]] of Object.entries(tests)) {
      write(path, example.replace('node:test', name));
      const timeout = name === 'node:test' ? '' : '--testTimeout=600000';
      const [, file] = expectFailure(`${command} ${path} ${timeout}`, pattern);
      const first = traceOf(file);
      write(path, example.replace('node:test', name).replace('seeds: 200', '$&, workers: 2'));
      const [, again] = expectFailure(`${command} ${path} ${timeout}`, pattern);
      if (traceOf(again) !== first) throw new Error(`two workers find another run in ${name}`);
    }
  run('npx', ['dsys', 'test', '--new', 'ts']);
  run('npx', 'dsys test echo --simulate --seeds 3 -- node node.mts'.split(' '), env);
}

/** Applies the diff of a guide, if it has one, to the file that has its old lines. */
function applyFix(text, paths) {
  const [, diff] = /```diff\n(.*?)```/s.exec(text) ?? [];
  if (diff === undefined) return;
  const [before, after] = [/^\+.*\n/gm, /^-.*\n/gm].map((other) =>
    diff.replaceAll(other, '').replaceAll(/^./gm, ''),
  );
  const read = (path) => readFileSync(join(project, path), 'utf8');
  const path = paths.find((each) => read(each).includes(before));
  if (path === undefined) throw new Error(`none of ${paths} has the lines ${before}`);
  write(
    path,
    read(path).replace(before, () => after),
  );
}

/** The example of a guide must fail with the lines that it shows, and pass after its fix. */
function followGuide(name, beforeFix = () => undefined) {
  const text = readGuide(name);
  const files = [...text.matchAll(/```js\n(\/\/ (\S+).*?)```/gs)];
  const [, test, path] = files.at(-1);
  const echoes = text.match(/^ {4}echo .*/gm)?.join('\n') ?? '';
  for (const [, code, file] of files) write(file, code);
  run('sh', ['-c', echoes]);
  const [, shown] = /^ {4}\$ node \S+\n(.*?)\n\n/ms.exec(text) ?? [];
  const [printed] = shown === undefined ? [] : expectFailure(`node ${path}`, /.*/s);
  const missing = shown?.split(/[\n…]/).find((part) => !printed.includes(part.trim()));
  if (missing) throw new Error(`${name}.md shows "${missing}", but its test prints ${printed}`);
  beforeFix(test);
  applyFix(text, [...files.map(([, , file]) => file), ...(echoes.match(/\S+\.sql$/gm) ?? [])]);
  run(process.execPath, [path], env);
}

function failInEachRunner(test) {
  const wrapped = test
    .replace('await simulate(', `test('teams', () => simulate(`)
    .replace(/;\n$/, ');');
  for (const [name, command] of Object.entries(runners)) {
    write('database.test.mjs', `import { test } from '${name}';\n${wrapped}`);
    const timeout = name === 'node:test' ? '' : '--testTimeout=600000';
    const line = `${command} database.test.mjs ${timeout}`;
    const [, file] = expectFailure(line, /a retry \(database.test.mjs:9:.*?replay (\S+json)/s);
    expectFailure(`npx dsys replay ${file}`, /^trace \w+, as before/m);
  }
}

function followServiceGuides() {
  followGuide('your-database', failInEachRunner);
  for (const name of ['supertest', 'outside-apis', 'deploys', 'scheduled-jobs']) followGuide(name);
  write(
    'clients.mjs',
    readFileSync(new URL('../../simulation/programs/clients.mjs', import.meta.url)),
  );
  run(process.execPath, ['clients.mjs'], env);
}

/** An error ends the installation in other projects, too. */
function installWithPnpm() {
  const cwd = join(project, 'pnpm');
  mkdirSync(cwd);
  writeJson('pnpm/package.json', { private: true, type: 'module' });
  write('pnpm/pnpm-workspace.yaml', pnpmSettings);
  run('npx', ['--yes', 'pnpm@latest', 'add', '--save-dev', resolve(tarball)], { cwd });
  const program = `import { startCluster } from 'dsys/testing'; await (await startCluster()).stop();`;
  run(process.execPath, ['--input-type=module', '--eval', program], { cwd });
}

try {
  mkdirSync(join(project, 'src'));
  writeJson('package.json', { type: 'module', private: true });
  for (const [, text, name] of examples) write(`src/${name}`, text);
  const packages = [
    '@types/node@26',
    'vitest@4',
    'jest@30',
    '@jest/globals@30',
    'express@5',
    'ioredis@6',
    'pg@8',
    ...['@aws-sdk/client-s3@3', 'axios@1', 'got@14', 'msw@2', 'nock@14', 'node-cron', 'nodemailer'],
    ...['smtp-server@3', 'stripe', 'supertest@7'],
  ];
  const compilers = ['5.4', '5.9', 'latest'].map(
    (version) => `typescript-${version}@npm:typescript@${version}`,
  );
  run('npm', ['install', '--no-audit', '--no-fund', resolve(tarball), ...packages, ...compilers]);
  const compilerOptions = { ...strict, types: ['node'], lib: ['es2022', 'esnext.disposable'] };
  writeJson('tsconfig.json', {
    compilerOptions: { ...compilerOptions, rootDir: 'src', outDir: 'out' },
    include: ['src/*.ts'],
  });
  run(process.execPath, ['node_modules/typescript-latest/bin/tsc']);
  for (const pool of ['forks', 'threads'])
    run('npx', ['vitest', 'run', `--pool=${pool}`, 'src/orders.test.ts']);
  run('npx', ['vitest', 'run', 'src/retry.test.ts']);
  run(process.execPath, ['--test', 'out/split.test.js']);
  run('npx', ['jest', 'src/counter.test.mjs'], { NODE_OPTIONS: '--experimental-vm-modules' });
  simulateEverywhere();
  followServiceGuides();
  compileEverywhere();
  installWithPnpm();
} finally {
  rmSync(project, { recursive: true, force: true });
}
