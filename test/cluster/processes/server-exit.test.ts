// Which lines of a log explain a crash.

import { expect, test } from 'vitest';
import { errorLines } from '../../../src/cluster/processes/server-exit.ts';

const repeated = (count: number, ...lines: string[]) => Array<string[]>(count).fill(lines).flat();

test.each([
  [
    'Node.js',
    ['Error: read ECONNRESET', '    at TCP.onStreamRead (node:internal:1:2) {'],
    [...repeated(100, '  client: {', '    lastError: null,', '  }'), '}', '', 'Node.js v20.20.2'],
  ],
  [
    'Go',
    ['panic: assignment to entry in nil map', 'goroutine 1 [running]:'],
    repeated(20, 'panic({0x1, 0x2})', '\t/go/src/runtime/panic.go:770', 'goroutine 7 [select]:'),
  ],
  [
    'Java',
    [
      'Exception in thread "main" java.lang.IllegalStateException: closed',
      '\tat Main.run(Main.java:3)',
    ],
    repeated(40, '\tat Main.main(Main.java:9)'),
  ],
  ['Python', ['KeyError: 7'], []],
  ['a program without a known word', ['cannot go on:', '  the file is empty'], []],
])('the error of %s is shown in a few lines', (_, error, after) => {
  const lines = errorLines([...repeated(50, 'request served'), ...error, ...after]);
  expect(lines).toEqual(expect.arrayContaining(error));
  expect(lines.length).toBeLessThan(9);
});
