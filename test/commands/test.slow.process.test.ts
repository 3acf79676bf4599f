// Tests `dsys test` with real programs: right ones, wrong ones, and those that break the protocol.

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { packageRoot } from '../../src/foundation/package.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;

beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

/** A program that answers with the fields that this expression returns. `{dir}` lets the lab find it. */
const answering = (fields: string) => [
  process.execPath,
  '-e',
  `let n = 0;
  require('readline').createInterface({ input: process.stdin }).on('line', (line) => {
    const { id, src, dest, body } = JSON.parse(line);
    const more = body.type === 'init' ? {} : (${fields});
    const answer = { type: body.type + '_ok', in_reply_to: body.msg_id, ...more };
    console.log(JSON.stringify({ src: dest, dest: more.to ?? src, body: answer }).replace(/"#(\\d+)"/, '$1'));
  });`,
  '{dir}',
];

/** `words`: the workload, and flags that replace the usual ones. */
async function test(words: string, command: readonly string[]) {
  const usual = ['--duration 1s', '--nodes 2', '--seed 1', '--timeout 1m', '--start-timeout 2m'];
  const flags = usual.filter((flag) => !words.includes(`${flag.split(' ')[0]} `));
  const { code, stdout } = await lab.run([
    'test',
    ...[words, ...flags].join(' ').split(' '),
    '--json',
    '--',
    ...command,
  ]);
  expect(lab.commands()).toEqual([]);
  return { code, ...JSON.parse(stdout) };
}

/** Runs longer if the machine was too busy for enough operations. */
async function testWell(words: string, command: readonly string[]) {
  for (let seconds = 1; ; seconds *= 2) {
    const result = await test(`${words} --duration ${seconds}s`, command);
    if (result.operations >= 200 || result.error) return result;
  }
}

const machine = join(packageRoot(), 'templates/samples/state-machine.mjs');
const alone = answering(`require(${JSON.stringify(machine)}).execute(body)`);
const counter = answering('{ value: n += body.delta ?? 0 }');
const set = answering(
  `n = [n || [], body.element ?? body.message ?? []].flat(), { value: n, messages: n }`,
);

it.each([
  ['unique-ids', answering(`{ id: '#922337203685477' + (1000 + n++) }`)],
  ['broadcast', set],
  ['g-set', set],
  ['g-counter', counter],
  ['pn-counter', counter],
  ['kafka', alone],
  ['lin-kv', alone],
  ['txn-rw-register', alone],
  ['txn-list-append', alone],
])(
  '%s: a node that talks to nobody is right alone, and wrong with another',
  async (name, command) => {
    const words = `${name} --settle 10ms --rate 500 --clients 20`;
    expect(await testWell(`${words} --nodes 1`, command)).toMatchObject({
      code: 0,
      verdict: 'valid',
      failed: 0,
    });
    const { code, witness, run, why } = await testWell(words, command);
    expect([code, witness.length > 0]).toEqual([1, true]);
    expect((await lab.json(['check'])).json.value).toMatchObject({ run, verdict: 'invalid', why });
    const explained = await lab.run(['explain', `${run}:${witness[0].line}`]);
    expect(explained.stdout).toMatch(
      new RegExp(`^c${witness[0].client} sent .*answered alone`, 's'),
    );
  },
);

it('asks each node after the workload, even if dsys itself is held up for all of --settle', async () => {
  const clock = join(lab.home, 'clock.cjs');
  const jumps = 'let ms = 0; const { now } = performance;';
  writeFileSync(clock, `${jumps} performance.now = () => now.call(performance) + (ms += 2)`);
  const program = join(lab.home, 'echo.cjs');
  writeFileSync(program, answering('{ echo: body.echo }')[2] ?? '');
  const flags = '--nodes 2 --duration 2s --settle 1ms --timeout 10m --start-timeout 10m --json';
  const { stdout } = await lab.shell(
    `NODE_OPTIONS='--require ${clock}' dsys test echo ${flags} -- node ${program}`,
  );
  expect(JSON.parse(stdout), stdout).toMatchObject({ verdict: 'valid' });
});

it.each([
  [`console.log('hello'), {}`, /^n\d printed a line that is not a message.*\n {2}hello/],
  [`console.error('boom'), process.exit(3)`, /^n\d ended \(exit code 3\)\n.*log:\n {2}boom/],
  ['{ in_reply_to: 1 }', /answered a request that c\d never sent\n.*"in_reply_to":1/],
  ['{ in_reply_to: undefined }', /answered a request that c\d never sent/],
  [`{ type: 'read_ok' }`, /answered echo with "read_ok"/],
  ['{}', /answered echo in the wrong form/],
  [`{ to: 'n7' }`, /sent a message to "n7", which does not exist/],
])('a program that answers with %s is told so', async (fields, message) => {
  const { code, verdict, error } = await test('echo --duration 2m', answering(fields));
  expect([code, verdict, error.code]).toEqual([1, 'invalid', 'program-failed']);
  expect(error.message).toMatch(message);
});

it('a program that is missing, silent or endless is told so', async () => {
  expect((await test('echo', ['no-such-program'])).error.hint).toContain('begins with ./');
  const silent = await test('echo --start-timeout 100ms', ['tail', '-f', '/dev/null']);
  expect(silent.error.message).toBe('n1 did not respond to init within 100 ms');
  expect((await test('echo', ['cat', '/dev/zero'])).error.message).toContain('128 MiB');
});

it('a program that refuses all writes gets no verdict, also later', async () => {
  const refusing = answering(`{ type: 'error', code: body.type === 'write' ? 11 : 20 }`);
  const { code, why } = await testWell('lin-kv --clients 40 --rate 500', refusing);
  expect([code, why]).toEqual([2, expect.stringContaining('no write succeeded')]);
  expect((await lab.run(['check'])).code).toBe(2);
});

it('a node that is killed starts again with its directory', async () => {
  const counting = `echo >> "$DSYS_DIR/starts"; exec "$@"`;
  const command = [
    'sh',
    '-c',
    counting,
    'sh',
    ...answering('{ echo: Number.isInteger(id) && body.echo }'),
  ];
  const { faults, directory } = await test('echo --nodes 1 --faults kill --timeout 2s', command);
  const { stdout } = await lab.shell(`wc -l < '${directory}/n1/starts'`);
  expect([faults.kill > 0, Number(stdout)]).toEqual([true, faults.kill + 1]);
});

it.each(['SIGKILL', 'SIGINT'] as const)(
  'nothing stays after %s, not even the paused child of a node',
  async (signal) => {
    const wrapped = ['sh', '-c', '"$@"; true', 'sh', ...answering('{ echo: body.echo }')];
    const running = lab.start([
      'test',
      'echo',
      '--nodes',
      '2',
      '--duration',
      '1h',
      '--start-timeout',
      '2m',
      '--',
      ...wrapped,
    ]);
    await eventually(() => lab.pids().length === 4);
    for (const pid of lab.pids()) process.kill(pid, 'SIGSTOP');
    running.kill(signal);
    await eventually(
      () => lab.pids().length + readdirSync(join(lab.home, 'test.runs')).length === 0,
    );
  },
);

it.each([
  ['echo', 'missing argument: PROGRAM'],
  ['brodcast -- x', 'did you mean broadcast?'],
  ['echo --latency 100 -- x', 'did you mean 100ms?'],
  ['echo --latency 2.5 -- x', 'did you mean 2.5ms?'],
  ['echo --node-count 3 --nodes 5 -- x', '--node-count'],
  ['echo --faults skew -- x', 'needs the clock'],
  ['echo --faults kill,power-cut -- x', 'needs a simulated disk'],
  ['echo --rate 9999 --duration 1h -- x', 'a million operations'],
])('test %s is refused before anything starts', async (words, text) => {
  const { code, stderr } = await lab.run(['test', ...words.split(' ')]);
  expect([code, stderr, readdirSync(lab.home)]).toEqual([64, expect.stringContaining(text), []]);
});

it('--new samples copies the samples to where the manual names them, and overwrites nothing', async () => {
  const inHome = (line: string) => lab.shell(`cd '${lab.home}' && ${line}`);
  const { command } = JSON.parse((await inHome('dsys test --new samples --json')).stdout);
  const samplesIn = (root: string) => readdirSync(join(root, 'templates/samples'));
  expect(samplesIn(lab.home)).toEqual(samplesIn(packageRoot()));
  const flags = '--simulate --seed 1 --duration 2s --faults none';
  expect((await inHome(`dsys test lin-kv ${flags} -- ${command.join(' ')}`)).code).toBe(0);
  expect((await inHome('dsys test --new samples')).code).toBe(5);
});
