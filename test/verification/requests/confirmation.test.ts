// On real processes, an alarm counts only if it recurs from a clean start.

import { describe, expect, it } from 'vitest';
import { insert, late, type Script, type Step, search, update } from './scripted-service.ts';

const order = insert('orders', { item: 'tea' });
const log = insert('log', { text: 'ordered' });
const correct: Script = { first: [200, order, log] };
const losing: Script = { ...correct, fault: [[200, order]] };

describe('an alarm', () => {
  it('fails if it recurs', async () => {
    expect((await search(losing, { confirm: losing })).ids).toEqual(['POST /orders: lost: log']);
  });

  it('is only a note if a clean start refutes it', async () => {
    const { ids, doubts, row } = await search(losing, { confirm: correct });
    expect([ids, doubts]).toEqual([[], []]);
    expect(row?.notes).toContain('a clean start refutes the alarm POST /orders: lost: log');
  });

  it('is undecided if its fault finds no place again', async () => {
    const confirm = { ...correct, afterFault: { hasMissedFault: true } };
    const { ids, doubts } = await search(losing, { confirm });
    expect(ids).toEqual([]);
    expect(doubts.join()).toContain('Its fault finds no place');
  });

  it('is replaced by what two clean starts find instead', async () => {
    const confirm: Script = { ...correct, fault: [[200, order, order, log]] };
    expect((await search(losing, { confirm })).ids).toEqual(['POST /orders: wrong: orders']);
  });

  it('is undecided if one clean start fails in another way, and the next ones pass', async () => {
    const faults: Script['fault'][] = [[[200, order, order, log]]];
    const confirm = Object.defineProperty({ ...correct }, 'fault', { get: () => faults.pop() });
    const { ids, doubts } = await search(losing, { confirm });
    expect(ids).toEqual([]);
    expect(doubts.join()).toContain('Clean starts do not agree');
  });

  it.each([
    ['coffee coffee coffee', 1, 0],
    ['coffee tea tea', 0, 1],
    ['coffee tea coffee', 0, 1],
    ['coffee coffee tea', 0, 1],
  ])('about a value fails only if every clean start has it: %s', async (text, ...counts) => {
    const items = text.split(' ');
    const storing = (item = 'coffee'): Step[] => [[200, insert('orders', { item }), log]];
    const get = () => storing(items.shift());
    const confirm = Object.defineProperty({ ...correct }, 'fault', { get });
    const { ids, doubts } = await search({ ...correct, fault: storing() }, { confirm });
    const disagreements = doubts.filter((each) => each.includes('Clean starts do not agree'));
    expect([ids.length, disagreements.length]).toEqual(counts);
  });

  it('is undecided if a longer wait ends it', async () => {
    const script: Script = { ...losing, options: { settleMs: 10 } };
    const confirm: Script = { ...script, afterLongerWait: [[200, order, late(log)]] };
    const { ids, doubts } = await search(script, { confirm });
    expect(ids).toEqual([]);
    expect(doubts.join()).toMatch(/needs more than --settle.*A longer wait helps/);
  });

  it('is undecided if every run with a longer wait ends its work in the usual time', async () => {
    const confirm: Script = { ...losing, afterLongerWait: [[200, order, log]] };
    const { ids, doubts } = await search(losing, { confirm });
    expect(ids).toEqual([]);
    expect(doubts.join()).toContain('the work ended in time. Run again, or set --settle to');
    expect(doubts.join()).not.toMatch(/needs more than|wait helps/);
  });

  it('fails with the usual fix if only part of its work ends in the usual time', async () => {
    const mail = insert('mail', { to: 'Ann' });
    const script: Script = { first: [200, order, log, mail], fault: [[200, order]] };
    const confirm: Script = { ...script, afterLongerWait: [[200, order, log]] };
    const { ids, remedies } = await search(script, { confirm });
    expect(ids).toEqual(['POST /orders: lost: log, mail']);
    expect(remedies.join()).toMatch(/^The usual fix/);
  });

  it('fails if only one run with a longer wait has ended its work, and in the usual time', async () => {
    const runs: Script['fault'][] = [[[200, order, log]]];
    const get = () => runs.pop();
    const confirm = Object.defineProperty({ ...losing }, 'afterLongerWait', { get });
    expect((await search(losing, { confirm })).ids).toEqual(['POST /orders: lost: log']);
  });

  it('needs no clean start if it is accepted', async () => {
    const options = { accept: ['POST /orders: lost: log'] };
    const { ids, doubts } = await search({ ...losing, options }, { confirm: { first: [500] } });
    expect([ids, doubts]).toEqual([[], []]);
  });
});

describe('a response with the status 200', () => {
  const usual = { '.ok': 'true', '.errors': '[]', '.order.items': '1' };
  const failed = { ...usual, '.ok': 'false' };
  const first: Step = [usual, order, log];
  const script: Script = { first, second: first };
  const searchReal = (each: Script) => search(each, { confirm: each });
  const options = { accept: ['POST /orders: unusual-response: ok'] };
  const withReceipt: Script['first'] = (variant) => [
    { '.text': `Paid, receipt ${variant?.number ?? 0}` },
    order,
  ];

  it.each<[string, string, Partial<Script>]>([
    ['no effect', 'ok', { fault: [[failed]] }],
    ['half of its effect', 'ok', { fault: [[failed, order]], retry: [usual, log] }],
    ['a race', 'ok', { race: [first, [failed]] }],
    ['a list', 'errors', { fault: [[{ '.ok': 'true', '.errors.0': 'down' }]] }],
    ['a new field', 'error', { fault: [[{ ...usual, '.error': 'down' }]] }],
    ['a generated part', 'text', { first: withReceipt, fault: [[{ '.text': 'Not paid' }]] }],
    ['plain text', 'body', { first: [{ '': 'OK' }, order], fault: [[{ '': 'ERROR' }]] }],
  ])('is undecided if a value may report a failure: %s', async (_, name, runs) => {
    const id = `POST /orders: unusual-response: ${name}`;
    const { ids, doubts } = await searchReal({ ...script, ...runs });
    expect(ids).toEqual([]);
    expect(doubts[0]).toContain(`--accept '${id}'`);
    const accepted = await searchReal({ ...script, ...runs, options: { accept: [id] } });
    expect([accepted.ids, accepted.doubts]).toEqual([[], []]);
    // The simulator has `isSuccess` for such a response.
    expect((await search({ ...script, ...runs })).ids).toHaveLength(1);
  });

  it.each<[string, Partial<Script>]>([
    ['is as usual', { fault: [[usual]] }],
    ['only lacks a value', { fault: [[{ '.order.items': '1' }]] }],
    ['differs only in a nested value', { fault: [[{ ...usual, '.order.items': '0' }, order]] }],
    [
      'differs only in a generated part',
      { first: withReceipt, fault: [[{ '.text': 'Paid, receipt 9' }]] },
    ],
    ['comes with other data', { fault: [[failed, order, order, log]] }],
    ['comes with a race that a failure does not explain', { race: [first, [failed, order]] }],
    ['has the value of a repetition', { second: [failed, order, log], race: [first, [failed]] }],
  ])('fails if it %s', async (_, runs) => {
    const { ids, doubts } = await searchReal({ ...script, ...runs, options });
    expect([ids.length, doubts]).toEqual([1, []]);
  });

  it('does not excuse a request that its retry leaves half done', async () => {
    const runs: Partial<Script> = { fault: [[failed, order]], retry: [usual], options };
    expect((await searchReal({ ...script, ...runs })).ids).toEqual([
      'POST /orders: half-done: log',
    ]);
  });

  it('does not pass if the run with its retry misses the fault', async () => {
    const { ids, doubts } = await searchReal({
      ...script,
      fault: [[failed]],
      missesFault: ({ isAlwaysRetried }) => isAlwaysRetried === true,
      options,
    });
    expect([ids, doubts]).toEqual([[], [expect.stringContaining('Its retry is not checked')]]);
  });
});

describe('a request that an undo cannot repeat', () => {
  it('is tested with restarts', async () => {
    const { ids, row } = await search(
      { ...correct, isRepeatable: false },
      { restart: losing, confirm: losing },
    );
    expect(ids).toEqual(['POST /orders: lost: log']);
    expect(row?.notes.join()).toContain('each run restarts the service');
  });

  it('keeps the search from passing if restarts do not help', async () => {
    const script = { ...correct, isRepeatable: false };
    const { doubtIds: accept } = await search(script, { confirm: script });
    expect(accept).toEqual(['POST /orders: not-repeatable']);
    expect((await search({ ...script, options: { accept } }, { confirm: script })).doubts).toEqual(
      [],
    );
  });
});

it('does not pass if no fault has found its place', async () => {
  const script = { ...correct, missesFault: () => true };
  const { doubtIds, row } = await search(script, { confirm: script });
  expect(doubtIds).toEqual(['POST /orders: no-fault']);
  expect(row?.notes.join()).toContain('INSERT orders');
});

describe('a write that only some runs without faults have', () => {
  const job = { ...insert('log', { id: '1', done: 'no' }), keyColumns: ['id'] };
  const finish = update('log', 1, { done: 'no' }, { done: 'no', finished: 'yes' });

  it.each([
    ['is undecided if it finishes a job of the request', late(finish), [], 1],
    [
      'is undecided if it only changes a value',
      late(update('log', 1, { done: 'no' }, { done: 'yes' })),
      [],
      1,
    ],
    ['passes if that table is ignored', late(finish), ['log'], 0],
    ['passes if it precedes the response', finish, [], 0],
    ['passes if it concerns another row', late(update('log', 2, {}, { seen: 'now' })), [], 0],
  ])('%s', async (_, write, ignore, count) => {
    const script: Script = {
      first: (variant) => (variant ? [200, order, job, write] : [200, order, job]),
      options: { ignore },
    };
    const { ids, doubts } = await search(script, { confirm: script });
    expect(ids).toEqual([]);
    expect(doubts).toEqual(Array(count).fill(expect.stringContaining('raise --settle')));
  });
});
