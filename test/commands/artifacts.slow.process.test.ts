// `--artifacts` of every command: a failure keeps files that work elsewhere and have no secrets, and a pass
// keeps only its JUnit report. Python's XML parser reads the reports.

import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, test, vi } from 'vitest';
import { formatJunit } from '../../src/verification/artifacts/junit.ts';
import { filesIn, filesWith, verdictOfPage } from '../verification/artifacts/files.ts';
import { Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());
vi.stubEnv('SHOP_API_TOKEN', 'planted-token');
vi.stubEnv('SHOP_REGION', 'planted-region');

const inProject = (path: string) => new URL(`../../${path}`, import.meta.url).pathname;
const always = ['failure.txt', 'report.html'];
const withHistory = [...always, 'history.jsonl', 'history.summary.json'];
const logs = (...nodes: string[]) => nodes.map((node) => `logs/${node}.log`);
const sorted = (...names: (readonly string[])[]) => names.flat().sort();

function written(name: string, text: string): string {
  writeFileSync(join(lab.home, name), text);
  return join(lab.home, name);
}

/** Runs the command with a new directory for its artifacts. */
async function dsys(words: string, ...rest: string[]) {
  const root = join(mkdtempSync(join(lab.home, 'ci.')), 'new/artifacts');
  const { code, stdout } = await lab.run([
    ...words.split(' '),
    '--artifacts',
    root,
    '--json',
    ...rest,
  ]);
  const json = JSON.parse(stdout);
  expect(filesWith('planted', root)).toEqual([]);
  const files = filesIn(json.artifacts ?? root);
  return { ...json, code, root, files, cases: await casesIn(json.junit) };
}

async function casesIn(path: string) {
  const script = `import json, sys, xml.etree.ElementTree as xml
print(json.dumps([dict(tag=each.tag, text=each.text, **each.attrib)
  for each in xml.parse(sys.argv[1]).findall('testsuite/testcase/*')]))`;
  return JSON.parse((await execa('python3', ['-c', script, path])).stdout);
}

const passed = (name: string) => ({
  code: 0,
  files: [`junit-${name}.xml`],
  cases: [{ tag: 'system-out' }],
});

/** Logs secrets, also across the place where the timeline shortens a line, and echoes one. */
const leaky = `
  const token = process.env.SHOP_API_TOKEN;
  console.error('postgres://app:planted-password@db <b>]]>\\0', token, process.argv.slice(2).join(' '));
  console.error(process.env, JSON.stringify(process.env));
  console.error('x'.repeat(292) + token + 'y'.repeat(1e6));
  require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => {
    const { src, dest, body } = JSON.parse(line);
    const answer = { type: body.type + '_ok', in_reply_to: body.msg_id, echo: token };
    console.log(JSON.stringify({ src: dest, dest: src, body: answer }));
  });`;

test('test: a violation keeps a history that is invalid elsewhere too', async () => {
  const program = ['--', 'node', written('leaky.cjs', leaky), '--password', 'planted-flag'];
  const run = await dsys('test echo --nodes 2 --duration 300ms', ...program);
  expect(run).toMatchObject({
    code: 1,
    artifacts: join(run.root, 'test-echo'),
    files: sorted(withHistory, logs('n1', 'n2')),
    cases: [{ tag: 'failure', type: 'invalid', text: expect.stringContaining('REDACTED') }],
  });
  expect(verdictOfPage(run.artifacts)).toMatchObject({ verdict: 'invalid' });
  renameSync(run.artifacts, join(lab.home, 'down.loaded'));
  const checked = await dsys('check', join(lab.home, 'down.loaded/history.jsonl'));
  expect(checked).toMatchObject({ code: 1, model: 'echo', files: sorted(withHistory) });
  expect(readFileSync(checked.junit, 'utf8')).toMatch(
    /classname="dsys.check" name="check \S+down.loaded\/history.jsonl"/,
  );
  expect((await lab.json(['ls', '--runs'])).json.value).toMatchObject({
    runs: [{ name: run.run, state: 'finished', verdict: 'invalid' }],
  });
});

test('test: a program that crashes keeps its log', async () => {
  const program = 'console.error(process.env.SHOP_API_TOKEN, "oops"); process.exit(3)';
  const run = await dsys('test echo --nodes 1', '--', 'node', '-e', program);
  expect(run).toMatchObject({
    code: 1,
    error: { code: 'program-failed' },
    cases: [{ tag: 'failure' }],
  });
  expect(readFileSync(join(run.artifacts, 'logs/n1.log'), 'utf8')).toBe('REDACTED oops\n');
  expect(await lab.run(['check', join(run.artifacts, 'history.jsonl')])).toMatchObject({ code: 1 });
});

test('test --simulate: the replay file works in a checkout at another path', async () => {
  const ci = join(lab.home, 'ci.checkout');
  const own = join(lab.home, 'own.checkout');
  mkdirSync(ci);
  writeFileSync(join(ci, 'leaky.cjs'), leaky.replace("+ 'y'.repeat(1e6)", ''));
  const words = 'test echo --simulate --seed 1 --nodes 1 --duration 1s -- node leaky.cjs';
  const { code, stdout } = await lab.shell(`cd ${ci}; DSYS_ARTIFACTS=out dsys ${words}`);
  expect(code).toBe(1);
  expect(stdout).toContain(`ARTIFACTS ${ci}/out/test-echo-simulated\n`);
  expect(filesWith('planted', join(ci, 'out'))).toEqual([]);
  renameSync(ci, own);
  const replay = 'replay out/test-echo-simulated/replay.json --artifacts out -q';
  expect(await lab.shell(`cd ${own}; dsys ${replay}`)).toMatchObject({
    stdout: 'fails-as-before\n',
  });
  expect(filesIn(join(own, 'out/replay'))).toEqual(sorted(always, ['replay.json', 'trace.txt']));
});

test('the commands of the workflow in the guide pass, and leave only their reports', async () => {
  const guide = readFileSync(inProject('docs/guide/ci.md'), 'utf8');
  const commands = [...guide.matchAll(/- run: npx --no -- (dsys .*)/g)].map(
    ([, command]) => command,
  );
  const project = mkdtempSync(join(lab.home, 'project.'));
  cpSync(inProject('templates/samples'), project, { recursive: true });
  const script = [`cd ${project}`, 'export DSYS_ARTIFACTS=artifacts', ...commands].join(' && ');
  expect(await lab.shell(script)).toMatchObject({ code: 0 });
  expect(filesIn(join(project, 'artifacts'))).toEqual([
    'junit-test-lin-kv-simulated.xml',
    'junit-test-lin-kv.xml',
  ]);
});

test('run: servers that do not start keep their logs', async () => {
  const server = 'console.error("bad login", process.argv[2]); process.exit(1)';
  const run = await dsys(
    'run --nodes 1',
    '--',
    'node',
    '-e',
    server,
    '--',
    '--requirepass',
    'planted-pw',
  );
  expect(run).toMatchObject({
    code: 1,
    error: { code: 'start-failed' },
    cases: [{ tag: 'error' }],
  });
  expect(filesWith('bad login REDACTED', run.artifacts)).toEqual(sorted(always, logs('node1')));
});

test('run: a workload is kept if it is invalid, and not if it is valid', async () => {
  written('server.cjs', 'require("node:net").createServer().listen(process.env.DSYS_PORT)');
  written(
    'adapter.mjs',
    `const values = new Map();
    export default ({ settings }) => ({
      open: () => ({}),
      workloads: {
        register: {
          read: async (_, key) => (settings.reads === 'wrong' ? 'never' : (values.get(key) ?? null)),
          write: async (_, key, value) => void values.set(key, value),
        },
      },
    });`,
  );
  const config = written(
    'servers.yaml',
    'adapter: adapter.mjs\nsettings: { reads: right }\nservices: { db: { count: 1, command: "node server.cjs {port}" } }',
  );
  const words = `run --config ${config} --workload register --duration 300ms`;
  expect(await dsys(words)).toMatchObject(passed('run-register'));
  expect(await dsys(words, '--set', 'reads=wrong')).toMatchObject({
    code: 1,
    files: expect.arrayContaining(sorted(withHistory, logs('db1'))),
    cases: [{ tag: 'failure' }],
  });
});

const scenario = (expected: string) =>
  written(
    `${expected}.yaml`,
    `name: Read\nsteps:\n  - put: k\n    value: a\n  - get: k\n    expect: ${expected}\n`,
  );

test('play and workload on a running cluster', async () => {
  const nodeLogs = logs('node1', 'node2', 'node3');
  expect(await lab.up()).toMatchObject({ code: 0 });
  expect(await dsys('play', scenario('a'))).toMatchObject(passed('play-read'));
  const played = await dsys('play', scenario('b'));
  expect(played).toMatchObject({
    code: 1,
    files: sorted(always, nodeLogs),
    cases: [{ tag: 'failure' }],
  });
  expect(verdictOfPage(played.artifacts)).toMatchObject({ verdict: 'invalid' });
  const unchecked = written('faults.yaml', 'name: Faults\nsteps:\n  - restart: node3\n');
  expect(await dsys('play', unchecked)).toMatchObject({ code: 2, cases: [{ tag: 'error' }] });

  const words = 'workload register --duration 1s';
  expect(await dsys(words)).toMatchObject({ ...passed('workload-register'), verdict: 'valid' });
  await lab.succeed(['slow', 'node2', '300ms']);
  // On a busy machine, a run of one second can have too few operations for a stale read.
  let stale = await dsys(words, '--consistency', 'one');
  for (let runs = 1; runs < 10 && stale.verdict === 'valid'; runs++)
    stale = await dsys(words, '--consistency', 'one');
  expect(stale).toMatchObject({
    code: 1,
    verdict: 'invalid',
    files: sorted(withHistory, nodeLogs),
    cases: [{ tag: 'failure' }],
  });
  await lab.succeed(['down']);
  expect(await dsys(words)).toMatchObject({ code: 3, cases: [{ tag: 'error' }] });
});

test('sim: a scenario keeps a file that replays its seed', async () => {
  expect(await dsys('sim --seed 1 --duration 1s')).toMatchObject(passed('sim'));
  const run = await dsys('sim --seed 7', '--scenario', scenario('b'));
  expect(run).toMatchObject({
    code: 1,
    files: sorted(always, ['replay.yaml']),
    cases: [{ tag: 'failure' }],
  });
  expect(verdictOfPage(run.artifacts)).toMatchObject({ verdict: 'invalid' });
  const replayed = await dsys('replay', join(run.artifacts, 'replay.yaml'));
  expect(replayed).toMatchObject({ code: 1, seed: '7', files: run.files });
});

test('sim: a lesson keeps its page', async () => {
  const lesson = readFileSync(inProject('templates/lessons/01-first-cluster.yaml'), 'utf8');
  const wrong = written('lesson.yaml', lesson.replace('expect: book', 'expect: failed'));
  expect(await dsys('sim --seed 1', '--lesson', wrong)).toMatchObject({ code: 1, files: always });
});

test('a directory that cannot be written is refused before anything runs', async () => {
  const before = (await lab.run(['ls', '--runs', '-q'])).stdout;
  const words = ['test', 'echo', '--artifacts', written('a.file', ''), '--', 'true'];
  expect(await lab.run(words)).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('not a directory'),
  });
  expect((await lab.run(['ls', '--runs', '-q'])).stdout).toBe(before);
});

test('a directory that becomes unusable changes neither the verdict nor the exit code', async () => {
  const root = join(lab.home, 'in.the-way');
  const program = written('blocks.cjs', `require('node:fs').writeFileSync('${root}', '');${leaky}`);
  const words = ['test', 'echo', '--nodes', '1', '--duration', '300ms', '-q', '--artifacts', root];
  expect(await lab.run([...words, '--', 'node', program])).toMatchObject({
    code: 1,
    stdout: 'invalid\n',
    stderr: expect.stringMatching(/^warning: cannot write /),
  });
});

test('--html creates its directory', async () => {
  const html = join(lab.home, 'my.reports/new/report.html');
  await lab.succeed(['sim', '--seed', '1', '--duration', '1s', '--html', html]);
  expect(verdictOfPage(join(html, '..'))).toMatchObject({ verdict: 'valid' });
});

test('a JUnit report is XML of limited size, whatever its texts are', async () => {
  const text = `<a b="c">&]]>\0\x1b\r\ud800\uffff😀${'\n😀'.repeat(1e6)}`;
  const cases = [{ name: text, result: 'invalid', message: text, text } as const];
  const xml = formatJunit({ name: text, startedAt: 0, elapsedMs: 1, cases });
  const [failure] = await casesIn(written('junit.xml', xml));
  const start = '<a b="c">&]]>\\u0000\\u001b\\u000d\\ud800\\uffff😀';
  expect([failure.message, failure.text].map((each) => each.slice(0, start.length))).toEqual([
    start,
    start,
  ]);
  expect(xml.length).toBeLessThan(100_000);
});
