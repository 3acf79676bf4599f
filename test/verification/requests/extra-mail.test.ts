// Which further mail a run of the option `requests` may send, from scripted observations.

import { expect, it } from 'vitest';
import { insert, type Script, type Step, search } from './scripted-service.ts';

const order = insert('orders', { item: 'book' });
const ann = insert('mail', { to: 'ann' });
const bob = insert('mail', { to: 'bob' });
const admin = insert('mail', { to: 'admin' });
const first: Step = [200, order, ann, bob];
const script: Script = { first, second: [200] };
const searchReal = (runs: Partial<Script>) =>
  search({ ...script, ...runs }, { confirm: { ...script, ...runs } });

it.each<[string, string, Partial<Script>]>([
  ['a race', 'race', { race: [first, [200, ann]] }],
  ['the loser of a race', 'race', { race: [first, [500, ann]] }],
  ['a race, to somebody else', 'race', { race: [first, [200, admin]] }],
  ['a job that begins again', 'wrong', { fault: [[...first, ann, bob]] }],
  [
    'an idempotent request',
    'not-idempotent',
    { second: [200, ann], options: { idempotent: ['POST /orders'] } },
  ],
])('further mail from %s fails, unless it may come at least once', async (_, kind, runs) => {
  const { ids, remedies } = await searchReal(runs);
  expect(ids).toContain(`POST /orders: ${kind}: mail`);
  expect(remedies.join()).not.toContain('Idempotency-Key');
  const options = { ...runs.options, atLeastOnce: ['mail'] };
  expect((await searchReal({ ...runs, options })).ids).toEqual([]);
});

it.each<[string, Partial<Script>]>([
  ['one duplicate after a fault', { fault: [[...first, bob]] }],
  ['the duplicates of a retry', { fault: [[500, ann, bob], first] }],
  [
    'the duplicates after a crash',
    { fault: [[...first, ann, bob]], afterFault: { crashed: ['api'] } },
  ],
  ['reports of a fault', { fault: [[...first, admin, admin]] }],
  ['the report of a failure in a race', { race: [first, [500, admin]] }],
  ['a race that mails as often as a serial order', { second: [200, ann, bob] }],
])('passes with %s', async (_, runs) => {
  expect(await searchReal(runs)).toMatchObject({ ids: [], doubts: [] });
});
