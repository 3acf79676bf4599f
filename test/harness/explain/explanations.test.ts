// Explanations of runs on servers, from the history to the sentences. A small store with one flaw makes the
// histories. Of three faults, one triggers the flaw, and it must be named first.

import { describe, expect, it } from 'vitest';
import { timelineWithResult } from '../../../src/harness/explain/checked-timeline.ts';
import { findCause } from '../../../src/timeline/explain/cause.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import type { Json } from '../../../src/verification/checkers/history/json.ts';
import {
  formatHistory,
  type HistoryEvent,
  type WrittenOperation,
} from '../../../src/verification/checkers/history/write-history.ts';
import { stepBudget, withFindings } from '../../../src/verification/checkers/result.ts';

type Request = Pick<WrittenOperation, 'f' | 'input'>;

interface Model {
  write(number: number): Request;
  /** `log`: the numbers of the writes that the store has applied. */
  read(log: readonly number[]): Request & { readonly output: Json };
}

const read = (output: Json) => ({ f: 'read', input: null, output });
const models = {
  set: { write: (input) => ({ f: 'add', input }), read: (log) => read([...log]) },
  counter: { write: () => ({ f: 'add', input: 2 }), read: (log) => read(2 * log.length) },
  register: { write: (input) => ({ f: 'write', input }), read: (log) => read(log.at(-1) ?? null) },
  bank: {
    write: () => ({ f: 'transfer', input: { from: 'a', to: 'b', amount: 1 } }),
    read: ({ length }) => read({ a: 500 - length, b: 500 + length }),
  },
  'list-append': {
    write: (number) => ({ f: 'txn', input: [['append', 'k', number]] }),
    read: (log) => ({ f: 'txn', input: [['r', 'k', null]], output: [['r', 'k', [...log]]] }),
  },
} satisfies Record<string, Model>;
type ModelName = keyof typeof models;
const modelNames = Object.keys(models) as ModelName[];

/** In milliseconds. Each fault lasts one second, and pauses another node. */
const faultStarts = [2010, 5010, 8010];
const event = (ms: number, f: string, node: string, detail = {}): HistoryEvent => ({
  time: 1000 * ms,
  f,
  value: { node, ...detail },
});
const starts = ['n1', 'n2', 'n3', 'n4'].map((node) => event(0, 'node-started', node));
const pauses = faultStarts.flatMap((ms, at) => [
  event(ms, 'pause', `n${at + 2}`),
  event(ms + 1000, 'resume', `n${at + 2}`),
]);

function operationAt(ms: number, fields: Request & Partial<WrittenOperation>): WrittenOperation {
  const call = 1000 * ms;
  const end = 1000 * (ms + 5);
  const usual = { client: 0, key: null, node: 'n1', outcome: 'ok', output: fields.input } as const;
  return { ...usual, call, return: end, ...fields };
}

/** Changes the log after the write with this number, which is made at 100 times as many milliseconds. */
type Flaw = (log: number[], number: number) => void;

function play(name: ModelName, flaw: Flaw): WrittenOperation[] {
  const model: Model = models[name];
  const log: number[] = [];
  const readAt = (ms: number) => operationAt(ms, { ...model.read(log), incarnation: 1 });
  const operations = [readAt(50)];
  for (let number = 1; number <= 110; number++) {
    log.push(number);
    flaw(log, number);
    operations.push(operationAt(100 * number, model.write(number)), readAt(100 * number + 50));
  }
  return [...operations, { ...readAt(12_000), isFinal: true }];
}

function explain(
  model: ModelName,
  operations: readonly WrittenOperation[],
  { faults = pauses, doubt = null as string | null } = {},
): readonly string[] {
  const format = model === 'register' ? 'intervals' : 'events';
  const text = formatHistory(format, operations, [...starts, ...faults]);
  const result = checkText(text, { model, budget: stepBudget(10_000) });
  if ('kind' in result) throw new Error(`line ${result.line}: expected ${result.expected}`);
  const history = { name: '1-run', text, directory: null };
  const events = timelineWithResult(history, withFindings(result, { doubt }));
  return findCause(events)?.findings.map((finding) => finding.text) ?? [];
}

/** `at`: the number of the write at which the flaw acts. */
const flaws = {
  lost: (at) => (log, number) => void (number === at && log.pop()),
  duplicated: (at) => (log, number) => void (number === at && log.push(at - 2)),
  vanished: (at) => (log, number) => void (number === at && log.splice(-8)),
} satisfies Record<string, (at: number) => Flaw>;

const faultsIn = (texts: readonly string[]) => texts.filter((text) => text.startsWith('Fault'));

describe.each(modelNames)('%s', (model) => {
  const cases = Object.keys(flaws).flatMap((flaw) =>
    [0, 1, 2].map((position) => [flaw as keyof typeof flaws, position] as const),
  );

  it.each(cases)('names the fault during which a write is %s, at position %i', (flaw, position) => {
    const operations = play(model, flaws[flaw](25 + 30 * position));
    const [first, ...others] = faultsIn(explain(model, operations));
    expect(first).toMatch(`Fault: n${position + 2} was paused, for 1 s.`);
    expect(first).toMatch(/It overlaps|It was active between/);
    for (const other of others) expect(other).toMatch('It is the first fault after');
  });

  it('says so if no fault overlaps', () => {
    const texts = explain(model, play(model, flaws.lost(40)));
    expect(texts).toContain('No recorded fault overlaps these operations.');
  });

  it('explains nothing if the store is correct', () => {
    expect(
      explain(
        model,
        play(model, () => undefined),
      ),
    ).toEqual([]);
  });
});

it('shows the add of a duplicate, and the two reads between which it was repeated', () => {
  expect(
    explain(
      'set',
      play('set', (log, number) => void (number === 55 && log.push(5))),
    ),
  ).toEqual([
    'n1 acknowledged add 5.',
    'Fault: n3 was paused, for 1 s. It was active between the last right read and the first wrong one.',
    'n1 answered read → 54 elements, with 5. It is the last read at n1 that has 5 once.',
    'n1 answered read → 56 elements, with 5 twice. It is the first read with this duplicate.',
  ]);
});

it('shows a lost write, the first fault after it, and the read that lacks it', () => {
  expect(explain('set', play('set', flaws.lost(45)))).toEqual([
    'No recorded fault overlaps these operations.',
    'n1 acknowledged add 45.',
    'Fault: n3 was paused, for 1 s. It is the first fault after add 45.',
    expect.stringMatching(/^n1 answered read → 109 elements, without 45\. All 66 reads at n1/),
  ]);
});

it('finds the end of the losses in a set that is read only once', () => {
  const all = play('set', (log, number) => void (number === 80 && log.splice(0)));
  const once = all.filter(({ f, isFinal }) => f !== 'read' || isFinal);
  expect(explain('set', once)).toEqual(
    expect.arrayContaining([
      'n1 acknowledged add 80. It is the last of the 80 lost writes.',
      'Fault: n4 was paused, for 1 s. It overlaps add 80.',
    ]),
  );
});

it('names a fault that had just ended when a counter went wrong', () => {
  expect(faultsIn(explain('counter', play('counter', flaws.duplicated(63))))).toEqual([
    expect.stringMatching(/^Fault: n3 was paused, for 1 s\. It had ended 340 ms before the read/),
  ]);
});

it.each([
  [3000, [expect.stringMatching(/^Fault: n4 .* It had ended 2\.\d+ s before/)]],
  [2000, []],
])('lists a fault of another kind that ended at %i ms only if that is recent', (endMs, earlier) => {
  const killed = [event(endMs - 500, 'kill', 'n4'), event(endMs, 'node-started', 'n4')];
  const faults = [...killed, ...pauses.slice(2, 4)];
  const texts = faultsIn(explain('counter', play('counter', flaws.lost(55)), { faults }));
  expect(texts).toEqual([...earlier, expect.stringMatching('^Fault: n3 was paused')]);
});

it('does not take a stale read of a bank for the beginning of a later loss', () => {
  const operations = play('bank', flaws.lost(85)).map((each) =>
    each.call === 2_550_000 ? { ...each, output: { a: 500, b: 500 } } : each,
  );
  expect(faultsIn(explain('bank', operations))).toEqual([expect.stringMatching('^Fault: n4')]);
});

it('neither blames nor trusts the reads that the lag of a node can affect', () => {
  const transfer = (ms: number, from: string, to: string) =>
    operationAt(ms, { f: 'transfer', input: { from, to, amount: 1 } });
  const readAt = (ms: number, a: number) =>
    operationAt(ms, { ...read({ a, b: 1000 - a }), incarnation: 1 });
  const operations = [
    readAt(50, 500),
    ...[transfer(100, 'a', 'b'), readAt(400, 500), readAt(600, 499)],
    // This transfer is lost, during the second fault.
    transfer(5500, 'a', 'b'),
    ...[transfer(9500, 'b', 'a'), readAt(9600, 499)],
    { ...readAt(12_000, 500), isFinal: true },
  ];
  expect(faultsIn(explain('bank', operations))).toContainEqual(expect.stringMatching('^Fault: n3'));
});

it('explains a run without a verdict by the node that did not come back', () => {
  const operations = play('set', () => undefined).map((each): WrittenOperation => {
    const isAtN2 = each.f === 'add' && each.call > 4_000_000;
    if (!isAtN2) return each;
    const refusal = { outcome: 'fail', error: 'ECONNREFUSED' } as const;
    return { ...each, node: 'n2', ...(each.call > 5_010_000 && refusal) };
  });
  const withoutReads = operations.filter(({ f, call }) => f === 'add' || call < 5_000_000);
  const why = 'exit code 1: Error: bad file';
  const faults = [
    ...pauses.slice(0, 2),
    event(5010, 'kill', 'n2'),
    event(7000, 'crash', 'n2', { why }),
  ];
  expect(explain('set', withoutReads, { faults, doubt: 'n2 did not start again' })).toEqual([
    'Fault: n2 was killed.',
    'n2 did not recover. Its first refused request: add 51 of client 0 (ECONNREFUSED). The next 59 there did not succeed either.',
    `n2 crashed with ${why}.`,
    'In the end, n1 is up. Its last request succeeded.',
    'In the end, n2 has crashed. It last served a request at 5.005 s. Its last error: ECONNREFUSED',
    'In the end, n3 is up.',
    'In the end, n4 is up.',
  ]);
});
