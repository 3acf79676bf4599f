// What takes the place of the package thread-stream. bench/correctness/packages tests it with pino.

import { expect, test } from 'vitest';
import { run, save } from '../scripts.ts';

const transport = `const fs = require('node:fs'), { Writable } = require('node:stream');
  const { isMainThread, parentPort } = require('node:worker_threads');
  module.exports = async ({ prefix }) => {
    if (prefix === undefined) throw new Error('no prefix');
    const suffix = await new Promise((resolve) => parentPort.once('message', resolve));
    const write = (line, _, done) => fs.write(1, [prefix, isMainThread, line, suffix].join(' '), done);
    return new Writable({ write });
  };`;

function runWith(code: string, workerData: object = { prefix: '>' }) {
  const main = `const options = { filename: __dirname + '/transport.js' };
    const stream = new (require('thread-stream'))({ ...options, workerData: ${JSON.stringify(workerData)} });
    stream.emit('message', '|');
    ${code}`;
  return run(save({ 'main.js': main, 'transport.js': transport }));
}

test('a transport gets its options, its messages and what was written before it started', async () => {
  const { stdout } = await runWith(`stream.write('a'); stream.end();
    stream.on('close', () => console.log('closed'));`);
  expect(stdout).toBe('> false a |closed\n');
});

test('flushSync writes at once, and otherwise an exit loses the last lines', async () => {
  const { stdout } = await runWith(`stream.on('ready', () => {
    stream.write('a'); stream.flushSync(); stream.write('b'); process.exit();
  });`);
  expect(stdout).toBe('> false a |');
});

test('the lines of a program that exits before its transport has started go to its log', async () => {
  expect(await runWith(`stream.write('a\\n'); process.exit(2);`)).toEqual({
    status: 2,
    stdout: '',
    stderr: 'a\n',
  });
});

test('a transport that cannot start is an error of the stream', async () => {
  const { stdout } = await runWith(
    `stream.on('error', (error) => console.log(error.message));`,
    {},
  );
  expect(stdout).toBe('no prefix\n');
});
