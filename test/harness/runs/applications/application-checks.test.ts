// What the outcomes of requests say about an application: its outages, and whether it has stopped failing.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/core/model/random.ts';
import { type OutageEvent, Outages } from '../../../../src/harness/runs/applications/outages.ts';
import {
  missedOneIn,
  SuccessWindow,
} from '../../../../src/harness/runs/applications/success-window.ts';

/** Sends 100 requests a second, which may fail for 30 s. */
function check(fails: (request: number) => boolean, isStalled = (_: number) => false) {
  const window = new SuccessWindow(30_000);
  for (let request = 0; ; request++) {
    const outcome = { sentAtMs: request * 10, failure: fails(request) ? '503' : null };
    const state = window.add(outcome, isStalled(request));
    if (state !== 'open') return { state, requests: request + 1 };
  }
}

test('an application works once it has stopped failing, even just before the deadline', () => {
  expect(check(() => false)).toEqual({ state: 'works', requests: 1001 });
  expect(check((request) => request <= 3000)).toEqual({ state: 'works', requests: 4002 });
  expect(check((request) => request <= 3001).state).toBe('fails');
});

test('after a failure in the window, the only other one begins at the deadline', () => {
  expect(check((request) => request === 100)).toEqual({ state: 'works', requests: 4002 });
});

test.each([2, 60, 300, 1000])(
  'an application that fails one request in %d does not work',
  (period) => {
    expect(check((request) => request % period === period - 1).state).toBe('fails');
  },
);

test('an application that is down for one second in ten never works', () => {
  for (let phase = 0; phase < 1000; phase += 50)
    expect(check((request) => (request + phase) % 1000 < 100).state).toBe('fails');
});

test('the stated rate of failures is missed in about one run of twenty', () => {
  const random = seededRandom('streaks');
  const runs = Array.from({ length: 500 }, () => check(() => random.chance(1 / missedOneIn(1001))));
  expect(runs.filter(({ state }) => state === 'works').length / runs.length).toBeCloseTo(0.05, 1);
});

test('failures in stalls prove nothing, but do not hide other failures', () => {
  const isStalled = (request: number) => request % 400 < 250;
  expect(check(isStalled, isStalled).state).toBe('stalled');
  expect(check(() => true, isStalled).state).toBe('fails');
});

function watch() {
  const events: OutageEvent[] = [];
  return { events, outages: new Outages(0, 1000, (event) => events.push(event)) };
}

test('responses that overtake each other neither end an outage nor begin one', () => {
  const { events, outages } = watch();
  outages.add({ sentAtMs: 0, failure: null }, 5);
  outages.add({ sentAtMs: 20, failure: '503' }, 25);
  outages.add({ sentAtMs: 10, failure: null }, 30);
  outages.add({ sentAtMs: 600, failure: null }, 605);
  outages.add({ sentAtMs: 30, failure: 'no response' }, 2030);
  expect(events).toEqual([
    { kind: 'down', reason: '503' },
    { kind: 'up', outageMs: 600 },
  ]);
  expect(outages.longestMs).toBe(600);
});

test('requests that hang are an outage, which the first of them that succeeds ends', () => {
  const { events, outages } = watch();
  outages.checkSilence(999);
  expect(events).toEqual([]);
  outages.checkSilence(1000);
  outages.checkSilence(1100);
  outages.add({ sentAtMs: 10, failure: null }, 1500);
  expect(events).toEqual([
    { kind: 'down', reason: 'no request has succeeded for 1 s' },
    { kind: 'up', outageMs: 1500 },
  ]);
});
