// Every start of a program gets the same warnings, although Node.js gives some only once.

import { tmpdir } from 'node:os';
import { deprecate } from 'node:util';
import { expect, test } from 'vitest';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import { expectSameAsNode, run, save } from '../scripts.ts';

const listener = `process.on('warning', ({ name, code, message }) => console.log(name, code, message));`;

test('each start gets the warnings of deprecated functions, once', async () => {
  const main = `${listener}
    const [http, net, timers, util] = ['http', 'net', 'timers', 'util'].map(require);
    const old = util.deprecate(() => 1, 'old is deprecated', 'OLD1');
    for (let count = 0; count < 2; count++) {
      old();
      timers.active?.({});
      new http.ServerResponse({})._headers;
      process.emitWarning('of the program', 'DeprecationWarning');
      clearTimeout(setTimeout(old, 2 ** 31));
      new net.Socket().setTimeout(2 ** 31).destroy();
    }`;
  for (let count = 0; count < 2; count++) await expectSameAsNode({ 'main.cjs': main });
});

test('the runs of a function that is warned do not differ', async () => {
  const old = deprecate(() => undefined, 'it is older than the simulation', 'OLD2');
  await simulate({ seeds: 2, faults: [], out: tmpdir() }, async ({ sleep }) => {
    const codes: unknown[] = [];
    process.on('warning', (warning) => codes.push(Reflect.get(warning, 'code')));
    old();
    deprecate(() => undefined, 'it is new', 'OLD3')();
    await sleep(1);
    expect(codes).toContain('OLD3');
    await sleep(codes.length);
  });
});

test('no start gets the other warnings that Node.js gives once', async () => {
  const main = `${listener} new Buffer(1); new Request('http://shop', { method: 'patch' });`;
  expect(await run(save({ 'main.cjs': main }))).toEqual({ status: 0, stdout: '', stderr: '' });
});

test('requests that share a signal are no leak of listeners', async () => {
  const main = `${listener}
    const { signal } = new AbortController();
    for (let count = 0; count < 1600; count++) new Request('http://shop', { signal });`;
  expect(await run(save({ 'main.cjs': main }))).toEqual({ status: 0, stdout: '', stderr: '' });
});
