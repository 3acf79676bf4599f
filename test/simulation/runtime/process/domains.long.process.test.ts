// Domains catch the same errors as in Node.js, and nothing of them outlives their program.

import { EventEmitter } from 'node:events';
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import { expectSameAsNode, run, save } from '../scripts.ts';

const prelude = `const domain = require('node:domain');
  const { EventEmitter } = require('node:events');
  const fail = (message) => () => { throw new Error('expected ' + message); };
  const named = (name) => Object.assign(domain.create(), { name })
    .on('error', (error) => console.log(name, error.message, error.domainThrown, process.domain?.name));`;

const scripts = {
  'exceptions of callbacks': `
    named('a').run(() => process.nextTick(fail('tick')));
    named('b').run(() => setImmediate(() => {
      named('c').run(() => setTimeout(() => {
        named('d').run(() => require('node:fs').stat(__filename, fail('file')));
        fail('timer')();
      }, 1));
      fail('immediate')();
    }));`,
  'an exception of the main module': `
    setTimeout(() => console.log('goes on', process.domain?.name), 1);
    named('outer').run(() => named('inner').run(fail('at once')));`,
  'emitters, and bound callbacks': `
    named('a').run(() => new EventEmitter()).emit('error', new Error('implicit'));
    const emitter = new EventEmitter();
    named('b').add(emitter);
    emitter.on('ping', () => console.log(domain.active.name)).emit('ping');
    named('c').intercept(() => console.log('not called'))(new Error('first argument'));`,
  'a rejection goes to the domain in which it happens': `
    let reject;
    named('a').run(() => new Promise((_, given) => { reject = given; }));
    named('b').run(() => reject(new Error('rejected')));`,
  'a domain without a listener catches nothing': `
    process.on('exit', (code) => console.log(code));
    domain.create().run(() => setTimeout(fail('uncaught'), 1));`,
};

test.each(Object.entries(scripts))('%s', (_, script) =>
  expectSameAsNode({ 'main.cjs': prelude + script }),
);

test('a program that ends inside a domain leaves the test runner as it was', async () => {
  const state = () => [
    EventEmitter.prototype.emit,
    Reflect.get(EventEmitter, 'init'),
    Reflect.get(process, 'domain'),
  ];
  const before = state();
  await run(save({ 'main.cjs': `${prelude} named('a').enter(); process.exit(0);` }));
  expect(state()).toEqual(before);
  expect(process.hasUncaughtExceptionCaptureCallback()).toBe(false);
});

// These come last, because the real module changes the process of the test.
const options = { seeds: 3, faults: [], out: tmpdir() };

test('in a function, a domain follows the callbacks and gets the errors of emitters', async () => {
  await simulate(options, async ({ sleep }) => {
    const domain = process.getBuiltinModule('node:domain');
    const seen: unknown[] = [Boolean(Reflect.get(process, 'domain'))];
    const mine = domain.create().on('error', ({ message }) => seen.push(message));
    mine.run(() =>
      setTimeout(() => {
        seen.push(Reflect.get(process, 'domain') === mine, Reflect.get(domain, 'active') === mine);
        new EventEmitter().emit('error', new Error('emitted'));
        void Promise.reject(new Error('rejected'));
      }, 1),
    );
    await sleep(2);
    expect(seen).toEqual([false, true, true, 'emitted', 'rejected']);
    mine.enter();
  });
  expect(Reflect.get(process, 'domain')).toBeFalsy();
});

test('a function can use a domain from before the simulation', async () => {
  const older = process.getBuiltinModule('node:domain').create();
  await simulate(options, async () => {
    older.once('error', () => undefined).removeAllListeners('error');
    const active = await new Promise((resolve) =>
      older.run(() => setTimeout(() => resolve(Reflect.get(process, 'domain')), 1)),
    );
    expect(active).toBe(older);
    older.enter();
  });
  expect(Reflect.get(process, 'domain')).toBeFalsy();
});

test('in a function, an exception that a domain would catch is refused', async () => {
  const result = simulate(options, async ({ sleep }) => {
    const mine = process.getBuiltinModule('node:domain').create();
    mine.on('error', () => undefined).run(() => setTimeout(() => JSON.parse(''), 1));
    await sleep(2);
  });
  await expect(result).rejects.toMatchObject({
    code: 'not-simulated',
    hint: 'make the program a file',
  });
  expect(process.hasUncaughtExceptionCaptureCallback()).toBe(false);
});
