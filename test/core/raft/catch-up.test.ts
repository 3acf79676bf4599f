// Tests when a learner has caught up (thesis, section 4.2.1): it works in rounds with two
// thresholds.

import { describe, expect, test } from 'vitest';
import { limits } from '../../../src/core/model/limits.ts';
import { CatchUp } from '../../../src/core/raft/progress.ts';

const { electionTicksMin, electionTicksMax } = limits;

describe('a learner', () => {
  test('has not caught up during its first round', () => {
    const catchUp = new CatchUp({ target: 10, now: 0 });
    catchUp.observe({ match: 9, commitIndex: 9, now: 1 });
    expect(catchUp.isCaughtUp).toBe(false);
  });

  test('has caught up after a fast round', () => {
    const catchUp = new CatchUp({ target: 10, now: 0 });
    catchUp.observe({ match: 10, commitIndex: 20, now: electionTicksMin });
    expect(catchUp.isCaughtUp).toBe(true);
  });

  test('with a slow first round needs a fast second one', () => {
    const catchUp = new CatchUp({ target: 10, now: 0 });
    catchUp.observe({ match: 10, commitIndex: 500, now: 1000 });
    expect(catchUp.isCaughtUp).toBe(false);
    catchUp.observe({ match: 499, commitIndex: 600, now: 1001 });
    expect(catchUp.isCaughtUp).toBe(false);
    catchUp.observe({ match: 500, commitIndex: 600, now: 1000 + electionTicksMin });
    expect(catchUp.isCaughtUp).toBe(true);
  });

  test('that has all entries has caught up, however long it took', () => {
    const catchUp = new CatchUp({ target: 10, now: 0 });
    catchUp.observe({ match: 10, commitIndex: 10, now: 1000 });
    expect(catchUp.isCaughtUp).toBe(true);
  });

  test('that was slow is prompt again only after it was quick with a new entry', () => {
    const catchUp = new CatchUp({ target: 10, now: 0 });
    catchUp.observe({ match: 10, commitIndex: 10, now: 1000 });
    catchUp.observe({ match: 10, commitIndex: 10, now: 2000 });
    expect(catchUp.isPrompt).toBe(false);
    catchUp.observe({ match: 11, commitIndex: 11, now: 2001 });
    expect(catchUp.isPrompt).toBe(true);
  });

  test('has never caught up if each round takes longer than an election timeout', () => {
    const catchUp = new CatchUp({ target: 1, now: 0 });
    let now = 0;
    for (let last = 1; last < 1000; last += 50) {
      now += electionTicksMin + 1;
      catchUp.observe({ match: last, commitIndex: last + 50, now });
      expect(catchUp.isCaughtUp).toBe(false);
    }
  });

  test('remains caught up until a round takes too long', () => {
    const catchUp = new CatchUp({ target: 1, now: 0 });
    catchUp.observe({ match: 1, commitIndex: 9, now: 1 });
    catchUp.observe({ match: 8, commitIndex: 9, now: 1 + electionTicksMax });
    expect(catchUp.isCaughtUp).toBe(true);
    catchUp.observe({ match: 8, commitIndex: 9, now: 2 + electionTicksMax });
    expect(catchUp.isCaughtUp).toBe(false);
  });

  test('of an idle group is not measured by the time in which it already had all entries', () => {
    const catchUp = new CatchUp({ target: 1, now: 0 });
    catchUp.observe({ match: 1, commitIndex: 1, now: 1 });
    catchUp.observe({ match: 1, commitIndex: 2, now: 100_000 });
    expect(catchUp.isCaughtUp).toBe(true);
    catchUp.observe({ match: 2, commitIndex: 3, now: 100_001 });
    expect(catchUp.isCaughtUp).toBe(true);
  });
});
