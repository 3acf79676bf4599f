// Less common uses of `process` and `node:fs`, compared with the real Node.js.

import { expect, test } from 'vitest';
import { expectSameAsNode, run, save } from './scripts.ts';

const opening = `const fs = require('node:fs'), { log } = console; process.chdir(__dirname);
  const attempt = async (work) => { try { log(await work()); } catch (error) { log(error.code); } };`;

const programs: Readonly<Record<string, string>> = {
  'active resources': `const list = () => log(process.getActiveResourcesInfo().filter((type) => type !== 'PipeWrap'));
    setTimeout(() => {}, 1000).unref();
    fs.stat('.', () => { const timer = setInterval(() => { list(); clearInterval(timer); list(); }); });
    setImmediate(() => {});
    list();`,
  'a copy into its own source, through a link': `fs.mkdirSync('a'); fs.symlinkSync('a', 'b');
    attempt(() => fs.promises.cp('a', 'b/c', { recursive: true }));`,
  'the permissions of the owner': `fs.writeFileSync('a', '', { mode: 0o400 }); fs.mkdirSync('b', 0o500);
    for (const path of ['a', 'b/c']) attempt(() => fs.writeFileSync(path, ''));
    attempt(() => fs.accessSync('a', fs.constants.W_OK));`,
  'a spy on fsync': `fs.fsyncSync = () => log('sync'); fs.fsync = (fd, done) => done(log('callback'));
    fs.writeFileSync('a', '1', { flush: true }); fs.appendFile('a', '2', { flush: true }, () => {});`,
  'a spy on all file handles': `fs.promises.open('a', 'w').then((handle) => {
    Object.getPrototypeOf(handle).sync = () => log('sync'); handle.sync(); return handle.close(); });`,
  'cpSync with an asynchronous filter': `
    attempt(() => fs.cpSync('main.js', 'a', { filter: async () => 1 }));`,
  'a function of os as a string': `const { tmpdir } = require('node:os');
    process.env.TMPDIR = '/a'; log('' + tmpdir);`,
  'half a byte in hexadecimal': `attempt(() => fs.writeSync(fs.openSync('a', 'w'), 'f', 0, 'hex'));`,
  'the attributes of standard input': 'log(fs.fstatSync(0).isFile());',
};

test.each(Object.entries(programs))('as in Node.js: %s', (_, code) =>
  expectSameAsNode({ 'main.js': `${opening}\n${code}` }),
);

test.each(['process.exit(0)', 'process.exitCode = 0'])(
  'a listener of exit cannot hide an uncaught error with %s',
  async (code) => {
    const main = save({ 'main.js': `process.on('exit', () => { ${code}; }); throw new Error();` });
    expect(await run(main)).toMatchObject({ status: 1 });
  },
);

test('each start can define the same property of a prototype', async () => {
  const main = save({
    'main.js': `Object.defineProperty(Set.prototype, 'dsysTest', { value() {} });`,
  });
  for (const _ of [1, 2]) expect(await run(main)).toMatchObject({ status: 0 });
  expect(Reflect.deleteProperty(Set.prototype, 'dsysTest')).toBe(true);
});
