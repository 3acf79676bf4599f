// `node:test` inside a program.

import { expect, test } from 'vitest';
import { run, save } from './scripts.ts';

test('suites, tests and hooks run in order, in simulated time, and mocks end with their test', async () => {
  const main = save({
    'main.mjs': `import test, { after, afterEach, before, beforeEach, describe, it } from 'node:test';
      const shop = { price: () => 3 }, { log } = console;
      after(() => log('end', Date.now()));
      describe('shop', () => {
        before(() => log('before'));
        beforeEach((t) => log('enter', t.name));
        afterEach((t) => log('leave', t.name));
        it('a', (t, done) => setTimeout(done, 60_000));
        it.skip('b', () => log('skipped'));
      });
      test('c', async (t) => {
        t.mock.method(shop, 'price', () => 4);
        await t.test('d', () => log(shop.price()));
      });
      test.todo('e', () => { throw new Error('expected'); });
      test('f', () => log(shop.price()));`,
  });
  const stdout = 'before\nenter a\nleave a\n4\n3\nend 60000\n';
  expect(await run(main)).toMatchObject({ status: 0, stdout });
});

test.each([
  `test('a', (t) => t.assert.equal(1, 2))`,
  `test('a', (t) => t.test('b', (t, done) => done(new Error('no'))))`,
  `test('a', { timeout: 5 }, (t, done) => setTimeout(done, 10))`,
  `test('a', (t, done) => {})`,
])('%s fails its program', async (code) => {
  const main = save({ 'main.js': `const test = require('node:test'); ${code};` });
  expect(await run(main)).toMatchObject({ status: 1 });
});

test('timers that a program has mocked do not outlive it', async () => {
  const main = save({ 'main.js': `require('node:test').mock.timers.enable();` });
  for (const _ of [1, 2]) expect(await run(main)).toMatchObject({ status: 0 });
});

test.each([`test.run()`, `test((t) => t.plan(1))`, `test({ plan: 1 })`])(
  '%s is refused',
  async (code) => {
    const main = save({ 'main.js': `const test = require('node:test'); ${code};` });
    await expect(run(main)).rejects.toMatchObject({ code: 'not-simulated' });
  },
);
