// `dsys test --simulate` and `dsys replay` with programs as people write them.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, test } from 'vitest';
import { eventually, Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());

const inProject = (path: string) => new URL(`../../${path}`, import.meta.url).pathname;

/** Returns the path of the first. */
function written(files: Record<string, string>): string {
  for (const [name, text] of Object.entries(files)) {
    const path = join(lab.home, 'my app.d', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return join(lab.home, 'my app.d', Object.keys(files)[0] ?? '');
}

async function dsys(words: string, ...rest: string[]) {
  const { code, stdout } = await lab.run([...words.split(' '), '--json', ...rest]);
  return { code, ...JSON.parse(stdout) };
}

const simulated = (words: string, ...command: string[]) =>
  dsys(`test ${words} --simulate --seed 1 --nodes 3`, '--', 'node', ...command);

/** Answers `generate` with the value of this expression. */
const serving = (id: string) => `
  process.stdin.on('data', async (text) => {
    for (const { src, dest, body } of String(text).trim().split('\\n').map((line) => JSON.parse(line))) {
      const answer = { type: body.type + '_ok', in_reply_to: body.msg_id, id: [dest, ${id}] };
      console.log(JSON.stringify({ src: dest, dest: src, body: answer }));
    }
  });`;

test.each(['node.mjs', 'node.mts'])(
  'the starter %s passes, with the same trace each time',
  async (file) => {
    const run = () =>
      simulated(
        'echo --duration 1s --seeds 4 --faults all',
        inProject(`templates/programs/${file}`),
      );
    const first = await run();
    expect(first).toMatchObject({ code: 0, verdict: 'valid', failures: [] });
    expect(first.operations).toBeGreaterThan(0);
    expect(first.evidence.faults.effective).toHaveProperty('clients');
    expect((await run()).traceHash).toBe(first.traceHash);
  },
);

test('each node has its own modules, packages and global variables', async () => {
  const main = written({
    'main.ts': `\uFEFFimport assert from 'node:assert';\r
      import { env } from 'node:process';
      import { createRequire } from 'node:module';
      import { next } from 'old';
      import modern from 'modern';
      import { Step, type Unused } from './step.js';
      const [{ default: data }, again] = await Promise.all([import('./data.json', { with: { type: 'json' } }), import('./step')]);
      const others: number[] = [modern(), createRequire(import.meta.url)('old').next(), ++data.count];
      assert.deepStrictEqual(structuredClone([others, again.Step.One, typeof me]), [[1, 1, 1], Step.One, 'undefined']);
      globalThis.me = env.DSYS_NODE;
      ${serving('next(), assert.equal(me, dest)')}`,
    'step.ts': 'export enum Step { One = 1 }; export interface Unused {}',
    'data.json': '{"count":0}',
    'node_modules/old/index.js':
      'count = require("./zero.mjs").zero; exports.next = () => ++count;',
    'node_modules/old/zero.mjs': 'export const zero = 0;',
    'node_modules/modern/package.json': '{"type":"module","exports":{"import":"./it.js"}}',
    'node_modules/modern/it.js': 'let count = 0; export default () => ++count;',
  });
  expect(await simulated('unique-ids --duration 1s --seeds 3', main)).toMatchObject({ code: 0 });
});

test('a killed node loses its memory but keeps its directory, and a replay shows the repair', async () => {
  const program = (start: string) =>
    written({
      'ids.cjs': `const fs = require('fs'), file = process.argv[2] + '/starts';
      fs.appendFileSync(file, '.');
      let count = 0;
      ${serving(`count++, ${start}`)}`,
    });
  const found = await simulated(
    'unique-ids --duration 3s --seeds 9 --faults kill',
    program('0'),
    '{dir}',
  );
  const [{ story, replay }] = found.failures;
  expect(found).toMatchObject({ code: 1, verdict: 'invalid' });
  expect(story.join('\n')).toMatch(/generate.*kill (n\d).*start \1.*generate/s);
  expect(await dsys('check', found.run)).toMatchObject({ verdict: 'invalid' });
  const html = join(lab.home, 'page.html');
  expect(await dsys('replay', replay, '--html', html)).toMatchObject({
    code: 1,
    verdict: 'fails-as-before',
    failure: { story },
  });
  expect(readFileSync(html, 'utf8')).toContain('<html');
  program('(await fs.promises.readFile(file)).length');
  expect(await dsys('replay', replay)).toMatchObject({ code: 0, verdict: 'passes' });
  writeFileSync(replay, readFileSync(replay, 'utf8').replace('"nodes": 3', '"nodes": -1'));
  expect(await dsys('replay', replay)).toMatchObject({ error: { code: 'config-invalid' } });
});

/** Counts its starts in a file, and writes one byte for each request. `flush`: whether it syncs the count. */
const counting = (flush: boolean) =>
  written({
    'starts.cjs': `const fs = require('fs'), dir = process.env.DSYS_DIR;
      const file = fs.openSync(dir + '/starts', 'a');
      fs.writeSync(file, '.');
      if (${flush}) for (const each of [file, fs.openSync(dir, 'r')]) fs.fsyncSync(each);
      const start = fs.fstatSync(file).size;
      let count = 0;
      ${serving(`start, count++, fs.appendFileSync(dir + '/log', '.')`)}`,
  });

test('a power cut inside an event finds a node that responds before it saves', async () => {
  const program = (steps: string) =>
    written({
      'order.cjs': `const fs = require('fs'), file = fs.openSync(process.env.DSYS_DIR + '/count', 'a');
        let count = fs.fstatSync(file).size;
        const save = () => { fs.writeSync(file, '.'); fs.fsyncSync(file); };
        require('readline').createInterface({ input: process.stdin }).on('line', (line) => {
          const { src, dest, body: { type, msg_id } } = JSON.parse(line);
          const body = { type: type + '_ok', in_reply_to: msg_id, id: dest + '-' + count++ };
          const respond = () => console.log(JSON.stringify({ src: dest, dest: src, body }));
          if (type === 'init') { count--; respond(); } else { ${steps} }
        });`,
    });
  const tested = (steps: string) =>
    simulated('unique-ids --duration 3s --seeds 12 --faults power-cut', program(steps));
  const [{ story, replay }] = (await tested('respond(); save();')).failures;
  expect(story.filter((line: string) => line.includes('cut the power'))).toEqual([
    expect.stringMatching(
      /of n\d after it has sent generate_ok, and before `\w+ .*count`.*order.cjs:3/,
    ),
  ]);
  expect(await dsys('replay', replay)).toMatchObject({ verdict: 'fails-as-before' });
  expect(await tested('save(); respond();')).toMatchObject({ verdict: 'valid' });
});

test('only a power cut shows a missing fsync', async () => {
  const tested = (faults: string, flush: boolean) =>
    simulated(`unique-ids --duration 3s --seeds 9 --faults ${faults}`, counting(flush));
  expect(await tested('all', false)).toMatchObject({ verdict: 'valid' });
  const synced = await tested('all,power-cut', true);
  expect(synced).toMatchObject({ verdict: 'valid' });
  expect(synced.evidence.faults.effective['power-cut']).toBeGreaterThan(0);
  const [{ story, replay }] = (await tested('power-cut', false)).failures;
  expect(story.join('\n')).toMatch(/cut the power of (n\d).*\1 .*starts.*start \1/s);
  expect(await dsys('replay', replay)).toMatchObject({ verdict: 'fails-as-before' });
});

test.each(['disk-error', 'disk-full'])(
  'a node may exit on a %s, which counts only if a file operation has failed',
  async (kind) => {
    const tested = (file: string) =>
      simulated(`unique-ids --duration 3s --seeds 4 --faults ${kind}`, file);
    const { verdict, evidence } = await tested(counting(false));
    expect([verdict, evidence.faults.effective[kind] > 0]).toEqual(['valid', true]);
    const diskless = await tested(written({ 'random.js': serving('Math.random()') }));
    expect(diskless.evidence.faults).toEqual({ requested: [kind], effective: {} });
  },
);

test('a slow Raft gets a longer run, unless its length is given', async () => {
  const tested = (flags: string) =>
    simulated(
      `lin-kv --faults none${flags}`,
      inProject('templates/samples/textbook-raft.cjs'),
      'none',
      '100',
    );
  expect(await tested('')).toMatchObject({ verdict: 'valid' });
  expect(await tested(' --duration 10s')).toMatchObject({ verdict: 'unknown' });
});

const ping = `console.log(JSON.stringify({ src: 'n1', dest: 'n1', body: { x: 'x'.repeat(1e6) } }))`;

test.each([
  [
    'a.cjs',
    '\ntry { require("dgram").createSocket("udp4") } catch {}',
    /^n1: dgram.createSocket is not simulated, at .*a.cjs:2:/,
  ],
  [
    'b.mts',
    'import { spawn } from "child_process";\ntype A = 1;\nspawn("true")',
    /child_process.spawn .*b.mts:3:/,
  ],
  [
    'c.mjs',
    'setTimeout(async () => { throw new Error("oops") }, 5)',
    /exit code 1.*oops.*c.mjs:1/s,
  ],
  ['d.mjs', 'process.exit(3)', /exit code 3/],
  ['e.mjs', '\nlet = = 1', /e.mjs.*\(2:/],
  ['f.mjs', 'import "./missing.mjs"', /Cannot find module .*missing.mjs. imported from .*f.mjs/],
  ['g.mjs', 'console.log("hello")', /not a message/],
  [
    'h.mjs',
    serving('process.getBuiltinModule("crypto").createECDH("prime256v1").generateKeys("hex")'),
    /not deterministic.*first run.*second run/s,
  ],
  [
    'i.mjs',
    `process.stdin.on('data', () => { ${ping}; ${ping} })`,
    /more than 1000000 messages or 256 MiB/,
  ],
])('what is wrong with %s is said', async (name, text, message) => {
  const { code, error } = await simulated('unique-ids --duration 1s', written({ [name]: text }));
  expect(error.message).toMatch(message);
  expect(code).toBe(1);
});

test('an endless loop is stopped', async () => {
  const { error } = await simulated('echo --start-timeout 1s', written({ 'loop.js': 'for (;;);' }));
  expect(error.message).toMatch(/n1 has computed for 1 s/);
});

test.each([['python3', 'node.py'], ['node', '-e', '1'], ['node', 'missing.js'], ['node']])(
  'the command %s %s is refused',
  async (...command) => {
    expect(await dsys('test echo --simulate', '--', ...command)).toMatchObject({ code: 64 });
  },
);

test('Node.js begins the report of a failed script with the line of the user', async () => {
  const script = written({
    'plain.mjs': `import { simulate } from '${inProject('dist/lib/simulation/programs/simulate.js')}';
      await simulate({ seeds: 1 }, () => { throw new Error('wrong'); });`,
  });
  const env = { DSYS_HOME: lab.home };
  const { stderr } = await execa(process.execPath, [script], { reject: false, env });
  expect(stderr).toMatch(/^\S+plain.mjs:2\n +await simulate.*\n.*\n\nDsysError: seed 1: wrong\n/);
});

test('a replay finds its call after an earlier failure, and below a new test', async () => {
  const script = written({
    'two.test.mjs': `import { test } from 'node:test';
      import { simulate } from '${inProject('dist/lib/simulation/programs/simulate.js')}';
      const failing = (name) => simulate({ seeds: 1 }, () => { throw new Error(name); });
      test('a', () => failing('first').then(() => failing('never made')));
      test('b', () => failing('second'));`,
  });
  const env = { DSYS_HOME: lab.home };
  const { stdout } = await execa(process.execPath, ['--test', script], { reject: false, env });
  const [, file = ''] = /second.*?dsys replay (\S+\.json)/s.exec(stdout) ?? [];
  const { traceHash, why } = JSON.parse(readFileSync(file, 'utf8'));
  expect(why).toBe('second');
  expect(await dsys('replay', file)).toMatchObject({ verdict: 'fails-as-before', traceHash });
  const added = "test('new', () => simulate({ seeds: 1 }, () => {}));\n";
  writeFileSync(script, readFileSync(script, 'utf8').replace("test('b'", `${added}$&`));
  expect(await dsys('replay', file)).toMatchObject({ code: 1 });
});

test('a failure of simulate is repeated in its test, also for a debugger', async () => {
  const script = written({
    'shop.test.mjs': `import { test } from 'node:test';
      import { simulate } from '${inProject('dist/lib/simulation/programs/simulate.js')}';
      const load = () => import('${inProject('templates/samples/mistakes.mjs')}');
      for (const isRight of [true, false])
        test('pays', () => simulate({ seeds: 20 }, async (world) => (await load()).payment(isRight)[1](world)));`,
  });
  const { stdout } = await execa(process.execPath, ['--test', script], {
    reject: false,
    env: { DSYS_HOME: lab.home },
  });
  const [, file = ''] = /dsys replay (\S+\.json)/.exec(stdout) ?? [];
  const { traceHash } = JSON.parse(readFileSync(file, 'utf8'));
  expect(await dsys('replay', file)).toMatchObject({
    code: 1,
    verdict: 'fails-as-before',
    traceHash,
  });
  expect((await dsys('replay', file, '--', 'true')).error.message).toMatch(/did not reach call 2/);

  const debugged = lab.start(['replay', file, '--inspect', '--inspect-port', '0', '--json']);
  let said = '';
  debugged.stderr?.on('data', (text) => {
    said += text;
  });
  await eventually(() => /ws:\S+\n/.test(said));
  const attach = `const socket = new WebSocket('${/ws:\S+/.exec(said)}');
    const send = (method) => socket.send(JSON.stringify({ id: 1, method }));
    socket.onopen = () => ['Debugger.enable', 'Runtime.runIfWaitingForDebugger'].forEach(send);
    socket.onmessage = ({ data }) => data.includes('Debugger.paused') && process.exit(7);`;
  const attached = await execa(process.execPath, ['--experimental-websocket', '-e', attach], {
    reject: false,
  });
  expect(attached.exitCode).toBe(7);
  expect(JSON.parse((await debugged).stdout)).toMatchObject({ traceHash });
});

test('a replay whose fault misses searches again, and passes only a service that works', async () => {
  const source = (path: string, handle: string) => `import http from 'node:http';
    import assert from 'node:assert';
    import { simulate } from '${inProject('dist/lib/simulation/programs/simulate.js')}';
    let paid;
    const api = () => http.createServer(async (_, response) => { ${handle}; response.end(); }).listen(80);
    const pay = () => fetch('http://api/${path}', { method: 'POST' });
    await simulate({ programs: { api }, faults: ['reset'], setup: () => (paid = 0) }, async () => {
      await pay().catch(pay).catch(() => null);
      assert.ok(paid < 2, 'paid twice');
    }).catch(({ details }) => console.log(details.replay));`;
  const script = written({ 'moved.mjs': source('charge', 'paid++') });
  const { stdout: file } = await execa(process.execPath, [script], {
    env: { DSYS_HOME: lab.home },
  });
  const broken = "await fetch('http://nowhere').catch(() => response.writeHead(500))";
  const codes = [];
  for (const handle of ['paid = 1', 'paid++', broken]) {
    writeFileSync(script, source('pay', handle));
    codes.push((await lab.run(['replay', file])).code);
  }
  expect(codes).toEqual([0, 1, 2]);
  writeFileSync(script, source('pay', 'paid++').replace(/await pay\(\).*/, ''));
  const idle = await lab.run(['replay', file]);
  expect(idle).toMatchObject({ code: 2, stdout: expect.stringContaining('no fault took effect') });
});
