// Which steps of a run are shown, and how they read.

import { expect, test } from 'vitest';
import { describeSql } from '../../../src/verification/protocols/sql.ts';
import {
  formatCounterexample,
  formatTrace,
} from '../../../src/verification/trace/counterexample.ts';
import { eventsOfSteps } from '../../../src/verification/trace/step-events.ts';
import type { ProgramEvent, Step } from '../../../src/verification/trace/steps.ts';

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

const response = { role: 'response', peer: 'postgres:5432', origin: null } as const;

function statement(sql: string, result: string, t = 0, who = 'api'): Step {
  const message = { ...response, ...describeSql(sql), sql, result, connection: `${who}#1` };
  return { t, who, event: { kind: 'message', message } };
}

test('requests, writes and reads of the checked table stay, however many reads follow them', () => {
  const message = {
    ...response,
    name: 'POST /pay',
    text: 'POST /pay',
    isRead: false,
    result: '200',
  };
  const lines = formatCounterexample([
    statement('SELECT id FROM payments', 'no rows'),
    statement('UPDATE orders SET paid = true', 'UPDATE 1'),
    { t: 0, who: 'test', event: { kind: 'message', message } },
    ...Array.from({ length: 50 }, (_, at) => statement(`SELECT * FROM t${'x'.repeat(at)}`, '(1)')),
    statement('SELECT * FROM payments', '2 rows', 0, 'test'),
  ]);
  expect(lines.join('\n')).toMatch(
    /payments → no rows\n.*UPDATE 1\n.*POST \/pay → 200\n +… 28 more\n/,
  );
});

test('of the polls that find nothing, one stays', () => {
  const polls = Array.from({ length: 20 }, (_, at) =>
    statement(`SELECT id FROM jobs WHERE due < ${at}`, at === 9 ? '(7)' : 'no rows', 1000 * at),
  );
  expect(formatCounterexample(polls).join('\n').match(/→.*/g)).toEqual(['→ no rows', '→ (7)']);
});

test('of the start and the polls of bullmq, one poll stays', () => {
  const command = (text: string, result: string, t = 0): Step[] =>
    [{ role: 'request' as const }, { result }].map((part) => {
      const message = { ...response, name: text, text, isRead: false, ...part };
      return { t, who: 'worker', event: { kind: 'message', message } };
    });
  const lines = formatCounterexample([
    ...command('HSET bull:mails:meta opts.maxLenEvents 10000', '2'),
    ...Array.from({ length: 20 }, (_, at) =>
      command(`${at === 0 ? 'EVAL' : 'EVALSHA cae3681'} bull:mails:wait`, '[0 0]', 5000 * at),
    ).flat(),
  ]);
  expect(lines.join('\n').match(/[A-Z].*/g)).toEqual(['EVAL bull:mails:wait → [0 0]']);
});

test('a long statement keeps its conditions and its result, and the page gets all of it', () => {
  const where = `where ${'"orders"."state" <> $3 and '.repeat(8)}true`;
  const sql = `update "orders" set "state" = $1${', "column" = $2'.repeat(400)} ${where}`;
  const steps = [statement(sql, 'UPDATE 0')];
  const text = `update "orders" set "state" = $1, … ${where} → UPDATE 0`;
  expect(formatCounterexample(steps)[0]).toContain(text);
  expect(eventsOfSteps(steps, [])).toMatchObject([{ text, sql }]);
});

test('the reset of a clock does not change the hash of a trace', () => {
  expect(formatTrace([{ t: 0, who: 'a', event: { kind: 'clock-reset', byMs: -5 } }])).toBe('');
});

test('a JSON log begins with its message', () => {
  const line = JSON.stringify({
    level: 50,
    time: 1,
    pid: 7,
    err: { stack: 'x', code: 1 },
    msg: 'no mail',
  });
  expect(formatCounterexample([{ t: 0, who: 'a', event: { kind: 'log', line } }])).toEqual([
    '  0.000 s   a  logs: no mail {"level":50,"err":{"code":1}}',
  ]);
});
