// Which steps of a run are shown, and how they read.

import { expect, test } from 'vitest';
import { formatCounterexample, formatTrace } from '../../../src/simulation/trace/counterexample.ts';
import type { ProgramEvent } from '../../../src/simulation/trace/steps.ts';

const del = (key: string): ProgramEvent => ({
  kind: 'call',
  call: { method: 'del', key },
  result: { kind: 'ok' },
});

test('a long run keeps its fault, what follows it, and its end', () => {
  const special: Record<number, ProgramEvent> = {
    300: { kind: 'crash', isUnhandledError: false },
    999: { kind: 'failure', message: 'wrong\n\x1b' },
  };
  const lines = formatCounterexample(
    Array.from({ length: 1000 }, (_, t) => ({ t, who: 'a', event: special[t] ?? del(`#${t}`) })),
  );
  expect(lines.length).toBeLessThanOrEqual(20);
  expect(lines.join('\n')).toMatch(
    /more like those above\n.*! a {2}crashes\n.*#301 → ok\n.*more like those above\n.*✖ a {2}wrong$/s,
  );
});

test('the trace keeps the wording whose hash is in replay files, and has no logs or locations', () => {
  const trigger = { kind: 'call', point: 'a: incr', occurrence: 1, when: 'after' } as const;
  const lost: ProgramEvent = {
    kind: 'program-fault',
    fault: { trigger, effect: { kind: 'lose' }, durationMs: 6000 },
    site: { call: { method: 'incr', key: 'paid', delta: 30 } },
  };
  const steps = [
    { t: 5, who: 'a', event: lost, location: 'pay.js:1:2' },
    { t: 6, who: 'a', event: { kind: 'log', line: 'retrying' } as const },
  ];
  expect(formatCounterexample(steps)).toEqual([
    '  0.005 s ! a  the response to `incr paid by 30` is lost (pay.js:1:2)',
    '  0.006 s   a  logs: retrying',
  ]);
  expect(formatTrace(steps)).toBe('5 ms a the answer of `incr paid by 30` is lost');
});

test('the colors of a logger are removed', () => {
  const line = '\x1b[32m[Nest] 7\x1b[39m \x1b[38;5;3m[Router]\x1b[39m ready';
  expect(formatCounterexample([{ t: 0, who: 'a', event: { kind: 'log', line } }])).toEqual([
    '  0.000 s   a  logs: [Nest] 7 [Router] ready',
  ]);
});
