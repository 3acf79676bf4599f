// What the outcomes of requests say about an application: its outages, and whether it has stopped failing.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/core/model/random.ts';
import { type OutageEvent, Outages } from '../../../../src/harness/runs/applications/outages.ts';
import { SuccessStreak } from '../../../../src/harness/runs/applications/success-streak.ts';

/** Sends 100 requests a second, which may fail for 30 s. */
function judge(fails: (request: number) => boolean) {
  const streak = new SuccessStreak(300, 30_000);
  for (let request = 0; ; request++) {
    const state = streak.add({ sentAtMs: request * 10, failure: fails(request) ? '503' : null });
    if (state !== 'open') return { state, requests: request + 1 };
  }
}

test('an application works once it has stopped failing, even just before the deadline', () => {
  expect(judge(() => false)).toEqual({ state: 'works', requests: 300 });
  expect(judge((request) => request <= 3000)).toEqual({ state: 'works', requests: 3301 });
  expect(judge((request) => request <= 3001).state).toBe('fails');
});

test('a late failure asks for a longer streak, but never more than five times the minimum', () => {
  expect(judge((request) => request === 100)).toEqual({ state: 'works', requests: 601 });
  const late = [299, 1700];
  expect(judge((request) => late.includes(request))).toEqual({ state: 'works', requests: 3201 });
});

test.each([2, 60, 300])('an application that fails one request in %d does not work', (period) => {
  expect(judge((request) => request % period === period - 1).state).toBe('fails');
});

test('an application that fails one request in 60 at random seldom passes', () => {
  const random = seededRandom('streaks');
  const runs = Array.from({ length: 500 }, () => judge(() => random.chance(1 / 60)));
  expect(runs.filter(({ state }) => state === 'works').length).toBeLessThan(15);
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
    { kind: 'down', reason: 'no request has succeeded for 1.0 s' },
    { kind: 'up', outageMs: 1500 },
  ]);
});
