// The `process` of a script, compared with that of the real Node.js.

import { expect, test } from 'vitest';
import { Scheduler } from '../../../../src/simulation/guest/scheduler.ts';
import { inRuntime } from '../../../../src/simulation/runtime/runtime.ts';
import { expectSameAsNode, run, save, start } from '../scripts.ts';

const attempt = `const attempt = (work) => {
  try { console.log(work()); } catch (error) { console.log(error.name, error.code); }
};`;

const scripts: Readonly<Record<string, string>> = {
  'parseArgs reads the arguments': `const { parseArgs } = require('node:util');
    console.log(parseArgs({ allowPositionals: true }).positionals, parseArgs({ args: [] }).positionals);`,
  'the environment holds strings': `process.env.PORT = 8080; process.env.RETRY = false;
    process.env.NOTHING = undefined; delete process.env.COLOR;
    const { PORT, RETRY, NOTHING, COLOR } = structuredClone(process.env);
    console.log([PORT, RETRY, NOTHING, COLOR]);
    attempt(() => { process.env.A = Symbol(); });
    attempt(() => Object.defineProperty(process.env, 'A', { get() {} }));`,
  'loadEnvFile reads a file of the program, and keeps what is set': `const file = __dirname + '/.env';
    require('node:fs').writeFileSync(file, 'COLOR=blue\\nMODE="very strict"');
    process.loadEnvFile(file);
    console.log(process.env.COLOR, process.env.MODE);
    attempt(() => process.loadEnvFile(file + '.absent'));`,
  'os reads the environment': `const os = require('node:os');
    Object.assign(process.env, { TMPDIR: '/scratch/', HOME: '/elsewhere' });
    console.log(os.tmpdir(), os.homedir());`,
  'TZ sets the time zone': `process.env.TZ = 'Asia/Tokyo'; console.log(new Date(0).getHours());
    process.env.TZ = 'America/New_York'; console.log(new Date(0).getHours());`,
  'the umask applies to new files': `const fs = require('node:fs');
    process.umask(0o077);
    fs.writeFileSync(__dirname + '/a', ''); fs.mkdirSync(__dirname + '/b');
    console.log(process.umask('022'), ['/a', '/b'].map((name) => fs.statSync(__dirname + name).mode));`,
  'chdir moves relative paths': `const fs = require('node:fs');
    fs.mkdirSync(__dirname + '/inner'); process.chdir(__dirname); process.chdir('inner');
    fs.writeFileSync('a', '');
    console.log(process.cwd(), require('node:path').resolve('a'), fs.readdirSync(__dirname + '/inner'));
    for (const wrong of ['a', 'absent', 1]) attempt(() => process.chdir(wrong));`,
  'warnings reach the listeners': `process.on('warning', ({ name, code }) => console.log(name, code));
    process.emitWarning('old', { type: 'DeprecationWarning', code: 'OLD' });
    process.noDeprecation = true;
    process.emitWarning('older', 'DeprecationWarning');
    process.noDeprecation = false;
    new (require('node:events'))().setMaxListeners(1).on('a', () => {}).on('a', () => {});`,
  'a rejection comes with its promise, and can be handled later': `const promise = Promise.reject(7);
    process.on('unhandledRejection', (reason, which) => {
      console.log(reason, which === promise);
      setTimeout(() => promise.catch(() => {}), 1);
    });
    process.on('rejectionHandled', (which) => console.log('handled', which === promise));`,
  'a rejection without a listener is an exception': `Promise.reject('text');
    process.on('uncaughtException', (error, origin) => console.log(error.code, origin));`,
  'a monitor and the listeners of exit see a fatal error': `setImmediate(() => { throw Error('expected'); });
    process.on('uncaughtExceptionMonitor', (error, origin) => console.log(error.message, origin));
    process.on('exit', (code) => console.log('exit', code));`,
  'a capture callback comes before the listeners': `process.on('uncaughtException', () => console.log('no'));
    process.setUncaughtExceptionCaptureCallback((error) => console.log(error.message));
    setImmediate(() => { throw new Error('captured'); });`,
  'wrong arguments are rejected': `attempt(() => { process.exitCode = 'one'; });
    attempt(() => process.exit(1.5)); attempt(() => process.nextTick(1));
    attempt(() => process.hrtime([1])); attempt(() => process.cpuUsage(1));
    process.exitCode = '4';`,
};

test.each(Object.entries(scripts))('as in Node.js: %s', (_, script) =>
  expectSameAsNode({ 'main.js': `${attempt}\n${script}` }),
);

test('each script has its own time zone, and the host keeps its own', async () => {
  const main = save({ 'main.js': 'setTimeout(() => console.log(new Date(0).getHours()), 1);' });
  const before = [process.env.TZ, new Date(0).getHours()];
  const scheduler = new Scheduler();
  const both = ['Asia/Tokyo', 'Asia/Dubai'].map((TZ) => start(main, scheduler, { env: { TZ } }));
  const ended = await inRuntime(() => scheduler.run(Promise.all(both)));
  expect(ended.map(({ stdout }) => stdout)).toEqual(['9\n', '4\n']);
  expect([process.env.TZ, new Date(0).getHours()]).toEqual(before);
});

test('a listener of exit cannot hide a fatal error', async () => {
  const main = save({
    'main.js': `process.on('exit', () => process.exit(0)); throw new Error('oops');`,
  });
  expect(await run(main)).toMatchObject({ status: 1, stderr: expect.stringContaining('oops') });
});
