// The flags and the inspector of V8, and the priority of a process.

import { getPriority } from 'node:os';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { expectSameAsNode, run, save } from './scripts.ts';

test('a program can expose gc and lower its priority, and the test runner is not affected', async () => {
  const observe = () => [runInNewContext('typeof gc'), getPriority()];
  const before = observe();
  await expectSameAsNode({
    'main.js': `const [os, v8, vm] = ['os', 'v8', 'vm'].map((name) => require(name));
      v8.setFlagsFromString('--expose_gc --max-old-space-size=512');
      os.setPriority(19);
      console.log(vm.runInNewContext('gc')(), os.getPriority(process.pid));`,
  });
  expect(observe()).toEqual(before);
});

test('a session of the inspector evaluates, profiles and collects garbage', () =>
  expectSameAsNode({
    'main.mjs': `import { Session } from 'node:inspector/promises';
      const session = new Session(), alive = setInterval(() => {}, 1000);
      session.connect();
      console.log((await session.post('Runtime.evaluate', { expression: '6 * 7' })).result.value);
      await session.post('Profiler.enable');
      await session.post('Profiler.start');
      await session.post('HeapProfiler.collectGarbage');
      console.log(Object.keys((await session.post('Profiler.stop')).profile));
      clearInterval(alive);`,
  }));

test('a session ends with its process', async () => {
  const kept: { session?: { post(method: string): void } } = {};
  const main = save({
    'main.js': `(require('kept').session = new (require('inspector').Session)()).connect();`,
  });
  await run(main, { shared: { kept } });
  expect(() => kept.session?.post('Runtime.enable')).toThrow('not connected');
});
