// Tests that every format is detected and read as the same operations, and that errors name the
// line.

import { describe, expect, it } from 'vitest';
import type {
  Malformed,
  OperationHistory,
} from '../../../../src/verification/checkers/history/history.ts';
import { readHistory } from '../../../../src/verification/checkers/history/read-history.ts';

function operations(text: string): OperationHistory {
  const history = readHistory(text);
  if (history.kind !== 'operations') throw new Error(JSON.stringify(history));
  return history;
}

function fault(text: string): Malformed {
  const history = readHistory(text);
  if (history.kind !== 'malformed') throw new Error(JSON.stringify(history));
  return history;
}

const write =
  '{"id":0,"client":0,"f":"write","key":"k0","value":"v","call":3,"return":14,' +
  '"out":{"ok":true,"value":null}}';
const open =
  '{"id":1,"client":1,"f":"cas","key":"k0","value":"w","old":"v","call":3,"return":null,"out":null}';

describe('dsys JSON lines', () => {
  it('are read as one operation per line, with ranks instead of times', () => {
    const { format, operations: list } = operations(`${write}\n\n${open}\n`);
    expect(format).toBe('dsys');
    expect(list.map(({ f, input, outcome, line }) => [f, input, outcome, line])).toEqual([
      ['write', 'v', 'ok', 1],
      ['cas', ['v', 'w'], 'unknown', 3],
    ]);
    expect(list.map(({ call, return: end }) => [call, end])).toEqual([
      [0, 2],
      [1, null],
    ]);
  });

  it('place a call before a return at the same time', () => {
    const late = write.replace('"call":3,"return":14', '"call":14,"return":20');
    const list = operations(`${write}\n${late}`).operations;
    expect(list.map(({ call, return: end }) => [call, end])).toEqual([
      [0, 2],
      [1, 3],
    ]);
  });

  it('may be in any order', () => {
    const early = write.replace('"call":3,"return":14', '"call":1,"return":2');
    expect(operations(`${write}\n${early}`).operations.map(({ line }) => line)).toEqual([2, 1]);
  });

  it('are refused if an operation returns before its call', () => {
    const backwards = write.replace('"return":14', '"return":2');
    expect(fault(`${write}\n${backwards}`)).toEqual({
      kind: 'malformed',
      line: 2,
      expected: '"return" not to be before the call at 3',
      found: '2',
    });
  });

  it('are refused with the line of any other error', () => {
    const read = write.replace('"write"', '"read"');
    const wrong: readonly (readonly [string, RegExp])[] = [
      [write.replace('"write"', '"swap"'), /"f" to be one of read, write, cas, append, delete/],
      [write.replace('"key":"k0",', ''), /"key" to be a string/],
      [write.replace('"call":3', '"call":"3"'), /"call" to be an integer/],
      [write.replace('"return":14', '"return":null'), /both null/],
      [read.replace('"value":null', '"val":"1"'), /the result as "value" in "out"/],
      [read.replace('"value":null', '"Value":"1"'), /the result as "value" in "out"/],
      [write.replace('{"ok":true,"value":null}', 'true'), /"out" to be null or to have "ok"/],
      [open.replace('"old":"v",', ''), /"old", the value that the cas expects/],
      [
        write.replace('"write"', '"append"').replace('"value":"v"', '"value":5'),
        /string to append/,
      ],
      ['{"id":0', /one JSON object per line/],
      ['{"type":"invoke","f":"read"}', /an operation with "call"/],
      ['[1]', /one JSON object per line/],
    ];
    for (const [line, expected] of wrong) {
      const { line: at, expected: told } = fault(`${write}\n${line}`);
      expect([at, expected.test(told)]).toEqual([2, true]);
    }
  });
});

describe('a read without "value"', () => {
  const interval = (out: object, beside = {}) =>
    JSON.stringify({ f: 'read', key: 'k0', call: 20, return: 21, out, ...beside });
  const pair = (end: object) =>
    [{ type: 'invoke' }, { type: 'ok', ...end }]
      .map((event) => JSON.stringify({ process: 0, f: 'read', time: 1, ...event }))
      .join('\n');

  it.each([
    [write, interval({ ok: true, result: 'v' })],
    [write, interval({ ok: true }, { value: 'v' })],
    [interval({ ok: true }), interval({ ok: true, data: 'v' })],
    [interval({ ok: true, value: 'v' }), interval({ ok: true, vaule: 'v' })],
    [pair({ result: 1 })],
  ])('is refused if its result may be in another field: case %#', (...lines) => {
    expect(fault(lines.join('\n'))).toMatchObject({
      line: 2,
      expected: expect.stringContaining('the result as "value"'),
    });
  });

  it.each([
    [interval({ ok: true, version: 0 })],
    [interval({ ok: true, found: false })],
    [interval({ ok: false, error: 'timeout' })],
    [interval({ ok: true, server: 'a' }), interval({ ok: true, server: 'a', value: 'v' })],
    [pair({ node: 'n1' })],
    [pair({ server: 'a' }), pair({ server: 'a', value: 1 })],
  ])('has found nothing otherwise: case %#', (...lines) => {
    expect(operations(lines.join('\n')).operations[0]?.output).toBeNull();
  });
});

const events = [
  '{"index":0,"type":"invoke","process":0,"f":"txn","value":[["append",1,1],["r",1,null]]}',
  '{"index":1,"type":"invoke","process":1,"f":"txn","value":[["r",1,null]]}',
  '{"index":2,"type":"info","process":"nemesis","f":"kill"}',
  '{"index":3,"type":"ok","process":0,"f":"txn","value":[["append",1,1],["r",1,[1]]]}',
  '{"index":4,"type":"info","process":1,"f":"txn","value":[["r",1,null]]}',
];

describe('Jepsen events', () => {
  it('are paired by process, as JSON lines and as a JSON array', () => {
    for (const text of [events.join('\n'), `[${events.join(',\n')}]`]) {
      const list = operations(text).operations;
      expect(
        list.map(({ client, outcome, call, return: end }) => [client, outcome, call, end]),
      ).toEqual([
        ['0', 'ok', 0, 3],
        ['1', 'unknown', 1, null],
      ]);
      expect(list[0]?.output).toEqual([
        ['append', 1, 1],
        ['r', 1, [1]],
      ]);
    }
  });

  it('of the cluster alone are an empty history', () => {
    const edn = '[{:process :nemesis, :type :info, :f :kill, :value nil}]';
    for (const text of [events[2] ?? '', edn]) expect(operations(text).operations).toEqual([]);
  });

  it('are refused if an operation returns without a call', () => {
    const { line, expected } = fault(`${events[0]}\n${events[3]}\n${events[3]}`);
    expect([line, expected]).toEqual([3, 'a call (invoke txn of process 0) before its ok']);
  });

  it('are refused if a process has two open calls', () => {
    const { line, expected } = fault(`${events[0]}\n${events[0]}`);
    expect([line, expected]).toEqual([2, 'process 0 to finish its call on line 1 first']);
  });

  it('are refused if the file mixes formats, also within an array', () => {
    expect(fault(`${events[0]}\n${write}`)).toMatchObject({ line: 2, expected: /"type"/ });
    expect(fault(`[${events[0]},\n\n${write}]`)).toMatchObject({ line: 3 });
  });

  it('without processes are paired with the oldest matching call', () => {
    const text = [
      '{:type :invoke :f :read :value nil}',
      '{:type :invoke :f :write :value 4}',
      '{:type :ok :f :write :value 4}',
      '{:type :ok :f :read :value #{4}}',
    ].join('\n');
    const list = operations(text).operations;
    expect(list.map(({ f, call, return: end, output }) => [f, call, end, output])).toEqual([
      ['read', 0, 3, [4]],
      ['write', 1, 2, 4],
    ]);
  });
});

describe('files of Jepsen', () => {
  it('may contain only what the transactions returned, as in the examples of Elle', () => {
    const returns = '[{:type :ok, :value [[:r :x 1]]} {:type :ok, :value [[:w :x 1]]}]';
    const { hasNoCalls, operations: list } = operations(returns);
    expect(hasNoCalls).toBe(true);
    expect(list.map(({ call, return: end }) => [call, end])).toEqual([
      [0, 2],
      [1, 3],
    ]);
  });

  it('are named if they are binary', () => {
    expect(fault('JEPSEN\0\u0001').expected).toBe('history.edn, from the same directory');
    expect(fault('\u007fELF\0')).toMatchObject({ line: 1, expected: 'a text file' });
  });

  it('tell how many events of the nemesis were skipped', () => {
    const nemesis = '{:process :nemesis, :type :info, :f :start, :value nil}';
    const read = '{:process 0, :type :invoke, :f :read, :value nil}';
    expect(operations(`${read}\n${nemesis}\n${nemesis}`).skipped).toEqual([
      { what: 'events of the nemesis', count: 2, line: 2, isUnderstood: true },
    ]);
  });
});

describe('Jepsen logs', () => {
  const log = [
    'INFO  jepsen.core - starting',
    'INFO  jepsen.util - 0\t:invoke\t:cas\t[2 4]',
    'INFO  jepsen.util - 1\t:invoke\t:read\tnil',
    'INFO  jepsen.util - 1\t:fail\t:read\t:timed-out',
    'INFO  jepsen.util - 0\t:info\t:cas\t:timed-out',
  ];

  it('are read as operations, without their other lines', () => {
    const { format, operations: list } = operations(log.join('\n'));
    expect(format).toBe('jepsen-log');
    expect(list.map(({ f, input, outcome }) => [f, input, outcome])).toEqual([
      ['cas', [2, 4], 'unknown'],
      ['read', null, 'fail'],
    ]);
  });

  it('are refused with the line of the error', () => {
    const broken = [...log, 'INFO  jepsen.util - 0\t:started\t:cas\t[2 4]'].join('\n');
    expect(fault(broken)).toMatchObject({ line: 6 });
  });

  it('are refused if they have several tests', () => {
    const end = 'INFO [2021-04-13 23:32:29,761] main - jepsen.core Run complete, writing';
    expect(operations([...log, end].join('\n')).operations.length).toBe(2);
    expect(fault([...log, end, log[1]].join('\n'))).toMatchObject({ line: 7, expected: /line 6/ });
  });

  it('name the lines that may be events', () => {
    const strange = { what: 'lines of unknown form', count: 1, line: 2, isUnderstood: false };
    expect(operations(`${log[1]}\nsomething else`).skipped).toEqual([strange]);
    const trace = ['WARN  jepsen.core - crashed', 'java.lang.Exception: no', '\tat clojure.core'];
    expect(operations([log[1], ...trace].join('\n')).skipped).toEqual([]);
  });

  it('are the same operations in the notation of every year', () => {
    const event = '0\t:invoke\t:cas\t[2 4]\n';
    const prefixes = [
      '',
      'INFO  jepsen.util - ',
      'INFO [2021-04-13 23:32:29,761] jepsen worker 0 - jepsen.util ',
      '2017-11-13 10:40:18,344{GMT}\tINFO\t[jepsen worker 2] jepsen.util: ',
      'control  | \u001b[32mINFO\u001b[0m [2021-04-13 23:32:29,761] jepsen worker 0 - jepsen.util ',
    ];
    for (const prefix of prefixes) {
      const lines = [
        event,
        '0\t:fail\t:cas\t[2 4]\t:no-leader {\n',
        ':nemesis\t:info\t:start\tnil\n',
      ];
      const text = lines.map((line) => `${prefix}${line}`).join('');
      const list = operations(text).operations;
      expect(list.map(({ f, input, outcome }) => [f, input, outcome])).toEqual([
        ['cas', [2, 4], 'fail'],
      ]);
    }
  });
});

describe('two histories in one file', () => {
  it('are refused', () => {
    const jepsen = ['invoke', 'ok'].map(
      (type, index) => `{:process 0, :type :${type}, :f :read, :value 1, :index ${index}}`,
    );
    const found = 'another one: id 0 of client 0 is also on line 1';
    const expected = 'a single history';
    expect(fault([...jepsen, ...jepsen].join('\n'))).toMatchObject({ line: 3, expected, found });
    const second = write.replace('"id":0', '"id":1');
    const again = [write, second, write].join('\n');
    expect(fault(again)).toMatchObject({ line: 3, expected, found });
    expect(operations(`${write}\n${write}`).operations.length).toBe(2);
  });
});

describe('the same history', () => {
  it('is read from Windows files, with a byte order mark, and with empty lines', () => {
    const log = ['0\t:invoke\t:write\t1', '0\t:ok\t:write\t1'];
    const edn = ['{:type :invoke :f :write :value 1}', '{:type :ok :f :write :value 1}'];
    for (const lines of [[write, open], events, log, edn]) {
      const expected = operations(lines.join('\n\n'));
      expect(expected.operations.length).toBeGreaterThan(0);
      expect(operations(`\uFEFF${lines.join('\r\n\r\n')}\r\n`)).toEqual(expected);
    }
  });

  it('is read from records of Clojure', () => {
    const maps = ['{:type :invoke :f :write :value 1}', '{:type :ok :f :write :value 1}'];
    const records = maps.map((map) => `#jepsen.history.Op${map}`);
    expect(operations(records.join('\n'))).toEqual(operations(maps.join('\n')));
    expect(operations(`[${records.join('\n')}]`)).toEqual(operations(`[${maps.join('\n')}]`));
  });

  it('is read from a report on a web page, between its fences', () => {
    const log = '0\t:invoke\t:write\t1\n0\t:ok\t:write\t1';
    expect(operations(`\`\`\`clojure\n${log}\n\`\`\`\n`).operations.length).toBe(1);
  });

  it('keeps integers apart that are too large for numbers', () => {
    const one = '90071992547409931';
    const two = '90071992547409932';
    const json = `{"type":"invoke","f":"cas","value":[${one},${two}]}`;
    const edn = `{:type :invoke, :f :cas, :value [${one} ${two}]}`;
    for (const text of [json, edn, `0\t:invoke\t:cas\t[${one} ${two}]`])
      expect(operations(text).operations[0]?.input).toEqual([one, two]);
  });

  it('keeps long fractions as numbers', () => {
    const json = '{"type":"invoke","f":"cas","value":[0.30000000000000004,-9007199254740992]}';
    const { input } = operations(json).operations[0] ?? {};
    expect(input).toEqual([0.30000000000000004, -9007199254740992]);
  });

  it('is read from JSON objects over several lines', () => {
    const wide = events.map((event) => JSON.stringify(JSON.parse(event), null, 2)).join('\n');
    const calls = operations(wide).operations.map(({ client, outcome }) => [client, outcome]);
    expect(calls).toEqual([
      ['0', 'ok'],
      ['1', 'unknown'],
    ]);
    expect(fault(wide.slice(0, -3))).toMatchObject({ expected: 'a complete JSON object' });
  });
});

describe('other files', () => {
  it('reads an empty file as an empty history', () => {
    for (const text of ['', ' \n\n', '[]']) expect(operations(text).operations).toEqual([]);
  });

  it('reads replica reports', () => {
    const text = '{"node":"node1","group":1,"appliedIndex":7,"hash":"ab"}';
    expect(readHistory(text)).toEqual({
      kind: 'replicas',
      replicas: [{ node: 'node1', group: 1, appliedIndex: 7, hash: 'ab' }],
    });
    expect(fault(`${text}\n{"hash":5}`)).toMatchObject({ line: 2 });
  });

  it('refuses anything else with the line of its first word', () => {
    expect(fault('\n\nhello world')).toEqual({
      kind: 'malformed',
      line: 3,
      expected: 'JSON lines, a JSON array, EDN, or a Jepsen log',
      found: 'hello world',
    });
    expect(fault('{"a":1}').expected).toMatch(/an operation .* an event .* or a report/);
  });
});
