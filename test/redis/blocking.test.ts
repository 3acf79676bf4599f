// Blocking commands while the cluster is down.

import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { DsysError } from '../../src/foundation/errors.ts';
import { Gateway } from '../../src/redis/session.ts';
import { clientOf, MemoryStore } from './memory-store.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const open = () => {
  const store = new MemoryStore();
  const gateway = new Gateway(store);
  const fail = (code: 'unavailable' | 'overloaded' = 'unavailable') => {
    store.gate = Promise.reject(new DsysError({ code, message: '' }));
    store.gate.catch(() => undefined);
  };
  const heal = () => {
    store.gate = Promise.resolve();
  };
  return { store, fail, heal, send: clientOf(gateway), other: clientOf(gateway) };
};

const unknownOutcome = () =>
  Promise.reject(new DsysError({ code: 'outcome-unknown', message: '', outcome: 'unknown' }));

it.each([
  ['blpop q 0', 'rpush q a', ['q', 'a']],
  ['blmove q r left left 60', 'rpush q a', 'a'],
  ['blmpop 60 1 q left', 'rpush q a', ['q', ['a']]],
  ['bzpopmin q 60', 'zadd q 1 a', ['q', 'a', '1']],
  ['xread block 0 streams x $', 'xadd x 1 a b', [['x', [['1-0', ['a', 'b']]]]]],
  ['xreadgroup group g c block 0 streams x >', 'xadd x 1 a b', [['x', [['1-0', ['a', 'b']]]]]],
])('%s waits through an outage that hits its first attempt', async (line, write, expected) => {
  const { fail, heal, send, other } = open();
  await other('xgroup create x g $ mkstream');
  fail();
  const reply = send(line);
  await vi.advanceTimersByTimeAsync(10_000);
  heal();
  await vi.advanceTimersByTimeAsync(1000);
  await other(write);
  expect(await reply).toEqual(expected);
});

it.each(['unavailable', 'overloaded'] as const)('its timeout ends the wait (%s)', async (code) => {
  const { fail, send, other } = open();
  const replies: unknown[] = [];
  void send('blpop q 5').then((reply) => replies.push(reply));
  await vi.advanceTimersByTimeAsync(0);
  fail(code);
  void other('blpop q 5').then((reply) => replies.push(reply));
  await vi.advanceTimersByTimeAsync(4999);
  expect(replies).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  expect(replies).toEqual([null, null]);
});

it('a command that cannot wait reports the outage, or its wrong timeout', async () => {
  const { fail, send } = open();
  fail();
  expect(await send('xread streams x 0')).toMatch(/^CLUSTERDOWN/);
  expect(await send('blpop q -1')).toBe('ERR timeout is negative');
});

it('an unknown outcome is reported if the command may have taken an element', async () => {
  const { store, send } = open();
  await send('rpush q a');
  store.onWrite = unknownOutcome;
  expect(await send('blpop q 0')).toMatch(/^UNKNOWN/);
});

it('a command that has found nothing keeps waiting after an unknown outcome', async () => {
  const { store, send, other } = open();
  const { onWrite } = store;
  store.onWrite = unknownOutcome;
  const reply = send('blpop q 0');
  await vi.advanceTimersByTimeAsync(3000);
  store.onWrite = onWrite;
  await other('rpush q a');
  expect(await reply).toEqual(['q', 'a']);
});
